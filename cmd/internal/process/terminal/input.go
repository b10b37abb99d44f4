package terminal

import (
	"bufio"
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"strings"
	"time"

	"kvsh/cmd/internal/process/proc"
	"kvsh/repl"

	"golang.org/x/sys/unix"
)

// A read from a terminal or a pipe can block forever, and so can opening a named pipe. Ctrl-C and
// --timeout must still end the command, and all they do is cancel a context. So these calls run in
// a goroutine, which the caller abandons if the context ends. See interruptibleReader and openFile.
//
// A signal to a whole pipeline raises a second problem: the writer dies, and kvsh sees an ordinary
// end of file. confirmEnd guards against taking that partial input for complete.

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

// OpenInput opens a file for reading. A pipe, such as /dev/stdin or <(…), is read like stdin: a
// read ends when ctx does, and confirmEnd checks the end of the input. Any other file is returned
// as an *os.File.
//
// Unlike a read from stdin, a read from the result flushes no output. So a script goes on even if
// the reader of its output has exited, as in "| head".
func (t *Terminal) OpenInput(ctx context.Context, name string) (io.ReadCloser, error) {
	f, err := openFile(ctx, name, os.O_RDONLY)
	if err != nil {
		return nil, err
	}
	if !isPipe(f) {
		return f, nil
	}
	return openStream{ctx, &interruptibleReader{r: f, terminal: t, data: bufio.NewWriter(io.Discard)}, f}, nil
}

// IsNamedPipe reports whether name is a pipe, or a link to one.
func IsNamedPipe(name string) bool {
	info, err := os.Stat(name)
	return err == nil && info.Mode()&os.ModeNamedPipe != 0
}

// CanReadAgain reports whether path is a regular file that is read from the start each time it is
// opened. The names of open descriptors, such as /dev/stdin, do not qualify, because on macOS they
// continue at the descriptor's offset.
func CanReadAgain(path string) bool {
	if path == "-" || path == "/dev/stdin" || strings.HasPrefix(path, "/dev/fd/") {
		return false
	}
	info, err := os.Stat(path)
	return err == nil && info.Mode().IsRegular()
}

// openFile is os.OpenFile, except that the wait for the other end of a named pipe ends when ctx
// does.
func openFile(ctx context.Context, name string, flags int) (*os.File, error) {
	if !IsNamedPipe(name) {
		return os.OpenFile(name, flags, 0o600)
	}

	var f *os.File
	opened := make(chan error, 1)
	go func() {
		var err error
		f, err = os.OpenFile(name, flags, 0o600)
		opened <- err
	}()
	select {
	case err := <-opened:
		return f, err
	case <-ctx.Done():
	}

	// End the wait by opening both ends. Otherwise the next user of the pipe would be connected to
	// a command that has given up.
	bothEnds, _ := os.OpenFile(name, os.O_RDWR, 0)
	go func() {
		<-opened
		// Close accepts the nil file of an open that has failed.
		_ = f.Close()
		_ = bothEnds.Close()
	}()
	return nil, ctx.Err()
}

// OpenStdin returns a reader of stdin whose reads end when ctx does. Its Close leaves stdin open.
func (t *Terminal) OpenStdin(ctx context.Context) io.ReadCloser {
	if r, ok := t.In.(*interruptibleReader); ok {
		return openStream{ctx, r, io.NopCloser(nil)}
	}
	return io.NopCloser(t.In)
}

// MarkStdin returns a function that takes stdin back to its present position. ok is false unless
// stdin is a regular file, and all that was read from it has been used.
func (t *Terminal) MarkStdin() (rewind func() error, ok bool) {
	r, ok := t.In.(*interruptibleReader)
	info, err := t.StdinFile.Stat()
	if !ok || err != nil || !info.Mode().IsRegular() || r.isReading || len(r.rest) > 0 {
		return nil, false
	}
	offset, err := t.StdinFile.Seek(0, io.SeekCurrent)
	return func() error {
		if r.isReading {
			<-r.done
		}
		r.isReading, r.rest = false, nil
		_, err := t.StdinFile.Seek(offset, io.SeekStart)
		return err
	}, err == nil
}

// maxKeptInput limits the memory that KeepPipedStdin takes.
const maxKeptInput = 16 << 20

// KeepPipedStdin is MarkStdin for a pipe, whose input it keeps in memory. rewind fails if more than
// maxKeptInput bytes have been read since.
func (t *Terminal) KeepPipedStdin() (rewind func() error, ok bool) {
	r, ok := t.In.(*interruptibleReader)
	if !ok || !isPipe(r.r) {
		return nil, false
	}
	r.kept, r.roomToKeep = [][]byte{bytes.Clone(r.rest)}, maxKeptInput
	return func() error {
		if r.roomToKeep < 0 {
			return errors.New("the database was replaced, and the piped input is too large to be read again")
		}
		r.rest = bytes.Join(r.kept, nil)
		return nil
	}, true
}

// keep adds a chunk of input to r.kept, unless r keeps nothing.
func (r *interruptibleReader) keep(chunk []byte) {
	if r.kept == nil {
		return
	}
	r.kept, r.roomToKeep = append(r.kept, bytes.Clone(chunk)), r.roomToKeep-len(chunk)
	if r.roomToKeep < 0 {
		r.kept = nil
	}
}

