package settings

import (
	"bytes"
	"fmt"

	"kvsh/format/files/internal/codec"
)

// This file reads INI files mostly as Python's configparser does. Other programs disagree about
// some lines, so the reader also counts those lines and tells the user how it has read them.
// The library ini.v1 refuses a value that begins with a backquote, and gives a name without a value
// the value true.
//
// A codec.Job is one import. Its In is the input, Out takes the records, and Report collects the
// assumptions for the user.

// ReadINI reads settings that are grouped into sections. The key is section.name, with its case
// preserved:
//
//	; a comment, as is a line that begins with #
//	[server]
//	host = db1
//	motd: a value goes on
//	  in lines that are indented further
//	skip-networking
//
// A name without a value gets an empty value. A setting above the first section has its bare name
// as the key. Quotes, a ; or # after a value, and a backslash at the end of a line are all part of
// the value.
func ReadINI(j *codec.Job) error {
	r := iniReader{Job: j}
	for {
		line, hasLineFeed, err := j.In.NextLine()
		if err != nil {
			return err
		}
		if err := r.readLine(line); err != nil {
			return err
		}
		if !hasLineFeed {
			break
		}
		j.In.Consume(len(line) + 1)
	}

	err := r.emitPending()
	r.reportAssumptions()
	return err
}

// An iniReader holds the state between the lines of an INI file.
type iniReader struct {
	*codec.Job

	// keyPrefix is the current section and a dot. It is empty above the first section.
	keyPrefix []byte

	// pending is the latest setting. It is emitted only when the next entry (a setting or a section
	// header) begins, because its value may continue until then.
	pending    iniSetting
	hasPending bool

	// These describe the latest line that was neither blank nor a comment.
	endsInBackslash bool
	blankLinesSince int

	// These count what other programs would read differently.
	joinedLines     lineCount // indented lines that have continued a value
	unjoinedLines   lineCount // lines after a final backslash that have not continued a value
	ambiguousValues int64     // values with quotes or with what may be a comment
}

// An iniSetting is a setting whose bytes are copied from the input.
type iniSetting struct {
	key, value []byte
	hasValue   bool // the name is followed by = or :, even if the value is empty
	indent     int  // the indentation of its first line, in bytes
}

// A lineCount counts lines of one kind, and remembers the number of the first.
type lineCount struct{ count, firstLine int64 }

func (c *lineCount) add(lineNumber int64) {
	if c.count == 0 {
		c.firstLine = lineNumber
	}
	c.count++
}

func (r *iniReader) readLine(line []byte) error {
	if r.Opt.RefusesText(line) {
		return r.In.EncodingError()
	}
	text := bytes.TrimSpace(line)
	if len(text) == 0 {
		r.blankLinesSince++
		return nil
	}
	if text[0] == '#' || text[0] == ';' {
		return nil
	}

	indent := len(line) - len(bytes.TrimLeft(line, " \t"))
	if r.continuesValue(indent) {
		r.continueValue(text)
	} else if err := r.startEntry(text, indent); err != nil {
		return err
	}
	r.endsInBackslash = codec.IsEscaped(text)
	r.blankLinesSince = 0
	return nil
}

// continuesValue reports whether a line with this indentation belongs to the pending value. A value
// that is too large stops growing, so that it is emitted and refused.
func (r *iniReader) continuesValue(indent int) bool {
	isTooLarge := len(r.pending.value) > codec.MaxValueSize
	return r.pending.hasValue && indent > r.pending.indent && !isTooLarge
}

// continueValue adds a line, and the blank lines before it, to the pending value.
func (r *iniReader) continueValue(text []byte) {
	value := r.pending.value
	r.joinedLines.add(r.In.LineNumber())

	// Git reads an indented NAME=VALUE as a setting of its own, so joining it may be wrong. There
	// is no such doubt if the value has an empty first line, which is how Python programs write a
	// list.
	name, _ := cutSetting(text)
	looksLikeSetting := name != nil
	isList := len(value) == 0 || value[0] == '\n'
	if looksLikeSetting && !isList {
		r.Report.IsUncertain = true
	}

	value = append(value, bytes.Repeat(codec.LineFeed, r.blankLinesSince+1)...)
	r.pending.value = append(value, text...)
}

// startEntry emits the pending setting, and reads a section header or the first line of a setting.
func (r *iniReader) startEntry(text []byte, indent int) error {
	if r.mayContinueAfterBackslash(text) {
		r.unjoinedLines.add(r.In.LineNumber())
	}
	if err := r.emitPending(); err != nil {
		return err
	}

	if section, ok := parseSectionHeader(text); ok {
		r.keyPrefix = append(bytes.Clone(section), '.')
		return nil
	}

	name, value, hasValue := splitINISetting(text)
	if len(name) == 0 || text[0] == '[' {
		return r.In.LineError("want [SECTION] or NAME = VALUE")
	}
	key := append(bytes.Clone(r.keyPrefix), name...)
	r.pending = iniSetting{key: key, value: value, hasValue: hasValue, indent: indent}
	r.hasPending = true
	return nil
}

