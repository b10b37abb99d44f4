package dumps

import (
	"bytes"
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

// LooksLikeNUL reports whether the input starts with NUL-terminated text, as a file in that format does.
func LooksLikeNUL(in *codec.Source) bool {
	key, _, found := bytes.Cut(in.Window(), []byte{0})
	return found && len(key) > 0 && utf8.Valid(key) && (!in.EOF || bytes.HasSuffix(in.Window(), []byte{0}))
}

// LooksLikeEnviron reports whether every NUL-terminated string in text is NAME=VALUE, as env -0 prints them. The format NUL would
// make one variable the value of another.
func LooksLikeEnviron(text []byte) bool {
	complete := text[:max(bytes.LastIndexByte(text, 0), 0)]
	for variable := range bytes.SplitSeq(complete, []byte{0}) {
		if bytes.IndexByte(variable, '=') < 1 {
			return false
		}
	}
	return true
}
