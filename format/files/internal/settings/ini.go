package settings

import (
	"bytes"
	"cmp"
	"fmt"
	"unicode/utf8"

	"kvsh/format/files/internal/codec"
)

// ReadINI reads the format of settings grouped into sections, as read by Python's configparser. The key is section.name, with
// its case preserved:
//
//	; a comment, as is a line that begins with #
//	[server]
//	host = db1
//	motd: a value goes on
//	  in lines that are indented further
//	skip-networking
//
// A name without a value gets an empty value. A setting above the first section has its bare name as the key. Quotes,
// and a ; or # after a value, are part of the value. So is a backslash at the end of a line. systemd and Git would continue
// the value in the next line, but a Windows directory also ends that way, so that only earns a warning. There is none
// if the value looks like such a directory and the next line like a new setting or section.
func ReadINI(j *codec.Job) error {
	var (
		prefix     []byte
		pending    codec.Record // the latest setting, whose value may continue on the next line
		indent     int          // indentation of its first line
		blankLines int          // blank lines since its last line
		ambiguous  int64        // values that other programs would read differently

		joined, firstJoined int64 // the number of continuation lines, and the line number of the first
		cut, firstCut       int64 // the same for lines that follow a final backslash, but are not indented
		endsInBackslash     bool  // the latest line of the pending setting ends in a backslash
	)
	flush := func() error {
		r := pending
		pending = codec.Record{}
		if r.Key == nil {
			return nil
		}
		if bytes.HasPrefix(r.Value, []byte{'"'}) || bytes.Contains(r.Value, []byte(" ;")) || bytes.Contains(r.Value, []byte(" #")) {
			ambiguous++
		}
		return j.Out.Emit(0, r)
	}
	for {
		line, ended, err := j.In.NextLine()
		if err != nil {
			return err
		}
		if !utf8.Valid(line) && j.Opt.Encoding != "bytes" {
			return j.In.EncodingError()
		}
		text := bytes.TrimSpace(line)
		depth := len(line) - len(bytes.TrimLeft(line, " \t"))
		switch {
		case len(text) == 0:
			blankLines++
		case text[0] == '#' || text[0] == ';':
		case pending.Value != nil && depth > indent && len(pending.Value) <= codec.MaxValueSize:
			joined++
			firstJoined = cmp.Or(firstJoined, j.In.LineNumber())
			// Git reads such a line as a setting of its own. Python's lists start with an empty first line.
			name, _ := cutSetting(text)
			startsList := len(pending.Value) == 0 || pending.Value[0] == '\n'
			j.Report.IsUncertain = j.Report.IsUncertain || (name != nil && !startsList)
			pending.Value = append(append(pending.Value, bytes.Repeat(codec.LineFeed, blankLines+1)...), text...)
			blankLines, endsInBackslash = 0, codec.IsEscaped(text)
		default:
			if endsInBackslash && blankLines == 0 && !(windowsDirectory().Match(pending.Value) && startsINIEntry(text)) {
				cut++
				firstCut = cmp.Or(firstCut, j.In.LineNumber())
			}
			if err := flush(); err != nil {
				return err
			}
			indent, blankLines, endsInBackslash = depth, 0, codec.IsEscaped(text)
			end := bytes.LastIndexByte(text, ']')
			if text[0] == '[' && end > 1 {
				prefix = append(bytes.Clone(text[1:end]), '.')
				break
			}
			name := text
			i := bytes.IndexAny(text, "=:")
			if i >= 0 {
				name, pending.Value = bytes.TrimSpace(text[:i]), append([]byte{}, bytes.TrimSpace(text[i+1:])...)
			}
			if len(name) == 0 || text[0] == '[' {
				return j.In.LineError("want [SECTION] or NAME = VALUE")
			}
			pending.Key = append(bytes.Clone(prefix), name...)
		}
		if !ended {
			err := flush()
			j.Report.AssumeCounted(joined, "indented line", fmt.Sprintf("joined to the value above (first in line %d)", firstJoined))
			j.Report.GuessCounted(cut, "line", fmt.Sprintf("after a final backslash not joined to the value above (first in line %d; indent it to join it)", firstCut))
			j.Report.AssumeCounted(ambiguous, "value", "stored with quotes or a comment")
			return err
		}
		j.In.Consume(len(line) + 1)
	}
}

// windowsDirectory matches a value that ends in a directory such as C:\temp\, \\server\team\, %APPDATA%\ or .\logs\.
var windowsDirectory = codec.LazyRegexp(`(?:\b[A-Za-z]:|^\\\\[\w.-]+|%\w+%|^\.\.?)(?:\\.*\S)?\\$`)

// startsINIEntry reports whether a line is plainly a section or a setting, and not the rest of a command or a list.
func startsINIEntry(text []byte) bool {
	isSetting := bytes.Contains(text, []byte("=")) || bytes.Contains(text, []byte(": "))
	return text[0] == '[' || (isSetting && text[0] != '-')
}

// sectionLine matches a line that may be the header of a section, anywhere in a text.
var sectionLine = codec.LazyRegexp(`(?m)^[ \t]*\[.+\][ \t]*(?:[#;].*)?\r?$`)

// SuggestINI adds --format ini to e if text has a section. Detection recognizes only a file that begins with a section.
// TOML comes first, because most TOML also passes for INI, but would keep its quotes.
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