// parseSectionHeader returns the name in [name]. It ignores any text after the last bracket.
func parseSectionHeader(text []byte) (name []byte, ok bool) {
	end := bytes.LastIndexByte(text, ']')
	if text[0] != '[' || end <= 1 {
		return nil, false
	}
	return text[1:end], true
}

// splitINISetting splits a line at its first = or :. The value is a copy.
func splitINISetting(text []byte) (name, value []byte, hasValue bool) {
	separator := bytes.IndexAny(text, "=:")
	if separator < 0 {
		return text, nil, false
	}
	name = bytes.TrimSpace(text[:separator])
	value = append([]byte{}, bytes.TrimSpace(text[separator+1:])...)
	return name, value, true
}

// emitPending passes the pending setting on, if there is one.
func (r *iniReader) emitPending() error {
	if !r.hasPending {
		return nil
	}
	record := codec.Record{Key: r.pending.key, Value: r.pending.value}
	r.pending, r.hasPending = iniSetting{}, false

	isQuoted := bytes.HasPrefix(record.Value, []byte{'"'})
	if isQuoted || mayHaveComment(record.Value) {
		r.ambiguousValues++
	}
	return r.Out.Emit(0, record)
}

func mayHaveComment(value []byte) bool {
	return bytes.Contains(value, []byte(" ;")) || bytes.Contains(value, []byte(" #"))
}

func (r *iniReader) reportAssumptions() {
	const (
		joined   = "joined to the value above (first in line %d)"
		unjoined = "after a final backslash not joined to the value above (first in line %d; indent it to join it)"
	)
	r.Report.AssumeCounted(r.joinedLines.count, "indented line", fmt.Sprintf(joined, r.joinedLines.firstLine))
	r.Report.GuessCounted(r.unjoinedLines.count, "line", fmt.Sprintf(unjoined, r.unjoinedLines.firstLine))
	r.Report.AssumeCounted(r.ambiguousValues, "value", "stored with quotes or a comment")
}

// mayContinueAfterBackslash reports whether a line may be meant to continue the line above it, as
// it would for systemd and Git. A Windows directory also ends in a backslash, so the result is
// false after such a value if the line is plainly a new entry.
func (r *iniReader) mayContinueAfterBackslash(text []byte) bool {
	if !r.endsInBackslash || r.blankLinesSince > 0 {
		return false
	}
	return !windowsDirectory().Match(r.pending.value) || !startsINIEntry(text)
}

// windowsDirectory matches a value that ends in a directory such as C:\temp\, \\server\team\,
// %APPDATA%\ or .\logs\.
var windowsDirectory = codec.LazyRegexp(`(?:\b[A-Za-z]:|^\\\\[\w.-]+|%\w+%|^\.\.?)(?:\\.*\S)?\\$`)

// startsINIEntry reports whether a line is plainly a section or a setting, and not the rest of a
// command or a list.
func startsINIEntry(text []byte) bool {
	isSetting := bytes.Contains(text, []byte("=")) || bytes.Contains(text, []byte(": "))
	return text[0] == '[' || (isSetting && text[0] != '-')
}

// sectionLine matches a line that may be the header of a section, anywhere in a text.
var sectionLine = codec.LazyRegexp(`(?m)^[ \t]*\[.+\][ \t]*(?:[#;].*)?\r?$`)

// SuggestINI adds the suggestions --format toml and --format ini to e if text has a section header
// anywhere. Detection misses such a file unless it begins with the header. TOML is suggested first,
// because most TOML also passes for INI, but its values would then keep their quotes.
func SuggestINI(text []byte, e *codec.InputError) *codec.InputError {
	if sectionLine().Match(text) {
		codec.Suggest(e,
			codec.Suggestion{Text: "if it is TOML", Flags: []string{"--format", "toml"}},
			codec.Suggestion{Text: "if these are settings with sections", Flags: []string{"--format", "ini"}})
	}
	return e
}

// iniSection matches a section header such as [main], or [*.go] in an .editorconfig file.
var iniSection = codec.LazyRegexp(`^\[(?:[A-Za-z][\w .:/-]*( "[^"]*")?|\*\S*)\]$`)

// StartsINI reports whether text begins with a section.
func StartsINI(text []byte, _ *codec.Job) bool {
	return iniSection().Match(codec.FirstContentLine(text, "#;"))
}
