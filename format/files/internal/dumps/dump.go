package dumps

import (
	"bufio"
	"bytes"
	"encoding/hex"
	"fmt"

	"kvsh/format"
	"kvsh/format/files/internal/codec"
)

// This file implements the text format that Berkeley DB's db_dump and LMDB's mdb_dump write, and
// that db_load and mdb_load read. A dump is a series of databases. Each has a header, and then one
// line for each key and each value, consisting of a space and hexadecimal digits. Here the key "a"
// has the value "1":
//
//	VERSION=3
//	format=bytevalue
//	database=pictures
//	type=btree
//	HEADER=END
//	 61
//	 31
//	DATA=END
//
// Each column family becomes a database. If there are several, the default family is named
// (default), because db_load requires either all databases or none to be named. Expiry times are
// not exported.
//
// The reader also accepts format=print, in which a backslash is doubled, other printable bytes are
// literal, and the rest are written as \HH. Truncation is detected unless it falls between two
// databases.

const (
	dumpVersion   = "VERSION=3"
	dumpHeaderEnd = "HEADER=END"
	dumpDataEnd   = "DATA=END"

	maxHeaderLines = 1000 // real headers have about ten

	dumpDefault = "(default)" // stands for the default column family; not a valid family name

	// LMDB does not grow its map automatically, so mdb_load stops at 1 MiB unless the dump sets a size. The size
	// reserves address space, not disk space.
	lmdbSize = "mapsize=1099511627776"

	lmdbMaxKey = 511 // bytes
)

// A dumpEncoder writes a dump. It begins a new database whenever the column family changes.
type dumpEncoder struct {
	w      *bufio.Writer
	isOpen bool   // a database has been started and not yet ended
	family string // the column family of the open database

	// isLMDB selects the variant for mdb_load. hasNames means that records may name their column
	// family, so the database of the default family needs a name too.
	isLMDB, hasNames bool
}

// NewDump returns an encoder for db_load.
func NewDump(w *bufio.Writer, o codec.ExportOptions) codec.Encoder {
	return &dumpEncoder{w: w, hasNames: o.Families}
}

// NewLMDB returns an encoder for mdb_load.
func NewLMDB(w *bufio.Writer, o codec.ExportOptions) codec.Encoder {
	return &dumpEncoder{w: w, isLMDB: true, hasNames: o.Families}
}

func (e *dumpEncoder) Write(r *codec.Record) error {
	if e.isLMDB && len(r.Key) > lmdbMaxKey {
		return fmt.Errorf("key %s has %d bytes, but LMDB allows only %d", format.QuoteStart(r.Key), len(r.Key), lmdbMaxKey)
	}
	if !e.isOpen || r.Family != e.family {
		e.begin(r.Family)
	}
	b := hex.AppendEncode(append(e.w.AvailableBuffer(), ' '), r.Key)
	b = hex.AppendEncode(append(b, "\n "...), r.Value)
	_, err := e.w.Write(append(b, '\n'))
	return err
}

// begin ends the open database, if there is one, and begins another one.
func (e *dumpEncoder) begin(family string) {
	if e.isOpen {
		e.w.WriteString(dumpDataEnd + "\n")
	}
	e.isOpen, e.family = true, family
	e.w.WriteString(dumpVersion + "\nformat=bytevalue\n")
	if family == "" && e.hasNames {
		family = dumpDefault
	}
	if family != "" {
		e.w.WriteString("database=" + family + "\n")
	}
	if e.isLMDB {
		e.w.WriteString(lmdbSize + "\n")
	}
	e.w.WriteString("type=btree\n" + dumpHeaderEnd + "\n")
}

func (e *dumpEncoder) End() error {
	if !e.isOpen {
		e.begin("") // without records, write an empty database rather than an empty file
	}
	_, err := e.w.WriteString(dumpDataEnd + "\n")
	return err
}

// A dumpReader imports a dump. It reuses the buffers key, value and last for all records.
type dumpReader struct {
	*codec.Job
	isPrint          bool   // format=print, else bytevalue
	family           string // the column family of the current database
	key, value, last []byte // last is the previous key in this database, or nil
}

// StartsDump reports whether text begins like a dump. The line VERSION=3 alone is not enough,
// because a .env file may begin with it too. A dump that is cut off within its format line does
// count, so that it is refused instead of being imported as settings.
func StartsDump(text []byte, _ *codec.Job) bool {
	first, rest, _ := bytes.Cut(text, codec.LineFeed)
	if string(bytes.TrimSpace(first)) != dumpVersion {
		return false
	}

	second, _, _ := bytes.Cut(rest, codec.LineFeed)
	mayBeCutOff := bytes.HasPrefix([]byte("format=bytevalue"), rest) || bytes.HasPrefix([]byte("format=print"), rest)
	namesFormat := string(second) == "format=bytevalue" || string(second) == "format=print"
	return mayBeCutOff || namesFormat || bytes.Contains(text, []byte("\n"+dumpHeaderEnd))
}

