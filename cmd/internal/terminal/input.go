package terminal

import (
	"bufio"
	"cmp"
	"context"
	"fmt"
	"io"

	"kvsh/repl"
)

// Ask reads the answer to a question with an editor, once the user has left the pager. Every question and hidden prompt goes
// through Ask, so that the keyboard has only one reader.
func (t *Terminal) Ask(ctx context.Context, editor repl.Editor, question string) (string, error) {
	err := t.FlushOutput()
	if err == nil && t.pager != nil {
		err = t.pager.ctx.Err() // Ctrl-C in the pager cancels the command
	}
	if err != nil {
		return "", err
	}
	return editor.Ask(ctx, question)
}

// askOnStderr prints a question on stderr and reads the answer from stdin. Ctrl-C also cancels the command.
func (t *Terminal) askOnStderr(question string) (string, error) {
	t.WatchSignals()
	answer, err := t.Ask(t.Running, repl.NewPlainEditor(t.In, t.Notes), question)
	if err != nil && err != io.EOF {
		fmt.Fprintln(t.Notes) // the cursor is still after the question
	}
	return answer, err
}

// ChildStdin returns the stdin for a child process. It returns nil, for empty input, if kvsh's stdin holds the script
// or is not a file.
func (t *Terminal) ChildStdin() io.Reader {
	if t.StdinIsScript || t.StdinFile == nil {
		return nil
	}
	return t.StdinFile
}

// CanReadSecret reports whether the user can type a secret without the terminal echoing it.
func (t *Terminal) CanReadSecret() bool {
	return t.InTerminal && t.ErrTerminal && t.StdinFile != nil && !t.StdinIsScript && t.MovesCursor()
}

// IsYes reports whether the answer to a question is yes.
func IsYes(answer string) bool { return answer == "y" || answer == "Y" || answer == "yes" }

// An interruptibleReader abandons a blocked read when the context of the process is canceled. The read continues in the
// background, into the reader's own buffer. Output is flushed before each read, so that the user sees it before kvsh
// waits for input.
type interruptibleReader struct {
	r        io.Reader
	terminal *Terminal
	data     *bufio.Writer
	buffer   []byte
	rest     []byte // the part of buffer that has not been returned yet
	done     chan readResult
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
	if err := cmp.Or(r.data.Flush(), r.terminal.Running.Err()); err != nil {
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
	case <-r.terminal.Running.Done():
		return 0, r.terminal.Running.Err()
	case result := <-r.done:
		n := copy(p, r.buffer[:result.n])
		r.rest = r.buffer[n:result.n]
		if len(r.rest) > 0 && result.err == io.EOF {
			result.err = nil // the next read returns EOF again
		}
		return n, result.err
	}
}
