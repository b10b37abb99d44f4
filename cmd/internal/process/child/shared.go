package child

import (
	"bufio"
	"cmp"
	"context"
	"io"
	"os"
	"os/exec"
	"slices"
	"sync"
	"syscall"

	"kvsh/cmd/internal/process/proc"
	"kvsh/cmd/internal/process/terminal"
)

// A command such as work runs several programs at once, and meanwhile prints messages and a status
// line of its own. This file keeps all that output from getting mixed up:
//
//	program --pipe--> relay --+
//	program --pipe--> relay --+--> merger --+
//	                                        +--> one lock --> stdout or stderr
//	messages of kvsh (Terminal.Notes) ------+
//
// A relay is a goroutine that copies from the pipe of one program; see streams.go. If nothing needs
// to be coordinated, the programs get the file itself instead of a pipe.

// SharedOutput returns a Stdout and a Stderr for programs that run while the command keeps printing
// messages and progress. With wholeLines, the output of different programs is interleaved only
// between lines.
//
// The caller must start the status line first, and call end after the last Wait. Until then it must
// not write to t.Data, the buffer for results, but any goroutine may write messages to t.Notes.
func SharedOutput(
	ctx context.Context, t *terminal.Terminal, wholeLines bool,
) (stdout, stderr io.Writer, end func() error, err error) {
	if err := t.FlushOutput(); err != nil {
		return nil, nil, nil, err
	}
	shared := &sharedOutput{statusLine: t.Progress, wholeLines: wholeLines}
	originalData, originalNotes := t.Data, t.Notes

	t.Notes = shared.locked(originalNotes)
	stderr = shared.writerFor(t.Err, t.ErrTerminal)
	_, isStderrMerged := stderr.(*merger)

	switch {
	case t.Redirected:
		// The results go to a file or a program, which can be reached only through t.Data. So the
		// programs take over that buffer. Every message of kvsh flushes t.Data, so t gets a dummy
		// buffer meanwhile.
		t.Data = bufio.NewWriter(io.Discard)
		stdout = shared.newMerger(flushingWriter{originalData}, nil)
	case isStderrMerged && isSameFile(t.Out, t.Err):
		// A program then gets one pipe for both streams, which keeps its lines in order.
		stdout = stderr
	default:
		stdout = shared.writerFor(t.Out, t.OutTerminal)
	}

	end = func() error {
		err := shared.close(ctx)
		t.Data, t.Notes = originalData, originalNotes
		return err
	}
	return stdout, stderr, end, nil
}

// A sharedOutput creates the writers for one call of SharedOutput, and closes them at the end.
type sharedOutput struct {
	statusLine *proc.StatusLine
	wholeLines bool
	mergers    []*merger

	// writeLock is held during every write. There is only one for all streams, because they may
	// lead to the same pipe.
	writeLock sync.Mutex
}

// writerFor returns the writer through which the programs reach a stream of kvsh.
func (s *sharedOutput) writerFor(stream io.Writer, isTerminal bool) io.Writer {
	file, isFile := stream.(*os.File)
	switch {
	case isTerminal && s.statusLine.Active():
		return s.newMerger(statusLineWriter{s.statusLine, stream}, file)
	case isFile && !s.wholeLines:
		return file
	}
	return s.newMerger(stream, file)
}

// newMerger returns a merger that writes to w. file is the file behind w, or nil if there is none.
func (s *sharedOutput) newMerger(w io.Writer, file *os.File) *merger {
	m := &merger{Writer: s.locked(w), file: file, wholeLines: s.wholeLines}
	s.mergers = append(s.mergers, m)
	return m
}

func (s *sharedOutput) locked(w io.Writer) io.Writer { return lockedWriter{&s.writeLock, w} }

// close closes all mergers, and returns the first error.
func (s *sharedOutput) close(ctx context.Context) (err error) {
	for _, m := range s.mergers {
		err = cmp.Or(err, m.close(ctx))
	}
	return err
}

// A merger combines the output of several programs. If it is the Stdout or Stderr of a Command, the
// program gets a pipe and a relay of its own. Wait then returns once the output of the program has
// been written, even if a daemon that the program has started keeps the pipe open.
type merger struct {
	// Writer must be safe for concurrent use.
	io.Writer

	// file is the file that Writer leads to, or nil if it leads elsewhere.
	file *os.File

	// wholeLines forbids writing a part of a line, except at the end of a program's output.
	wholeLines bool

	// daemonRelays are the relays whose pipes were still open when their programs ended. mu guards
	// the slice while programs are running.
	mu           sync.Mutex
	daemonRelays []*relay
}

// adopt takes over the relay of a program that has ended. It copies the rest of the program's
// output, and keeps the relay running for any processes that the program has left behind.
func (m *merger) adopt(r *relay) error {
	r.catchUp()

	// Once the relay runs again, its goroutine owns r.err.
	err := r.err
	if r.isOver {
		return err
	}
	r.resume()

	m.mu.Lock()
	defer m.mu.Unlock()
	m.daemonRelays = slices.DeleteFunc(m.daemonRelays, (*relay).hasStopped)
	m.daemonRelays = append(m.daemonRelays, r)
	return err
}

// close ends the relays of daemons. A daemon that wrote to its pipe after kvsh has exited would die
// of SIGPIPE, so a cat process takes over the pipe. That needs a file for cat to write to. Without
// a file, close waits until the daemons have closed their pipes or ctx ends.
func (m *merger) close(ctx context.Context) (err error) {
	for _, r := range m.daemonRelays {
		if m.file == nil {
			err = cmp.Or(err, r.finish(ctx))
		} else {
			handOverToCat(r, m.file)
		}
	}
	return err
}

// handOverToCat closes a relay. If its pipe is still open, a cat process in a session of its own
// goes on copying from the pipe to file.
func handOverToCat(r *relay, file *os.File) {
	r.catchUp()

	// command -p finds cat even if PATH is not set.
	cat := exec.Command("/bin/sh", "-c", "command -p cat")
	cat.Stdin, cat.Stdout = r.pipe, file
	cat.SysProcAttr = &syscall.SysProcAttr{Setsid: true}
	if !r.isOver && cat.Start() == nil {
		go cat.Wait()
	}
	r.close()
}

// A lockedWriter holds a lock during each write.
type lockedWriter struct {
	lock *sync.Mutex
	out  io.Writer
}

func (w lockedWriter) Write(b []byte) (int, error) {
	w.lock.Lock()
	defer w.lock.Unlock()
	return w.out.Write(b)
}

// A statusLineWriter erases the status line before it writes to the terminal that shows the line.
type statusLineWriter struct {
	line     *proc.StatusLine
	terminal io.Writer
}

func (w statusLineWriter) Write(b []byte) (int, error) { return w.line.Write(w.terminal, b) }

// A flushingWriter flushes a buffer after each write.
type flushingWriter struct{ buffer *bufio.Writer }

func (w flushingWriter) Write(b []byte) (int, error) {
	n, err := w.buffer.Write(b)
	return n, cmp.Or(err, w.buffer.Flush())
}

// isSameFile reports whether two writers are both files, and lead to the same file or terminal.
func isSameFile(a, b io.Writer) bool { return os.SameFile(fileInfoOf(a), fileInfoOf(b)) }

// fileInfoOf returns nil unless w is an open file. os.SameFile is false for nil.
func fileInfoOf(w io.Writer) os.FileInfo {
	file, isFile := w.(*os.File)
	if !isFile {
		return nil
	}
	info, _ := file.Stat()
	return info
}
