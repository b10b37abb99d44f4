package tomlfile

import "runtime/debug"

// A TOML table can be continued anywhere in the file, so the file cannot be streamed. It becomes a
// tree, which can take 170 times as much memory as the text. These limits keep an import below 256
// MB.
const (
	maxSize   = 8 << 20 // the size limit of a file, in bytes
	smallSize = 1 << 20 // a file of up to so many bytes may have any number of items
	maxItems  = 500_000 // the limit for a larger file; see countItems
)

// exceededLimit says why text is too large to be parsed, or returns "".
func exceededLimit(text []byte) string {
	switch {
	case len(text) > maxSize:
		return "the file is larger than 8 MiB, the limit for TOML"
	case len(text) > smallSize && countItems(text) > maxItems:
		return "the file has more than 500,000 items, the limit for TOML above 1 MiB"
	}
	return ""
}

// freeGarbage forces a garbage collection after a step that has processed size bytes, if that is
// more than smallSize. Otherwise the collector would let the heap grow to twice the size of data
// that is no longer needed.
func freeGarbage(size int) {
	if size > smallSize {
		debug.FreeOSMemory()
	}
}

// countItems estimates the number of nodes in the tree of text, without parsing it. It counts names
// and array elements, and each part of a dotted name. For example, a.b = [1, 2] has four items.
func countItems(text []byte) (n int) {
	var at position
	var previous byte // the last token, apart from comments and line feeds
	for token := range tokens(text) {
		if token != '#' && token != '\n' {
			followsSeparator := previous == '[' || previous == ','
			startsElement := at.inArray() && followsSeparator && token != ']'
			endsHeader := token == ']' && previous != ']' // count [[a]] only once
			endsName := !at.inValue && (token == '=' || token == '.' || endsHeader)
			if startsElement || endsName {
				n++
			}
			previous = token
		}
		at.advance(token)
	}
	return n
}
