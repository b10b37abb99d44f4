// Package charset decodes the text of imported files and of scripts.
//
// A byte order mark decides the encoding, as it does in a browser. Without one, the text is in the
// encoding that the user has named, or else in UTF-8. Nothing is guessed, because most legacy
// encodings accept almost any bytes, and a wrong guess would garble the text without an error.
//
// Other programs should not use this package.
package charset

import (
	"bufio"
	"bytes"
	"cmp"
	"errors"
	"io"

	"golang.org/x/text/encoding"
	"golang.org/x/text/encoding/unicode"
	"golang.org/x/text/transform"
)

// Bytes is the name that turns decoding off, and lets a parser accept text that is not UTF-8.
const Bytes = "bytes"

// ErrWrongName matches the errors that another name of an encoding may fix. Their hint is Regions.
var ErrWrongName = errors.New("unknown encoding")

// A MismatchError says that a text is not in the named encoding.
type MismatchError struct{ Name string }

func (e *MismatchError) Error() string { return "text that is not " + e.Name }

func (e *MismatchError) Is(target error) bool { return target == ErrWrongName }

// ErrNotUTF8 is the error with which parsers refuse bytes that NewReader has passed through.
var ErrNotUTF8 error = &MismatchError{"UTF-8"}

// readSize is how many bytes are read at once. A transform.Reader would ask for only 4 KiB.
const readSize = 64 << 10

// NewReader returns the text of r in UTF-8, without a byte order mark or a final Ctrl-Z. name is
// empty, or a name for which IsKnown holds.
//
// Input that should be UTF-8 is passed through as it is, because only its parser knows where other
// bytes matter. In any other encoding, invalid bytes end the text with a *MismatchError.
func NewReader(r io.Reader, name string) io.Reader {
	if name == Bytes {
		return r
	}
	named := cmp.Or(lookup(name), encoding.Nop)
	decoder := strictDecoder{unicode.BOMOverride(named.NewDecoder()), cmp.Or(name, "UTF-16")}
	return withoutCtrlZ{bufio.NewReader(transform.NewReader(bufio.NewReaderSize(r, readSize), decoder))}
}

// A strictDecoder fails where a decoder would replace invalid bytes with U+FFFD.
type strictDecoder struct {
	transform.Transformer
	name string
}

func (d strictDecoder) Transform(dst, src []byte, atEOF bool) (nDst, nSrc int, err error) {
	nDst, nSrc, err = d.Transformer.Transform(dst, src, atEOF)
	i := bytes.Index(dst[:nDst], []byte("\ufffd"))
	if i < 0 {
		return nDst, nSrc, err
	}

	// A text that was garbled earlier has that character itself, in UTF-8, UTF-16 or GB 18030.
	for _, spelling := range []string{"\ufffd", "\xfd\xff", "\xff\xfd", "\x84\x31\xa4\x37"} {
		if bytes.Contains(src[:nSrc], []byte(spelling)) {
			return nDst, nSrc, err
		}
	}
	return i, nSrc, &MismatchError{d.name}
}

// withoutCtrlZ drops the end-of-file mark of DOS, which programs such as copy still append.
type withoutCtrlZ struct{ r *bufio.Reader }

func (w withoutCtrlZ) Read(p []byte) (int, error) {
	const ctrlZ = 0x1a
	n, err := w.r.Read(p)
	if n == 0 || p[n-1] != ctrlZ {
		return n, err
	}
	if _, err = w.r.Peek(1); err == io.EOF {
		n--
	}
	return n, err
}
