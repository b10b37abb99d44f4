package files

import (
	"bytes"
	"encoding/json"
	"fmt"
	"hash/crc32"
	"strconv"
	"unicode/utf8"

	"kvsh/format"
)

// A jsonReader reads objects: one after the other, in any number of lines, or in arrays. JSONL, whose
// layout is beside jsonlEncoder, also has a first and a last object that are no records.
type jsonReader struct {
	*Importer
	members   []member
	fault     error           // of a name among them
	seen      map[string]bool // names of a long object
	singleKey []string        // the name of the key field, alone
	text      []byte          // of the value, if it is not in the window

	isArray           bool // the window is in an array
	isNested          bool // the object is an element of a list inside another object
	isCoded           bool // the object is of a program that writes base64
	isParsed          bool // the input has turned out to be the output of --parse
	hasHeader, hasEnd bool
	count             int64
	sum               uint32
}

func (m *jsonReader) read() error {
	m.seen = map[string]bool{}
	m.otherKeys = func() []Suggestion { return m.fieldSuggestions(m.members, m.keyName()) }
	for isFirst := true; ; isFirst = false {
		c, err := m.next()
		switch {
		case err != nil:
			return err
		case c == 0 && m.isArray:
			return m.fail(0, "the array is cut off")
		case c == 0 && isFirst:
			return m.fail(0, "the file is empty")
		case c == 0 && m.hasHeader && !m.hasEnd:
			return m.fail(0, "cut off: no end record")
		case c == 0:
			return nil
		case c == '[' && !m.isArray, c == ']' && m.isArray:
			m.isArray = c == '['
			m.use(1)
			continue
		case c == ',' && m.isArray:
			m.use(1)
			continue
		}
		n, isSplit, err := m.value()
		if err != nil {
			return err
		}
		isOnly := false
		if isFirst {
			if isOnly, err = m.isLast(n); err != nil {
				return err
			}
			isSplit = false // the object may have moved
		}
		if err := m.take(m.window()[:n], isSplit, isOnly); err != nil {
			return err
		}
		m.use(n)
	}
}

// take takes a value of the file. An element of an array needs no fields if its number is the key.
func (m *jsonReader) take(text []byte, isSplit, isOnly bool) (err error) {
	if m.Number && m.Value == "" && m.isArray && text[0] != '{' && json.Valid(text) && utf8.Valid(text) {
		var r Record
		if r.Key, err = m.nextNumber(); err != nil {
			return err
		}
		if r.Value, err = m.textOf(text); err != nil {
			return err
		}
		return m.put(0, r)
	}
	if err := m.parse(text, isSplit); err != nil {
		return err
	}
	return m.line(text, isOnly)
}

// next passes white space, and the fence of a text that was copied from a chat. It returns the byte after it, or 0 at
// the end of the file.
func (m *jsonReader) next() (byte, error) {
	for {
		w, n := m.window(), 0
		for n < len(w) && w[n] <= ' ' {
			n++
		}
		if m.use(n); n < len(w) {
			if !bytes.HasPrefix(w[n:], []byte("```")) {
				return w[n], nil
			}
			line, _, err := m.nextLine()
			if err != nil {
				return 0, err
			}
			m.use(len(line))
			continue
		}
		if m.eof {
			return 0, nil
		}
		if err := m.more(); err != nil {
			return 0, err
		}
	}
}

// value returns the length of the value that the window begins with, and whether it was split. Most files have an object a line.
func (m *jsonReader) value() (n int, isSplit bool, err error) {
	if !m.isArray {
		line, _, err := m.nextLine()
		if err != nil {
			return 0, false, err
		}
		if m.split(line) {
			return len(line), true, nil
		}
	}
	for {
		if n := valueEnd(m.window()); n > 0 {
			return n, false, nil
		}
		if m.eof && m.isArray {
			return 0, false, m.fail(len(m.window()), "the array is cut off")
		}
		if m.eof {
			return len(m.window()), false, nil // which parse refuses
		}
		if err := m.more(); err != nil {
			return 0, false, err
		}
	}
}

// isLast reports whether only white space, or a fence, is after a value of n bytes that is not in an array.
func (m *jsonReader) isLast(n int) (bool, error) {
	for {
		switch {
		case m.isArray || len(bytes.Trim(m.window()[n:], " \t\r\n`")) > 0:
			return false, nil
		case m.eof:
			return true, nil
		}
		if err := m.more(); err != nil {
			return false, err
		}
	}
}

// line takes the object just parsed, whose text is line: a record, or the first or last object of an export.
func (m *jsonReader) line(line []byte, isOnly bool) (err error) {
	isRecord := len(m.members) == 0 || m.members[0].name != "kvsh" ||
		string(m.members[0].value) != `"`+jsonlHeader+`"` && string(m.members[0].value) != `"`+jsonlEnd+`"`
	if m.hasEnd && !isRecord { // another export after the first one
		m.hasHeader, m.hasEnd, m.count, m.sum = false, false, 0, 0
	}
	if m.hasEnd {
		return m.fail(0, "an object after the end record")
	}
	if isRecord {
		m.count++
		if m.hasHeader {
			if line, err = m.asExported(bytes.TrimRight(line, "\r")); err != nil {
				return err
			}
			m.sum = crc32.Update(crc32.Update(m.sum, crc32.IEEETable, line), crc32.IEEETable, lineFeed)
		}
		return m.object(isOnly)
	}
	isEnd := string(m.members[0].value) == strconv.Quote(jsonlEnd)
	switch {
	case isEnd && !m.hasHeader:
		return m.fail(0, "an end record without a header: the start of the file is missing")
	case isEnd && len(m.window()) == len(line):
		return m.fail(len(line), "cut off: no line feed after the end record")
	case isEnd && (string(m.member("count")) != strconv.FormatInt(m.count, 10) || string(m.member("checksum")) != fmt.Sprintf(`"%08x"`, m.sum)):
		return m.fail(0, "checksum mismatch: the records were modified after the export; remove the first and last lines to import them anyway")
	case !isEnd && (m.hasHeader || m.count > 0):
		return m.fail(0, "a header after the first line: are these two exports?")
	case !isEnd && string(m.member("version")) != strconv.Itoa(jsonlVersion):
		return m.fail(0, fmt.Sprintf("the file has format version %s, but this kvsh reads version %d", m.member("version"), jsonlVersion))
	}
	m.hasHeader, m.hasEnd = true, isEnd
	return nil
}

// asExported returns the object just parsed, whose text is line, as export writes it. Programs such as jq change which
// characters are escaped, and the white space.
func (m *jsonReader) asExported(line []byte) ([]byte, error) {
	isSame := bytes.HasPrefix(line, []byte(`{"key":"`)) || bytes.HasPrefix(line, []byte(`{"key_b64":"`))
	for i := 0; isSame && i < len(line); i++ {
		isSame = line[i] != '\\' && line[i] < utf8.RuneSelf
	}
	if isSame {
		return line, nil
	}
	text := []byte{'{'}
	for _, member := range m.members {
		if text = appendName(text, member.name); member.value[0] != '"' {
			text = append(text, member.value...)
			continue
		}
		value, err := m.unquote(member.value)
		if err != nil {
			return nil, err
		}
		text = format.AppendJSON(text, value)
	}
	return append(text, '}'), nil
}
