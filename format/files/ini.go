package files

import (
	"bytes"
	"unicode/utf8"
)

// INI is settings in sections, as Python's configparser reads them. The key is section.name, with the case kept:
//
//	; a comment, as is a line that begins with #
//	[server]
//	host = db1
//	motd: a value goes on
//	  in lines that are indented further
//	skip-networking
//
// A name alone has an empty value, and a name above the first section is the whole key. Quotes, and a ; or # after a
// value, are part of the value.
func (m *Importer) readINI() error {
	var (
		prefix     []byte
		pending    Record // the last setting, whose value may go on
		indent     int    // of its first line
		blankLines int    // since its last line
		doubtful   int64  // values that other programs would read differently
	)
	flush := func() error {
		r := pending
		pending = Record{}
		if r.Key == nil {
			return nil
		}
		if bytes.HasPrefix(r.Value, []byte{'"'}) || bytes.Contains(r.Value, []byte(" ;")) || bytes.Contains(r.Value, []byte(" #")) {
			doubtful++
		}
		return m.put(0, r)
	}
	for {
		line, ended, err := m.nextLine()
		if err != nil {
			return err
		}
		if !utf8.Valid(line) && m.Encoding != "bytes" {
			return m.notUTF8()
		}
		text := bytes.TrimSpace(line)
		depth := len(line) - len(bytes.TrimLeft(line, " \t"))
		switch {
		case len(text) == 0:
			blankLines++
		case text[0] == '#' || text[0] == ';':
		case pending.Value != nil && depth > indent && len(pending.Value) <= MaxValueSize:
			pending.Value = append(append(pending.Value, bytes.Repeat(lineFeed, blankLines+1)...), text...)
			blankLines = 0
		default:
			if err := flush(); err != nil {
				return err
			}
			indent, blankLines = depth, 0
			if end := bytes.LastIndexByte(text, ']'); text[0] == '[' && end > 1 {
				prefix = append(bytes.Clone(text[1:end]), '.')
				break
			}
			name := text
			if i := bytes.IndexAny(text, "=:"); i >= 0 {
				name, pending.Value = bytes.TrimSpace(text[:i]), append([]byte{}, bytes.TrimSpace(text[i+1:])...)
			}
			if len(name) == 0 || text[0] == '[' {
				return m.failLine("want [SECTION] or NAME = VALUE")
			}
			pending.Key = append(bytes.Clone(prefix), name...)
		}
		if !ended {
			err := flush()
			m.count("values with quotes or a comment, which are kept as part of the value", doubtful)
			return err
		}
		m.use(len(line) + 1)
	}
}
