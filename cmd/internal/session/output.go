package session

import (
	"bufio"
	"errors"
	"io"

	"kvsh/cmd/internal/proc"
)

// output holds the session's output streams.
type output struct {
	Streams
	Data       *bufio.Writer    // results
	Notes      io.Writer        // notes and errors; flushes Data, then writes to Err
	Redirected bool             // the results of this command go to a file or program
	Progress   *proc.StatusLine // the most recent status line, or nil
	pager      *pager           // nil if output is not being paged or piped
}

// dataOut returns the writer for data that is not redirected.
func (o *output) dataOut() io.Writer {
	if o.OutTerminal && o.ErrTerminal {
		return dataWriter{o}
	}
	return o.Out
}

// FlushOutput flushes Data and, unless the pager has already started, sends the rest of the command's output straight
// to the terminal. Commands call it before they ask a question or wait, as watch does.
func (o *output) FlushOutput() error {
	err := o.Data.Flush()
	if o.pager != nil {
		err = errors.Join(err, o.pager.release())
	}
	return err
}

// A dataWriter writes results to a terminal that also displays the status line.
type dataWriter struct{ *output }

func (w dataWriter) Write(b []byte) (int, error) { return w.Progress.Write(w.Out, b) }

// A notesWriter writes notes and errors, after flushing any earlier results so that the order is preserved.
type notesWriter struct{ *output }

func (w notesWriter) Write(b []byte) (int, error) {
	_ = w.FlushOutput() // the next write of data returns the error
	if w.pager != nil && w.pager.program != nil {
		return w.pager.notes.Write(b) // the pager controls the terminal
	}
	return w.Progress.Write(w.Err, b)
}
