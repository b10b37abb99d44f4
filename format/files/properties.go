package files

import (
	"bytes"
	"strconv"
	"strings"
	"unicode/utf16"
	"unicode/utf8"
)

// propertyBlanks are the characters that java.util.Properties takes as white space.
const propertyBlanks = " \t\f"

// Properties are settings as java.util.Properties reads them:
//
//	# a comment, as is a line that begins with !
//	url = https\://example.org
//	city: Z\u00fcrich
//	fruits apple, \
//	       pear
//
// A setting that is not UTF-8 is read as ISO 8859-1, the original encoding of the format.
func (m *Importer) readProperties() error {
	var setting []byte // its lines so far, joined
	latin1 := int64(0)
	for {
		line, n, err := m.propertyLine()
		if err != nil {
			return err
		}
		line = bytes.TrimLeft(line, propertyBlanks)
		isComment := len(setting) == 0 && len(line) > 0 && (line[0] == '#' || line[0] == '!')
		switch {
		case isComment:
		case isEscaped(line):
			setting = append(setting, line[:len(line)-1]...)
		case len(setting)+len(line) > 0:
			setting = append(setting, line...)
			if !utf8.Valid(setting) && m.Encoding != "bytes" {
				setting = fromLatin1(setting)
				latin1++
			}
			if err := m.putProperty(setting); err != nil {
				return err
			}
			setting = setting[:0]
		}
		if len(setting) > maxRecordText {
			return m.failLine("a record of more than 128 MiB")
		}
		if n == 0 {
			m.count("settings that are not UTF-8, read as ISO 8859-1", latin1)
			return nil
		}
		m.use(n)
	}
}

// propertyLine returns the first line of the window, which ends in LF, CR or both, and its length with that end.
func (m *Importer) propertyLine() (line []byte, n int, err error) {
	for {
		text := m.window()
		i := bytes.IndexAny(text, "\r\n")
		switch {
		case i >= 0 && bytes.HasPrefix(text[i:], []byte("\r\n")):
			return text[:i], i + 2, nil
		case i >= 0 && (i+1 < len(text) || m.eof):
			return text[:i], i + 1, nil
		case m.eof:
			return text, len(text), nil
		}
		if err := m.more(); err != nil {
			return nil, 0, err
		}
	}
}

func (m *Importer) putProperty(setting []byte) error {
	end := 0
	for end < len(setting) && strings.IndexByte("=:"+propertyBlanks, setting[end]) < 0 {
		if setting[end] == '\\' {
			end++
		}
		end++
	}
	end = min(end, len(setting))
	rest := bytes.TrimLeft(setting[end:], propertyBlanks)
	if len(rest) > 0 && (rest[0] == '=' || rest[0] == ':') {
		rest = bytes.TrimLeft(rest[1:], propertyBlanks)
	}
	key, isKey := unescapeProperty(setting[:end])
	value, isValue := unescapeProperty(rest)
	if !isKey || !isValue {
		return m.failLine(`\u must be followed by the four hexadecimal digits of a character`)
	}
	return m.put(0, Record{Key: key, Value: value})
}

// unescapeProperty returns what a key or value with escapes stands for. It returns false for a bad \u escape.
func unescapeProperty(text []byte) (b []byte, ok bool) {
	for {
		before, after, _ := bytes.Cut(text, []byte{'\\'})
		b = append(b, before...)
		if len(after) == 0 {
			return b, true
		}
		if after[0] != 'u' {
			c := after[0]
			if i := strings.IndexByte("tnrf", c); i >= 0 {
				c = "\t\n\r\f"[i]
			}
			b, text = append(b, c), after[1:]
			continue
		}
		var r rune
		r, text, ok = cutCodeUnit(text[len(before):])
		if ok && utf16.IsSurrogate(r) {
			var low rune
			low, text, _ = cutCodeUnit(text)
			r = utf16.DecodeRune(r, low)
			ok = r != utf8.RuneError
		}
		if !ok {
			return nil, false
		}
		b = utf8.AppendRune(b, r)
	}
}

// cutCodeUnit decodes the \uXXXX that text begins with.
func cutCodeUnit(text []byte) (unit rune, rest []byte, ok bool) {
	if len(text) < 6 || !bytes.HasPrefix(text, []byte(`\u`)) {
		return 0, nil, false
	}
	n, err := strconv.ParseUint(string(text[2:6]), 16, 16)
	return rune(n), text[6:], err == nil
}

func fromLatin1(text []byte) (b []byte) {
	for _, c := range text {
		b = utf8.AppendRune(b, rune(c))
	}
	return b
}
