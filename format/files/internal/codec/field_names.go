package codec

import "kvsh/format"

// When the fields of a record are stored as a JSON object, each name must be quoted and escaped.
// The records of a file nearly always have the same names in the same order, so a NameEncoder
// caches the encoded name at each position, and reuses it for the next record.

// maxCachedNames is how many names of a record are remembered. It limits the memory for a file that is one huge object.
const maxCachedNames = 1024

// AppendName appends a field name and a colon to the unfinished JSON object in dst, after a comma
// unless it is the first field. dst must hold at least the opening brace.
func AppendName(dst []byte, name string) []byte {
	if dst[len(dst)-1] != '{' {
		dst = append(dst, ',')
	}
	return append(format.AppendJSON(dst, []byte(name)), ':')
}

// A NameEncoder writes the field names of JSON objects. The zero value is ready to use.
type NameEncoder struct {
	cache []cachedName // by position in the record
}

type cachedName struct {
	name string
	text []byte // the quoted name and a colon; nil if the entry is unused
}

// Append is like AppendName for the field at position i of a record.
func (e *NameEncoder) Append(dst []byte, i int, name string) []byte {
	if i >= maxCachedNames {
		return AppendName(dst, name)
	}

	for len(e.cache) <= i {
		e.cache = append(e.cache, cachedName{})
	}
	c := &e.cache[i]
	if c.text == nil || c.name != name {
		c.name, c.text = name, append(format.AppendJSON(c.text[:0], []byte(name)), ':')
	}

	if dst[len(dst)-1] != '{' {
		dst = append(dst, ',')
	}
	return append(dst, c.text...)
}
