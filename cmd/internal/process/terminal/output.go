package terminal

import (
	"errors"
	"io"
	"strings"

	"kvsh/format"
)

// dataOut returns the writer for results that are not redirected. If stdout and stderr are both
// terminals, that writer erases the status line before it writes.
func (t *Terminal) dataOut() io.Writer {
	if t.OutTerminal && t.ErrTerminal {
		return dataWriter{t}
	}
	return t.Out
}

// A sink passes on the results that leave the buffer Data, and counts their bytes.
type sink struct {
	dest io.Writer
	sent int64
}

func (s *sink) Write(b []byte) (int, error) {
	s.sent += int64(len(b))
	return s.dest.Write(b)
}

// sendDataTo empties Data, clears its error, and directs it to dest.
func (t *Terminal) sendDataTo(dest io.Writer) {
	t.sink.dest = dest
	t.Data.Reset(&t.sink)
}

// DataWritten returns the number of bytes that have been written to Data.
func (t *Terminal) DataWritten() int64 { return t.sink.sent + int64(t.Data.Buffered()) }

// FlushOutput shows all pending output and frees the keyboard: if the user's pager is running,
// FlushOutput waits until the user has left it. The rest of the command's output is not paged.
//
// Ask calls it before every question, and package child before every program. A command needs to
// call it only before it waits for something, as watch does.
func (t *Terminal) FlushOutput() error {
	err := t.flushData()
	if !t.isPaging() || !t.isFilterStarted() {
		return err
	}

	err = t.pager.end(err)
	t.pager.route = toTerminal
	t.sendDataTo(t.pager) // clears the error of a pager that was left early
	return err
}

// flushData flushes Data. If the user's pager is running, it keeps running. If it has not started,
// the output that was buffered for it goes to the terminal, and so does later output.
func (t *Terminal) flushData() error {
	err := t.Data.Flush()
	if t.pager != nil {
		err = errors.Join(err, t.pager.release())
	}
	return err
}

// StopPaging is FlushOutput for commands that are about to write something that must not be paged, such as endless output.
func (t *Terminal) StopPaging() {
	_ = t.FlushOutput() // the next write of data returns the error
}

// A dataWriter writes results to a terminal that also displays the status line.
type dataWriter struct{ *Terminal }

func (w dataWriter) Write(b []byte) (int, error) { return w.Progress.Write(w.Out, b) }

// A notesWriter writes notes and errors, after flushing any earlier results so that the order is preserved.
type notesWriter struct{ *Terminal }

func (w notesWriter) Write(b []byte) (int, error) {
	// Results that are buffered for the pager must appear before the note. Start the pager if they
	// do not fit on the screen together with the note, and otherwise print them. Then buffer again,
	// so that later results can still be paged.
	mayPage := w.isBuffering()
	if mayPage && w.Data.Flush() == nil {
		w.pager.makeRoomFor(b)
	}
	_ = w.flushData() // the next write of data returns the error
	if mayPage {
		w.pager.resumeBuffering()
	}

	// While the pager or a piped program runs, it may control the terminal, so the note waits.
	if w.isFilterStarted() {
		return w.pager.notes.Write(b)
	}
	return w.Progress.Write(w.Err, b)
}

// WrapLines wraps a message at word boundaries, since the terminal would wrap it in the middle of
// words. It does so only if both stdout and stderr are terminals. Indented lines are commands, and
// are left intact so that they can be copied. Colors do not affect where a line breaks.
func (s *Streams) WrapLines(text string) string {
	if !s.ErrTerminal || !s.OutTerminal || s.Width == nil {
		return text
	}

	var b strings.Builder
	for line := range strings.Lines(text) {
		visible := visibleText(line)
		for width := s.Width(); !strings.HasPrefix(visible, " ") && format.Width(visible) > width; {
			end := strings.LastIndexByte(format.Cut(visible, width+1), ' ')
			if end < width/2 {
				break // a long word has no good place to break
			}
			// Color codes contain no spaces, so line has the same number of words before the break.
			count := strings.Count(visible[:end], " ") + 1
			words := strings.SplitN(line, " ", count+1)
			b.WriteString(strings.Join(words[:count], " ") + "\n")
			line, visible = words[count], visible[end+1:]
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

	Magenta = "\x1b[35m" // for warnings, as in gcc, because yellow is unreadable on white
	Bold    = "\x1b[1m"
)

// Paint wraps text in an ANSI color if o enables color.
func Paint(o *format.Options, color, text string) string {
	if !o.Color {
		return text
	}
	return color + text + "\x1b[0m"
}

// visibleText returns a line without its color codes and its final newline.
func visibleText(line string) string {
	parts := strings.Split(strings.TrimSuffix(line, "\n"), "\x1b[")
	for i := 1; i < len(parts); i++ {
		parts[i] = strings.TrimPrefix(strings.TrimLeft(parts[i], "0123456789;"), "m")
	}
	return strings.Join(parts, "")
}

// Unbuffered is a writer of results that flushes after every write.
type Unbuffered struct{ *Terminal }

func (u Unbuffered) Write(b []byte) (int, error) {
	n, err := u.Data.Write(b)
	return n, errors.Join(err, u.flushData())
}
