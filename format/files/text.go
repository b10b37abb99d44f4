package files

import (
	"bufio"
	"bytes"
	"encoding/binary"
	"io"
	"strings"
	"unicode/utf16"
	"unicode/utf8"
)

// Text in the encodings and with the line ends of other systems is converted while it is read. So the
// readers of the formats see UTF-8 with lines that end in LF or CR LF.

// encodings are the names that ImportOptions.Encoding takes, with their conversions.
var encodings = map[string]conversion{
	"utf-8": nil, "bytes": nil, "utf-16le": fromUTF16(binary.LittleEndian), "utf-16be": fromUTF16(binary.BigEndian), "windows-1252": fromWindows,
}

// A conversion reads a character and appends what it stands for.
type conversion func(dst []byte, r *bufio.Reader) ([]byte, error)

// decode converts the text to UTF-8, from the encoding that is asked for or that the first bytes tell.
func (m *Importer) decode() error {
	text, name := m.window(), m.Encoding
	switch {
	case name != "":
	case bytes.HasPrefix(text, []byte("\xff\xfe")), isWide(text, 1):
		name = "utf-16le"
	case bytes.HasPrefix(text, []byte("\xfe\xff")), isWide(text, 0):
		name = "utf-16be"
	}
	return m.convert(encodings[name])
}

// isWide reports whether text is UTF-16 without a mark at its start: each second byte, from the given
// one on, is 0, and the others are ASCII that prints. It has lines, unlike short keys and values that end in NUL.
func isWide(text []byte, zero int) bool {
	if !bytes.ContainsAny(text, "\r\n") {
		return false
	}
	text = text[:min(len(text), 64)&^1]
	for i, b := range text {
		if i%2 == zero && b != 0 || i%2 != zero && (b >= 0x7f || b < ' ' && !strings.ContainsRune("\t\r\n", rune(b))) {
			return false
		}
	}
	return len(text) >= 4
}

func fromUTF16(order binary.ByteOrder) conversion {
	return func(dst []byte, r *bufio.Reader) ([]byte, error) {
		b, err := r.Peek(4)
		if len(b) == 0 {
			return dst, err
		}
		c, size := utf8.RuneError, len(b) // half a character, if it is the last byte
		if len(b) > 1 {
			c, size = rune(order.Uint16(b)), 2
		}
		if utf16.IsSurrogate(c) && len(b) == 4 {
			c, size = utf16.DecodeRune(c, rune(order.Uint16(b[2:]))), 4
		}
		r.Discard(size)
		return utf8.AppendRune(dst, c), nil
	}
}

// windows1252 is what the bytes from 0x80 to 0x9f stand for. The others are as in Unicode.
var windows1252 = []rune("€\u0081‚ƒ„…†‡ˆ‰Š‹Œ\u008dŽ\u008f\u0090‘’“”•–—˜™š›œ\u009džŸ")

func fromWindows(dst []byte, r *bufio.Reader) ([]byte, error) {
	b, err := r.ReadByte()
	if err != nil {
		return dst, err
	}
	c := rune(b)
	if b >= 0x80 && b < 0xa0 {
		c = windows1252[b-0x80]
	}
	return utf8.AppendRune(dst, c), nil
}

// lineEnds converts the line ends that old Macs write (CR), and those that Python writes on Windows if
// a file is opened without newline="" (CR CR LF). The first line end shows which the file has.
func (m *Importer) lineEnds() error {
	text := m.window()
	i := bytes.IndexAny(text, "\r\n")
	if i < 0 || i+1 == len(text) && !m.eof || text[i] == '\n' || bytes.HasPrefix(text[i:], []byte("\r\n")) {
		return nil
	}
	if bytes.Count(text[:i], []byte{'"'})%2 == 1 || bytes.Contains(text[:i], []byte("='")) {
		return nil // the CR is inside the quotes of a field or a setting
	}
	isDouble := bytes.HasPrefix(text[i:], []byte("\r\r\n"))
	m.endsInCR = !isDouble
	return m.convert(func(dst []byte, r *bufio.Reader) ([]byte, error) {
		b, err := r.ReadByte()
		if err != nil {
			return dst, err
		}
		if b == '\r' && !isDouble {
			b = '\n'
		} else if next, _ := r.Peek(1); b == '\r' && string(next) == "\n" {
			return dst, nil
		}
		return append(dst, b), nil
	})
}

// convert makes the source one of converted text, from the window on.
func (m *Importer) convert(c conversion) error {
	if c == nil {
		return nil
	}
	m.source = source{r: &converter{r: bufio.NewReader(io.MultiReader(bytes.NewReader(m.window()), m.r)), convert: c}, name: m.name}
	return m.atLeast(detectSize)
}

type converter struct {
	r       *bufio.Reader
	convert conversion
	text    []byte // converted, not read
}

func (c *converter) Read(p []byte) (n int, err error) {
	for len(c.text) < len(p) && err == nil {
		c.text, err = c.convert(c.text, c.r)
	}
	if n = copy(p, c.text); n > 0 {
		err = nil // which comes again
	}
	c.text = append(c.text[:0], c.text[n:]...)
	return n, err
}
