package files

import (
	"bytes"
	"unicode/utf8"
)

// NUL is what list -v -0 prints: keys and values in turn, each followed by a NUL byte. A cut between two records does
// not show.
func (m *Importer) readNUL() error {
	for len(m.window()) > 0 || !m.eof {
		key, rest, _ := bytes.Cut(m.window(), []byte{0})
		value, _, isComplete := bytes.Cut(rest, []byte{0})
		switch {
		case isComplete:
			if err := m.put(0, Record{Key: key, Value: value}); err != nil {
				return err
			}
			m.use(len(key) + len(value) + 2)
		case m.eof:
			return m.fail(0, "cut off: a key and its value must each end in a NUL byte")
		default:
			if err := m.more(); err != nil {
				return err
			}
		}
	}
	return nil
}

// looksLikeNUL reports whether the input begins with a text that ends in NUL, as a key of that format would.
func (m *Importer) looksLikeNUL() bool {
	key, _, found := bytes.Cut(m.window(), []byte{0})
	return found && len(key) > 0 && utf8.Valid(key) && (!m.eof || bytes.HasSuffix(m.window(), []byte{0}))
}
