package dumps

import (
	"bufio"
	"bytes"
	"errors"
	"io"
	"strings"

	"kvsh/format"
	"kvsh/format/charset"
	"kvsh/format/files/internal/codec"
	"kvsh/format/words"
)

// EmptyPatch is the script that stands for no changes. It has a comment line, so that import can
// tell it from the empty output of a program that has failed.
const EmptyPatch = "# kvsh: no changes\n"

// ReadScript reads a script of set and del commands, which kvsh can also run directly. An export
// has one command per line:
//
//	set "a" "1"
//	set --cf pictures --expires-at 2026-12-01T00:00:00.000Z "b" "\xff"
//	del --cf pictures "d"
//
// The reader accepts any quoting that is valid in a script, but only these flags, and only before
// the key. Truncation between two commands cannot be detected.
func ReadScript(j *codec.Job) error {
	// The script parser takes over the whole input. So j.In no longer tracks the position, and must
	// be given the line and column that its errors report.
	script := words.NewScript("", j.In.Rest())
	j.In.Consume(len(j.In.Window()))
	if j.Opt.Encoding != charset.Bytes {
		script.RequireUTF8(charset.ErrNotUTF8)
	}

	for {
		c, err := script.Next()
		var bad *words.PositionError
		switch {
		case err == io.EOF:
			return nil
		case errors.As(err, &bad):
			j.In.SetPosition(bad.Position.Line, bad.Position.Column)
			if bad.Err == charset.ErrNotUTF8 {
				return j.In.EncodingError()
			}
			return j.In.ErrorAt(0, bad.Err.Error())
		case err != nil:
			return j.In.ReadError(errors.Unwrap(err))
		}

		at := c.Position()
		j.In.SetPosition(at.Line, at.Column)
		if err := scriptCommand(j, c.Words); err != nil {
			return err
		}
	}
}

// scriptCommand imports one set or del command. c has its words, beginning with the command's name.
func scriptCommand(j *codec.Job, c []words.Word) error {
	usage, operands := "expected set [--cf NAME] [--expires-at TIME] KEY VALUE", 2
	r := codec.Record{Delete: c[0].Text == "del"}
	if r.Delete {
		usage, operands = "expected del [--cf NAME] KEY", 1
	} else if c[0].Text != "set" {
		return j.In.ErrorAt(0, "only set and del commands can be imported")
	}

	// Parse the flags. Each takes a value, as --name=value or as --name value.
	c = c[1:]
	for len(c) > 0 && strings.HasPrefix(c[0].Text, "-") {
		name, text, hasText := strings.Cut(c[0].Text, "=")
		c = c[1:]
		if name == "--" {
			break
		}
		if !hasText {
			if len(c) == 0 {
				return j.In.ErrorAt(0, usage)
			}
			text, c = c[0].Text, c[1:]
		}

		fault := ""
		switch {
		case name == "--cf":
			r.Family = text
		case name == "--expires-at" && !r.Delete:
			r.Expires, fault = codec.ParseExpiry("expires", []byte(text))
		default:
			fault = usage
		}
		if fault != "" {
			return j.In.ErrorAt(0, fault)
		}
	}

	if len(c) != operands {
		return j.In.ErrorAt(0, usage)
	}
	r.Key = []byte(c[0].Text)
	if !r.Delete {
		r.Value = []byte(c[1].Text)
	}
	return j.Out.Emit(0, r)
}

// StartsScript reports whether text is an EmptyPatch, or begins with set or del after any comments.
// A command does not count if the user has selected fields (--key, --value or --number), because
// the input is then more likely a table.
func StartsScript(text []byte, j *codec.Job) bool {
	line := codec.FirstContentLine(text, "#")
	isCommand := bytes.HasPrefix(line, []byte("set ")) || bytes.HasPrefix(line, []byte("del "))
	return (len(line) == 0 && bytes.HasPrefix(text, []byte(EmptyPatch))) || (isCommand && !j.Opt.SelectsFields())
}

// NewScript returns an encoder of set and del commands.
func NewScript(w *bufio.Writer, o codec.ExportOptions) codec.Encoder {
	return codec.NewRows(w, format.Kvsh, o, false)
}
