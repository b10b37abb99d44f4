package session

import (
	"bufio"
	"errors"
	"io"

	"kvsh/cmd/internal/proc"
)

type output struct {
	Streams
	Data       *bufio.Writer    // results
	Notes      io.Writer        // remarks and errors: Err, after Data was flushed
	Redirected bool             // the results of this command go to a file or program
	Progress   *proc.StatusLine // of the command, or of one before; or nil
	pager      *pager           // or nil
}

// dataOut returns the writer for data that is not redirected.
func (o *output) dataOut() io.Writer {
	if o.OutTerminal && o.ErrTerminal {
		return dataWriter{o}
	}
	return o.Out
}

// FlushOutput ends paging: what the command has written, and what it writes from now on, goes straight to the terminal,
// as it must before a question and in watch.
func (o *output) FlushOutput() error {
	err := o.Data.Flush()
	if o.pager != nil {
		err = errors.Join(err, o.pager.release())
	}
	return err
}

// A dataWriter writes data to a terminal that also shows the progress.
type dataWriter struct{ *output }

func (w dataWriter) Write(b []byte) (int, error) { return w.Progress.Write(w.Out, b) }

// A notesWriter writes remarks and errors after the data that came before them.
type notesWriter struct{ *output }

func (w notesWriter) Write(b []byte) (int, error) {
	_ = w.FlushOutput() // the next write of data returns the error
	if w.pager != nil && w.pager.program != nil {
		return w.pager.notes.Write(b) // the program has the terminal
	}
	return w.Progress.Write(w.Err, b)
}