// ReadDump reads a dump of Berkeley DB or LMDB.
func ReadDump(j *codec.Job) error { return (&dumpReader{Job: j}).read() }

// read imports the databases of the dump, of which there must be at least one.
func (m *dumpReader) read() error {
	for hasAny := false; ; hasAny = true {
		line, err := m.next()
		switch {
		case err != nil:
			return err
		case line == nil && hasAny:
			return nil
		case string(line) != dumpVersion:
			return m.In.ErrorAt(0, "expected "+dumpVersion+" at the start of the dump")
		}

		m.In.Consume(len(line) + 1)
		if err := m.header(); err != nil {
			return err
		}
		if err := m.data(); err != nil {
			return err
		}
	}
}

// next returns the next line without its LF, or nil at the end of the file. It does not consume the line.
func (m *dumpReader) next() ([]byte, error) {
	line, ended, err := m.In.NextLine()
	switch {
	case err != nil:
		return nil, err
	case ended:
		return line, nil
	case len(line) > 0:
		return nil, m.In.ErrorAt(len(line), "cut off: no line feed at the end")
	}
	return nil, nil
}

// header reads the lines up to HEADER=END, and sets m.isPrint and m.family.
func (m *dumpReader) header() error {
	m.isPrint, m.family, m.last = false, "", nil
	isLMDB := false
	for lines := 1; ; lines++ {
		line, err := m.next()
		if err != nil {
			return err
		}
		if lines > maxHeaderLines {
			return m.In.ErrorAt(0, "the header has too many lines")
		}

		name, text, hasText := bytes.Cut(line, []byte{'='})
		fault := ""
		switch string(name) {
		case "HEADER":
			if m.isPrint && isLMDB {
				return m.In.ErrorAt(0, "mdb_dump -p output is ambiguous in some versions: dump without -p")
			}
			m.In.Consume(len(line) + 1)
			return nil
		case "format":
			m.isPrint = string(text) == "print"
			if !m.isPrint && string(text) != "bytevalue" {
				fault = "expected format=bytevalue or format=print"
			}
		case "type":
			t := string(text)
			if t != "btree" && t != "hash" {
				fault = "a database without keys: expected type=btree or type=hash"
			}
		case "database", "subdatabase":
			m.family = string(text)
			if m.family == dumpDefault {
				m.family = ""
			}
		case "mapsize":
			isLMDB = true // only LMDB has this setting
		}

		if !hasText {
			fault = "the header is cut off: no " + dumpHeaderEnd
		}
		if fault != "" {
			return m.In.ErrorAt(0, fault)
		}
		m.In.Consume(len(line) + 1)
	}
}

// data imports the alternating key and value lines up to DATA=END. A dump may list several values
// for a key by repeating the key. That is an error, because kvsh could keep only one of them.
func (m *dumpReader) data() error {
	for isValue := false; ; isValue = !isValue {
		line, err := m.next()
		if err != nil {
			return err
		}
		if string(line) == dumpDataEnd && !isValue {
			m.In.Consume(len(line) + 1)
			return nil
		}
		if len(line) == 0 || line[0] != ' ' {
			return m.In.ErrorAt(0, "expected a key or value after a space, or "+dumpDataEnd+" after the last value")
		}

		to := &m.key
		if isValue {
			to = &m.value
		}
		ok := false
		*to, ok = m.decode((*to)[:0], line[1:])
		if !ok {
			return m.In.ErrorAt(1, "expected hexadecimal digits")
		}

		if isValue {
			if err := m.Out.Emit(1, codec.Record{Family: m.family, Key: m.key, Value: m.value}); err != nil {
				return err
			}
			m.last, m.key = m.key, m.last // swap the buffers instead of copying the key
		} else if m.last != nil && bytes.Equal(m.key, m.last) {
			return m.In.ErrorAt(1, "the key "+format.QuoteStart(m.key)+" has several values here")
		}
		m.In.Consume(len(line) + 1)
	}
}

// decode decodes the text of a key or value line and appends the result to dst.
func (m *dumpReader) decode(dst, text []byte) (_ []byte, ok bool) {
	if !m.isPrint {
		dst, err := hex.AppendDecode(dst, text)
		return dst, err == nil
	}

	for {
		i := bytes.IndexByte(text, '\\')
		if i < 0 {
			return append(dst, text...), true
		}
		dst, text = append(dst, text[:i]...), text[i+1:]

		// A backslash is followed by a second backslash, or by two hexadecimal digits.
		if bytes.HasPrefix(text, []byte{'\\'}) {
			dst, text = append(dst, '\\'), text[1:]
			continue
		}
		if len(text) < 2 {
			return dst, false
		}
		var err error
		dst, err = hex.AppendDecode(dst, text[:2])
		if err != nil {
			return dst, false
		}
		text = text[2:]
	}
}
