package keys

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io/fs"
	"os"
	"slices"
	"strings"

	"kvsh/cmd/internal/cmdline"
	"kvsh/cmd/internal/notice"
	"kvsh/cmd/internal/quote"
	"kvsh/cmd/internal/session"
	"kvsh/engine"
	"kvsh/format/field"

	"github.com/spf13/cobra"
)

// A doubt is a notice that a command is probably not what the user meant (see
// notice.Notice.IsDoubt). Strict mode refuses such a command. This file raises the doubts about a
// new value. Outside strict mode, they are printed only if the write succeeds, and the silent ones
// are not printed at all. For example:
//
//	set KEY -                  stores a dash, although stdin is a pipe      doubtOperands
//	failing-job | set -i KEY   replaces a value with empty input            replacement.doubt
//	set KEY "$(jq .typo f)"    replaces a JSON object with null (silent)    doubtLoss
//	set --append KEY '{...}'   turns a JSON document into JSON Lines        warnOfAppend

// doubtOperands raises the doubts about the KEY and VALUE of set. isPlain says that no word of the
// line begins with a dash.
func doubtOperands(c *cobra.Command, s *session.Session, args []string, isPlain, isSecret bool) {
	if !isPlain {
		cmdline.DoubtFlagsAsData(s, c, args)
	}
	cmdline.DoubtAssignments(s, c, args)

	// After --, the value is meant literally. With --secret, a dash does read stdin.
	if isSecret || c.ArgsLenAtDash() >= 0 {
		return
	}
	if mayMeanStdin(s, args[1]) {
		cmdline.DoubtOperand(s, c, notice.Note(`the value is the text "-"; to read it from stdin, use set -i KEY`))
	}
	if mayMeanFile(c, s, args[1]) {
		text := "the value is the text " + quote.Word(args[1]) + "; to read that file, use put --file FILE KEY"
		cmdline.DoubtOperand(s, c, notice.Note(text))
	}
}

// mayMeanStdin reports whether value is a dash, and stdin is a pipe or a file that could hold the real value. It does not read
// stdin, which may block, or may belong to a loop around kvsh.
func mayMeanStdin(s *session.Session, value string) bool {
	isAvailable := s.StdinFile != nil && !s.StdinIsScript
	if value != "-" || !isAvailable {
		return false
	}
	info, err := s.StdinFile.Stat()
	return err == nil && info.Mode()&fs.ModeDevice == 0 // terminals and /dev/null are devices
}

// mayMeanFile reports whether the line is "put KEY @FILE", which reads the file in Consul and
// Vault. Under the name set, a value that starts with @ is more likely meant as text.
func mayMeanFile(c *cobra.Command, s *session.Session, value string) bool {
	path, hasAt := strings.CutPrefix(value, "@")
	if !hasAt || cmdline.CalledAs(s, c) != "put" {
		return false
	}
	info, err := os.Stat(path)
	return err == nil && !info.IsDir()
}

// A replacement is a new value for a key, or for one of its fields.
type replacement struct {
	key     string
	path    fieldFlag
	value   []byte
	isInput bool // the value comes from a file or stdin, and not from the line
}

// doubt raises a doubt if the new value looks like the output of a program that has failed. Call it
// before tx writes the key. It reads the old value only if that can make a difference.
func (r *replacement) doubt(ctx context.Context, s *session.Session, tx engine.Tx) error {
	// A value in a line of a kvsh script is taken as it is written, because kvsh substitutes no
	// program's output there. A shell that has built the script, as for -c, may have done so, but
	// kvsh cannot tell.
	isLiteral := s.Settings.InScript && !r.isInput
	isEmptyInput := r.isInput && isBlank(r.value)
	mayBeRefused := s.Settings.Strict && !isLiteral && !isJSONData(r.value)
	if !isEmptyInput && !mayBeRefused {
		return nil
	}

	whole, err := s.DB.ValueToReplace(ctx, tx, r.key)
	if err != nil {
		return err
	}
	old, _ := r.path.read(whole, false) // A field that cannot be read has no value to lose.
	name := quote.Word(r.key)
	if r.path != "" {
		name = "field " + quote.Word(string(r.path)) + " of " + name
	}

	if isEmptyInput && !isBlank(old) {
		// A correct job may have an empty report on some days, so -q hides this warning.
		warning := notice.Note("empty input replaces the value of " + name).As(notice.KindWarning)
		s.TellAfterWrite(warning.WithUndo(notice.TakeBack).AsDoubt())
		return nil
	}
	doubtLoss(s, name, old, r.value)
	return nil
}

