package shell

import (
	"errors"
	"slices"
	"strings"

	"kvsh/cmd/internal/cmdline"
	"kvsh/cmd/internal/message/exit"
	"kvsh/cmd/internal/message/quote"
	"kvsh/cmd/internal/process/terminal"
	"kvsh/cmd/internal/session"
	"kvsh/engine"
	"kvsh/format"
	"kvsh/format/words"
	"kvsh/repl"
)

// reportCommandError prints the error of c, which is one of the commands in the typed text source.
// If source has several commands or lines, it also shows the line with a mark below the wrong word.
func reportCommandError(s *session.Session, source string, c words.Command, err error) {
	excerpt := ""
	if offset, ok := wrongWord(c, err); ok && !isSingleCommand(source) {
		excerpt = markedExcerpt(&s.Streams, source, offset)
	}

	// Honor --no-color for this one message. The flags of the line no longer apply here, and the
	// error may have kept them from being parsed at all.
	noColor := s.Settings.NoColor
	s.Settings.NoColor = noColor || slices.Contains(c.Texts(nil), "--no-color")
	s.ReportAt(err, excerpt)
	s.Settings.NoColor = noColor
}

// reportSyntaxError prints why an input could not be split into commands.
func reportSyntaxError(s *session.Session, source string, e *words.SyntaxError) {
	isMultiline := strings.Contains(source, "\n")
	if !isMultiline {
		// ExplainSQL needs the line, and not every error has it.
		e.Line = source
	}

	s.ReportAt(cmdline.ExplainSQL(e), markedExcerpt(&s.Streams, source, e.Offset))
	if isMultiline {
		s.Alert("none of these lines was run")
	}
}

// skippedText returns the notice about the commands of an input that were not run.
func skippedText(source string, rest []words.Command) string {
	first := rest[0].Words
	line, _, _ := strings.Cut(source[first[0].Start:first[len(first)-1].End], "\n")
	if session.MentionsSecret(line) {
		line = first[0].Text + " …"
	}

	const maxWidth = 50
	text := "not run: " + format.Cut(format.Safe(line), maxWidth)
	if more := len(rest) - 1; more > 0 {
		text += " and " + format.Plural(int64(more), "more command")
	}
	return text
}

// isSingleCommand reports whether source is one command on one line. An error then needs no
// excerpt, because the line is just above it.
func isSingleCommand(source string) bool {
	commands, _ := words.Split(nil, source, words.ShellGrammar) // It has run, so its syntax is valid.
	return len(commands) == 1 && !strings.Contains(strings.TrimSpace(source), "\n")
}

// markedExcerpt returns the line of the source at an offset, and below it a mark at that place. It
// returns "" if the terminal is too narrow for them, or if the source may contain a secret.
func markedExcerpt(s *terminal.Streams, source string, offset int) string {
	const indent = "  "
	line, mark := repl.Mark(source, offset)
	if session.MentionsSecret(source) {
		return ""
	}
	if s.OutTerminal && len(indent)+len(line) > s.ScreenWidth() {
		return ""
	}
	return indent + line + "\n" + indent + mark + "\n"
}

// wrongWord returns the offset, in the typed text, of the word of c that an error is about. That is
// the word in exit.Error.Word, or else a word that the message quotes. ok is false if the error is
// not about a word, or could be about several.
func wrongWord(c words.Command, err error) (offset int, ok bool) {
	usage := exit.FindError(err, func(e *exit.Error) bool { return e.Code == exit.Usage })
	if usage == nil && !errors.Is(err, engine.ErrInvalid) {
		return 0, false
	}

	namesWord := usage != nil && usage.Word != ""
	var offsets []int
	for _, w := range c.Words {
		if namesWord {
			if within, ok := placeIn(w, usage.Word); ok {
				offsets = append(offsets, w.Start+within)
			}
		} else if strings.Contains(err.Error(), quote.Word(w.Text)) {
			offsets = append(offsets, w.Start)
		}
	}

	if len(offsets) != 1 {
		return 0, false
	}
	return offsets[0], true
}

// placeIn returns the offset of the wrong text in a word, if it is there. The wrong text can be the
// word, a flag before its value, the value, or a letter of short flags.
func placeIn(w words.Word, wrong string) (offset int, ok bool) {
	if w.Text == wrong {
		return 0, true
	}
	if !strings.HasPrefix(w.Text, "-") {
		return 0, false
	}

	name, value, hasValue := strings.Cut(w.Text, "=")
	if hasValue && name == wrong {
		return 0, true
	}
	if hasValue && value == wrong {
		if w.End-w.Start != len(w.Text) {
			// Quotes shift the value by an unknown amount, so point at the whole word.
			return 0, true
		}
		return len(name) + len("="), true
	}

	letter, isFlag := strings.CutPrefix(wrong, "-")
	isShortFlag := isFlag && len(letter) == 1
	hasLetter := !strings.HasPrefix(name, "--") && strings.Contains(name, letter)
	return 0, isShortFlag && hasLetter
}
