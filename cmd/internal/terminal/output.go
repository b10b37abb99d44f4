package terminal

import (
	"errors"
	"io"
	"strings"

	"kvsh/format"
)

// dataOut returns the writer for data that is not redirected.
func (t *Terminal) dataOut() io.Writer {
	if t.OutTerminal && t.ErrTerminal {
		return dataWriter{t}
	}
	return t.Out
}

// FlushOutput flushes Data and, unless the pager has already started, sends the rest of the command's output straight
// to the terminal. Commands call it before they ask a question or wait, as watch does.
func (t *Terminal) FlushOutput() error {
	err := t.Data.Flush()
	if t.pager != nil {
		err = errors.Join(err, t.pager.release())
	}
	return err
}

// StopPaging keeps the pager of the prompt from starting. Commands whose output has no end call it before they write.
func (t *Terminal) StopPaging() {
	_ = t.FlushOutput() // the next write of data returns the error
}

// A dataWriter writes results to a terminal that also displays the status line.
type dataWriter struct{ *Terminal }

func (w dataWriter) Write(b []byte) (int, error) { return w.Progress.Write(w.Out, b) }

// A notesWriter writes notes and errors, after flushing any earlier results so that the order is preserved.
type notesWriter struct{ *Terminal }

func (w notesWriter) Write(b []byte) (int, error) {
	_ = w.FlushOutput() // the next write of data returns the error
	if w.pager != nil && w.pager.program != nil {
		return w.pager.notes.Write(b) // the pager controls the terminal
	}
	return w.Progress.Write(w.Err, b)
}

// WrapLines wraps a message at word boundaries, since the terminal would wrap it in the middle of words. Indented lines
// are commands, and are left intact so that they can be copied.
func (s *Streams) WrapLines(text string) string {
	if !s.ErrTerminal || !s.OutTerminal || s.Width == nil {
		return text
	}
	var b strings.Builder
	for line := range strings.Lines(text) {
		for width := s.Width(); line[0] != ' ' && format.Width(strings.TrimSuffix(line, "\n")) > width; {
			end := strings.LastIndexByte(format.Cut(line, width+1), ' ')
			if end < width/2 {
				break // a long word has no good place to break
			}
			b.WriteString(line[:end] + "\n")
			line = line[end+1:]
		}
		b.WriteString(line)
	}
	return b.String()
}

// The ANSI colors used in human-readable output.
const (
	Red    = "\x1b[31m"
	Green  = "\x1b[32m"
	Yellow = "\x1b[33m"
)

// Paint wraps text in an ANSI color if o enables color.
func Paint(o *format.Options, color, text string) string {
	if !o.Color {
		return text
	}
	return color + text + "\x1b[0m"
}

// Unbuffered is a writer of results that flushes after every write.
type Unbuffered struct{ *Terminal }

func (u Unbuffered) Write(b []byte) (int, error) {
	n, err := u.Data.Write(b)
	return n, errors.Join(err, u.FlushOutput())
}
