package settings

import (
	"bytes"
	"fmt"
	"strconv"
	"strings"
	"unicode/utf16"
	"unicode/utf8"

	"kvsh/format/files/internal/codec"
)

// This file reads Java's properties files. The library magiconair/properties garbles an emoji that
// is escaped as a surrogate pair, and splits a line that is continued with CRLF.

// propertyBlanks are the characters that java.util.Properties treats as white space.
const propertyBlanks = " \t\f"

// ReadProperties reads the format that java.util.Properties reads:
//
//	# a comment, as is a line that begins with !
//	url = https\://example.org
//	city: Z\u00fcrich
//	fruits apple, \
//	       pear
func ReadProperties(j *codec.Job) error {
	var setting []byte // the current setting, with its continuation lines joined
	// windowsPathLine is the first line that seems to have a Windows path, whose backslashes would be
	// taken for escapes, or 0.
	var windowsPathLine int64
	for {
		line, n, err := propertyLine(j)
		if err != nil {
			return err
		}

		line = bytes.TrimLeft(line, propertyBlanks)
		isComment := len(setting) == 0 && len(line) > 0 && (line[0] == '#' || line[0] == '!')
		switch {
		case isComment:
		case codec.IsEscaped(line): // a final backslash continues the setting
			setting = append(setting, line[:len(line)-1]...)
		case len(setting)+len(line) > 0:
			setting = append(setting, line...)
			if j.Opt.RefusesText(setting) {
				return j.In.EncodingError()
			}
			if windowsPathLine == 0 && codec.HasWindowsPath(setting, false) {
				windowsPathLine = j.In.LineNumber()
			}
			if err := emitProperty(j, setting); err != nil {
				return err
			}
			setting = setting[:0]
		}

		if len(setting) > codec.MaxRecordText {
			return j.In.LineError("a record of more than 128 MiB")
		}

		// At the end of the file, report the guess.
		if n == 0 {
			if windowsPathLine > 0 {
				j.Report.Guess(fmt.Sprintf("backslash escapes changed what may be a Windows path in line %d", windowsPathLine))
			}
			return nil
		}
		j.In.Consume(n)
	}
}

// propertyLine returns the next line without consuming it. n is its length including the LF, CR or
// CRLF that ends it, and is 0 only at the end of the file.
func propertyLine(j *codec.Job) (line []byte, n int, err error) {
	for {
		text := j.In.Window()
		i := bytes.IndexAny(text, "\r\n")
		switch {
		case i >= 0 && bytes.HasPrefix(text[i:], []byte("\r\n")):
			return text[:i], i + 2, nil
		case i >= 0 && (i+1 < len(text) || j.In.EOF):
			// The terminator is not the last byte read so far, or nothing follows. So it cannot be
			// the first half of a CRLF.
			return text[:i], i + 1, nil
		case j.In.EOF:
			return text, len(text), nil
		}
		if err := j.In.Fill(); err != nil {
			return nil, 0, err
		}
	}
}

// emitProperty splits a setting, whose lines have been joined, into its key and value, and emits
// them.
func emitProperty(j *codec.Job, setting []byte) error {
	// The key ends at the first =, : or white space that is not escaped.
	end := 0
	for end < len(setting) && strings.IndexByte("=:"+propertyBlanks, setting[end]) < 0 {
		if setting[end] == '\\' {
			end++
		}
		end++
	}
	end = min(end, len(setting))

	// The separator is white space with at most one = or : in it.
	rest := bytes.TrimLeft(setting[end:], propertyBlanks)
	if len(rest) > 0 && (rest[0] == '=' || rest[0] == ':') {
		rest = bytes.TrimLeft(rest[1:], propertyBlanks)
	}

	key, isKey := unescapeProperty(setting[:end])
	value, isValue := unescapeProperty(rest)
	if !isKey || !isValue {
		return j.In.LineError(`\u must be followed by the four hexadecimal digits of a character`)
	}
	return j.Out.Emit(0, codec.Record{Key: key, Value: value})
}

// unescapeProperty decodes the escapes in a key or value. It returns false for an invalid \u escape.
func unescapeProperty(text []byte) (b []byte, ok bool) {
	for {
		before, after, _ := bytes.Cut(text, []byte{'\\'})
		b = append(b, before...)
		if len(after) == 0 {
			return b, true
		}

		// Apart from \t, \n, \r, \f and \u, an escaped character stands for itself.
		if after[0] != 'u' {
			c := after[0]
			i := strings.IndexByte("tnrf", c)
			if i >= 0 {
				c = "\t\n\r\f"[i]
			}
			b, text = append(b, c), after[1:]
			continue
		}

		// \uXXXX is a UTF-16 code unit, so a surrogate must be followed by its other half.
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
