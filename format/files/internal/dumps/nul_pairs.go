package dumps

import (
	"bytes"
	"unicode"
	"unicode/utf8"

	"kvsh/format/files/internal/codec"
)

// ReadNUL reads the format that list -v -0 prints: alternating keys and values, each terminated by a NUL byte. Truncation
// between two records cannot be detected.
func ReadNUL(j *codec.Job) error {
	for len(j.In.Window()) > 0 || !j.In.EOF {
		key, rest, _ := bytes.Cut(j.In.Window(), []byte{0})
		value, _, isComplete := bytes.Cut(rest, []byte{0})
		switch {
		case isComplete:
			if err := j.Out.Emit(0, codec.Record{Key: key, Value: value}); err != nil {
				return err
			}
			j.In.Consume(len(key) + len(value) + 2)
		case j.In.EOF:
			return j.In.ErrorAt(0, "cut off: a key and its value must each end in a NUL byte")
		default:
			if err := j.In.Fill(); err != nil {
				return err
			}
		}
	}
	return nil
}

// LooksLikeNUL reports whether the input may be in the format of ReadNUL. It must begin with a
// non-empty UTF-8 key and a NUL byte. If the whole input is already buffered, it must end in a NUL
// byte too. UTF-16 can look like that, but has control bytes in the key or line feeds between NULs.
func LooksLikeNUL(in *codec.Source) bool {
	key, _, found := bytes.Cut(in.Window(), []byte{0})
	if !found || bytes.ContainsFunc(key, unicode.IsControl) || bytes.Contains(in.Window(), []byte("\x00\n\x00")) {
		return false
	}
	return len(key) > 0 && utf8.Valid(key) && (!in.EOF || bytes.HasSuffix(in.Window(), []byte{0}))
}

// LooksLikeEnviron reports whether every NUL-terminated string in text is NAME=VALUE, as env -0
// prints them. ReadNUL must not be suggested for such an input, because it would take the first
// variable for a key and the second for its value.
func LooksLikeEnviron(text []byte) bool {
	// Ignore the bytes after the last NUL, because text may be only the start of the input.
	complete := text[:max(bytes.LastIndexByte(text, 0), 0)]
	for variable := range bytes.SplitSeq(complete, []byte{0}) {
		if bytes.IndexByte(variable, '=') < 1 {
			return false
		}
	}
	return true
}