// An openStream binds an interruptibleReader to the context of one command.
type openStream struct {
	ctx    context.Context // ends the wait
	reader *interruptibleReader
	io.Closer
}

func (s openStream) Read(p []byte) (int, error) { return s.reader.read(s.ctx, p) }

// IsDrained reports whether the next read from a result of OpenInput or OpenStdin would wait.
func IsDrained(in io.Reader) bool {
	stream, ok := in.(openStream)
	r := stream.reader
	if !ok || len(r.rest) > 0 {
		return false
	}
	f, ok := r.r.(*os.File)
	return ok && pollInput(f) == 0
}

// HasInput reports whether the next read from a result of OpenInput or OpenStdin is known not to
// wait. Unlike !IsDrained, it is false if there is no way to tell.
func HasInput(in io.Reader) bool {
	if stream, ok := in.(openStream); ok {
		if len(stream.reader.rest) > 0 {
			return true
		}
		in = stream.reader.r
	}
	f, ok := in.(*os.File)
	return ok && pollInput(f)&unix.POLLIN != 0
}

// pollInput returns the events that poll(2) reports for reading f, without waiting. They are 0 if f
// has neither input nor an end to report.
func pollInput(f *os.File) (events int16) {
	// A closed file is invalid, and does not block.
	events = unix.POLLNVAL
	raw, err := f.SyscallConn()
	if err != nil {
		return events
	}
	_ = raw.Control(func(fd uintptr) {
		polled := []unix.PollFd{{Fd: int32(fd), Events: unix.POLLIN}}
		_, _ = unix.Poll(polled, 0) // After an error, there are no events.
		events = polled[0].Revents
	})
	return events
}

// isPipe reports whether r is a pipe, or a socket, which ksh and sshd use instead.
func isPipe(r io.Reader) bool {
	f, ok := r.(*os.File)
	if !ok {
		return false
	}
	info, err := f.Stat()
	return err == nil && info.Mode()&(os.ModeNamedPipe|os.ModeSocket) != 0
}

// An interruptibleReader abandons a blocked read when its context is canceled. The read continues in the
// background, into the reader's own buffer. Output is flushed before each read, so that the user sees it before kvsh
// waits for input.
type interruptibleReader struct {
	r         io.Reader
	terminal  *Terminal
	data      *bufio.Writer   // flushed before each read of r
	buffer    []byte          // the background read fills it
	rest      []byte          // the part of buffer that has not been returned yet
	done      chan readResult // delivers the result of the background read
	blocked   time.Duration   // the total time spent in r.Read
	isReading bool            // done has yet to deliver the result of a read
	hasEnded  bool            // confirmEnd has run

	// See KeepPipedStdin.
	kept       [][]byte
	roomToKeep int
}

type readResult struct {
	n    int
	err  error
	took time.Duration
}

func (r *interruptibleReader) Read(p []byte) (int, error) { return r.read(r.terminal.Running, p) }

// read is Read with an explicit context. If an earlier call has abandoned a read, it waits for that
// read instead of starting another, so no input is lost.
func (r *interruptibleReader) read(ctx context.Context, p []byte) (int, error) {
	if len(r.rest) > 0 {
		n := copy(p, r.rest)
		r.rest = r.rest[n:]
		return n, nil
	}

	if err := cmp.Or(r.data.Flush(), ctx.Err()); err != nil {
		return 0, err
	}

	if r.done == nil {
		r.buffer = make([]byte, 64<<10)
		r.done = make(chan readResult, 1)
	}
	if !r.isReading {
		r.isReading = true
		go func() {
			began := time.Now()
			n, err := r.r.Read(r.buffer)
			r.done <- readResult{n, err, time.Since(began)}
		}()
	}

	select {
	case <-ctx.Done():
		return 0, ctx.Err()
	case result := <-r.done:
		r.isReading = false
		r.blocked += result.took
		r.keep(r.buffer[:result.n])
		n := copy(p, r.buffer[:result.n])
		r.rest = r.buffer[n:result.n]
		if len(r.rest) > 0 && result.err == io.EOF {
			result.err = nil // the next read returns EOF again
		}
		if result.err == io.EOF {
			return n, cmp.Or(r.confirmEnd(), io.EOF)
		}
		return n, result.err
	}
}

// At the end of a pipe, confirmEnd pauses so that a signal has time to arrive. The pause is a tenth
// of the time that kvsh has waited for the writer, so that it goes unnoticed.
const (
	minEndPause = 5 * time.Millisecond // a shorter pause is skipped
	maxEndPause = 50 * time.Millisecond
)

// confirmEnd returns an error if a pipe has ended because a signal is stopping the whole pipeline.
// Otherwise the caller would commit partial input.
//
// The writer can die before kvsh has handled its own signal, and even before that signal has been
// sent. So confirmEnd pauses briefly, and lets pending signals take effect, before it checks the
// context.
func (r *interruptibleReader) confirmEnd() error {
	t := r.terminal
	if r.hasEnded || t.Signals == nil || !isPipe(r.r) {
		return nil
	}
	r.hasEnded = true

	pause := min(r.blocked/10, maxEndPause)
	if pause >= minEndPause {
		_ = proc.Pause(t.Running, pause) // its error is returned below
	}
	t.Signals.CatchUp()
	return t.Running.Err()
}
