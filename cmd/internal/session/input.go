package session

import (
	"bufio"
	"cmp"
	"context"
	"io"
	"os"

	"filippo.io/age"
)

// input is the session's standard input.
type input struct {
	identities    []age.Identity                                 // read from KVSH_IDENTITY_COMMAND
	StdinFile     *os.File                                       // stdin for child processes; nil if stdin is not a file
	StdinIsScript bool                                           // stdin holds the script, so commands must not read it
	Running       context.Context                                // the process's context, including --timeout; cancels reads of In
	AskUser       func(prompt string) (answer string, err error) // nil if the session is not interactive
}

// An interruptibleReader abandons a blocked read when the session's context is canceled. The read continues in the
// background, into the reader's own buffer. Output is flushed before each read, so that the user sees it before kvsh
// waits for input.
type interruptibleReader struct {
	r      io.Reader
	in     *input
	data   *bufio.Writer
	buffer []byte
	rest   []byte // the part of buffer that has not been returned yet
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
			result.err = nil // the next read returns EOF again
		}
		return n, result.err
	}
}
