package session

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"strings"

	"kvsh/cmd/internal/proc"
	"kvsh/format"
	"kvsh/repl"
	"kvsh/repl/words"
)

// Note prints one line that is no data. The text may contain names of files, keys and servers: Note escapes
// newlines and control characters.
func (s *Session) Note(text string) { s.NoteRaw(format.Safe(text)) }

// NoteRaw is Note for a text that is escaped already. It may have colours and several lines.
func (s *Session) NoteRaw(text string) {
	if !s.Settings.Quiet {
		fmt.Fprintln(s.Notes, s.wrapLines(text))
	}
}

// wrapLines breaks long lines of a message between words, because a terminal would break them within words. It does not
// break commands, which begin with a space, so that they can be copied.
func (s *Streams) wrapLines(text string) string {
	if !s.ErrTerminal || !s.OutTerminal || s.Width == nil {
		return text
	}
	var b strings.Builder
	for line := range strings.Lines(text) {
		for width := s.Width(); line[0] != ' ' && format.Width(strings.TrimSuffix(line, "\n")) > width; {
			end := strings.LastIndexByte(format.Cut(line, width+1), ' ')
			if end < width/2 {
				break // a long name
			}
			b.WriteString(line[:end] + "\n")
			line = line[end+1:]
		}
		b.WriteString(line)
	}
	return b.String()
}

// NoteIfTerminal prints a remark for a person at the terminal, and nothing if a program reads the output. Each of the commands,
// which are results of AsTyped, gets a line of its own.
func (s *Session) NoteIfTerminal(text string, commands ...string) {
	if s.OutTerminal && !s.Redirected {
		s.NoteWithCommands(text, commands...)
	}
}

// NoteWithCommands is NoteIfTerminal for remarks that programs get too.
func (s *Session) NoteWithCommands(text string, commands ...string) {
	s.NoteRaw(strings.Join(append([]string{format.Safe(text)}, commands...), "\n      "))
}

// Confirm asks the user before data is destroyed. It returns an error if the answer is not yes, or if nobody can
// answer and -y is missing.
func (s *Session) Confirm(what string) error {
	if s.Settings.Yes || s.Settings.DryRun {
		return nil
	}
	if s.AskUser == nil {
		return Refusedf("needs -y to %s", what).WithHint("--dry-run shows what would happen")
	}
	if err := s.FlushOutput(); err != nil { // the question comes after what was printed
		return err
	}
	answer, err := s.AskUser(format.Safe(what) + "? [y/N] ")
	if err != nil && !errors.Is(err, io.EOF) && !errors.Is(err, repl.ErrInterrupt) {
		return err
	}
	if IsYes(answer) {
		return nil
	}
	return Refusedf("not done")
}

func IsYes(answer string) bool { return answer == "y" || answer == "Y" || answer == "yes" }

// Report prints an error and its hint, unless they were printed before.
func (s *Session) Report(err error) { s.ReportAt(err, "") }

// ReportAt is Report with lines that show the place of the error.
func (s *Session) ReportAt(err error, shown string) {
	if IsReported(err) {
		return
	}
	place := ""
	var at *words.PositionError
	if s.At != nil && !errors.As(err, &at) {
		place = format.Safe(s.At.String()) + ": "
	}
	fmt.Fprintf(s.Notes, "%s\n%s", s.wrapLines("kvsh: "+place+Message(err)), shown)
	if h := cmp.Or(s.hint(err), s.serverHint(err)); h != "" {
		fmt.Fprintln(s.Notes, s.wrapLines("hint: "+h))
	}
}

// StartProgress begins to show how far a command is, if a person can see it. The caller ends it.
func (s *Session) StartProgress(name string) *proc.StatusLine {
	if !s.ErrTerminal || s.Settings.Quiet || !s.MovesCursor() {
		return nil
	}
	s.Progress = proc.StartStatusLine(s.Err, name)
	return s.Progress
}

// WithProgress returns a context for one operation of the engine, which shows how far it is. Call end after the operation.
func (s *Session) WithProgress(ctx context.Context, name string) (_ context.Context, end func()) {
	p := s.StartProgress(name)
	return p.Context(ctx), p.End
}
