package session

import (
	"bufio"
	"cmp"
	"context"
	"io"
	"os"

	"filippo.io/age"
)

type input struct {
	identities    []age.Identity                                 // read from KVSH_IDENTITY_COMMAND
	StdinFile     *os.File                                       // stdin for programs; nil: it is no file
	StdinIsScript bool                                           // so no command may read it
	Running       context.Context                                // reads of In end with it; of the process, with its --timeout
	AskUser       func(prompt string) (answer string, err error) // nil: nobody is there to ask
}

// An interruptibleReader returns from a read when the context of the session ends. The read itself goes on in the
// background, into a buffer of its own. Before each read it flushes data, so that a person sees what the command has
// written.
type interruptibleReader struct {
	r      io.Reader
	in     *input
	data   *bufio.Writer
	buffer []byte
	rest   []byte // of buffer, read and not yet taken
	done   chan readResult
}

type readResult struct {
	n   int
	err error
}

func (r *interruptibleReader) Read(p []byte) (int, error) {
	if len(r.rest) > 0 {
		n := copy(p, r.rest)
		r.rest = r.rest[n:]
		return n, nil
	}
	if err := cmp.Or(r.data.Flush(), r.in.Running.Err()); err != nil {
		return 0, err
	}
	if r.done == nil {
		r.buffer = make([]byte, 64<<10)
		r.done = make(chan readResult, 1)
	}
	go func() {
		n, err := r.r.Read(r.buffer)
		r.done <- readResult{n, err}
	}()
	select {
	case <-r.in.Running.Done():
		return 0, r.in.Running.Err()
	case result := <-r.done:
		n := copy(p, r.buffer[:result.n])
		r.rest = r.buffer[n:result.n]
		if len(r.rest) > 0 && result.err == io.EOF {
			result.err = nil // the next read says so again
		}
		return n, result.err
	}
}