// doubtLoss raises a doubt if an empty value replaces a value that is not empty, or if a value
// without JSON data replaces a JSON object or array. It reports whether it has raised one. name is
// the key or field, as the message should show it. Only strict mode shows these doubts.
func doubtLoss(s *session.Session, name string, old, value []byte) bool {
	switch {
	case isBlank(value) && !isBlank(old):
		s.TellAfterWrite(notice.SilentDoubt("an empty value would replace the value of " + name))
	case isObjectOrArray(old) && !isJSONData(value):
		what := "text that is not JSON"
		if kindOfValue(value) == field.Null {
			what = "null"
		}
		s.TellAfterWrite(notice.SilentDoubt(what + " would replace the JSON in " + name))
	default:
		return false
	}
	return true
}

// isBlank reports whether a value is empty, or is what echo prints for an empty variable.
func isBlank(value []byte) bool { return len(trimNewline(value)) == 0 }

func isObjectOrArray(value []byte) bool {
	kind := kindOfValue(value)
	return kind == field.Object || kind == field.List
}

// isJSONData reports whether a value is JSON Lines, or JSON other than the null that jq prints for
// a missing field. JSON Lines count because a report with one record is also a JSON object, and the
// next day's longer report must be able to replace it.
func isJSONData(value []byte) bool {
	value = bytes.TrimSpace(bytes.TrimPrefix(value, []byte("\ufeff")))
	if json.Valid(value) {
		return string(value) != "null"
	}
	for line := range bytes.Lines(value) {
		if !json.Valid(line) {
			return false
		}
	}
	return len(value) > 0
}

// warnOfAppend warns if a write that appends text to old probably lacks --field or --parse.
func warnOfAppend(s *session.Session, path fieldFlag, old engine.Entry, text []byte) {
	var warning notice.Notice
	switch {
	case path == "" && isJSONDocument(old.Value):
		warning = notice.Warning(quote.Word(old.Key) + " is no longer a single JSON value; -F FIELD appends to an array in an object").AsDoubt()
	case path != "" && !s.Settings.Parse && isStringAmongOthers(path, old.Value, text):
		// This warning is not a doubt. It depends on what earlier writes have put in the array, so
		// strict mode could refuse a correct job on some later run.
		warning = notice.Warning(fmt.Sprintf("field %s of %s gets a string after an element that is not one; --parse appends JSON",
			quote.Word(string(path)), quote.Word(old.Key)))
	default:
		return
	}
	s.TellAfterWrite(warning.WithUndo("to revert this write"))
}

// isJSONDocument reports whether value is one JSON object or array. A single line that ends in a
// newline does not count, because it looks like the first record of JSON Lines.
func isJSONDocument(value []byte) bool {
	return bytes.IndexByte(value, '\n') != len(value)-1 && isObjectOrArray(value)
}

// isStringAmongOthers reports whether text is valid JSON, and the array at path in value ends in an element that is not a string.
func isStringAmongOthers(path fieldFlag, value, text []byte) bool {
	if !json.Valid(text) {
		return false
	}
	array, err := field.Get(value, string(path))
	if err != nil || array.Kind != field.List {
		return false
	}
	elements := slices.Collect(array.Elements())
	return len(elements) > 0 && elements[len(elements)-1].Kind != field.String
}
