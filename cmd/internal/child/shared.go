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

	"kvsh/cmd/internal/execpath"
	"kvsh/cmd/internal/terminal"
)

// SharedOutput returns a Stdout and a Stderr for programs that run while the command keeps printing notes and progress.
// With wholeLines, the output of different programs is interleaved only between lines.
//
// Start the status line first, write nothing to Data in the meantime, and call end after the last Wait. Until then, any
// goroutine may print notes.
func SharedOutput(ctx context.Context, t *terminal.Terminal, wholeLines bool) (stdout, stderr io.Writer, end func() error, err error) {
	if err := t.FlushOutput(); err != nil {
		return nil, nil, nil, err
	}

	line, data, notes := t.Progress, t.Data, t.Notes
	var writing sync.Mutex // one for all streams, because they may lead to the same pipe
	inTurn := func(write writerFunc) writerFunc {
		return func(b []byte) (int, error) {
			writing.Lock()
			defer writing.Unlock()
			return write(b)
		}
	}

	var mergers []*merger
	share := func(w io.Writer, isTerminal bool) io.Writer {
		file, isFile := w.(*os.File)
		write := w.Write
		if isTerminal && line.Active() {
			write = func(b []byte) (int, error) { return line.Write(w, b) }
		} else if isFile && !wholeLines {
			return file
		}
		m := &merger{Writer: inTurn(write), file: file, wholeLines: wholeLines}
		mergers = append(mergers, m)
		return m
	}

	t.Notes = inTurn(notes.Write)
	stderr = share(t.Err, t.ErrTerminal)
	switch {
	case t.Redirected:
		t.Data = bufio.NewWriter(io.Discard) // every note flushes Data, whose buffer now belongs to the programs
		stdout = share(writerFunc(func(b []byte) (int, error) {
			n, err := data.Write(b)
			return n, cmp.Or(err, data.Flush())
		}), false)
	case len(mergers) > 0 && isSameFile(t.Out, t.Err):
		stdout = stderr
	default:
		stdout = share(t.Out, t.OutTerminal)
	}

	return stdout, stderr, func() (err error) {
		for _, m := range mergers {
			err = cmp.Or(err, m.close(ctx))
		}
		t.Data, t.Notes = data, notes
		return err
	}, nil
}

type writerFunc func([]byte) (int, error)

func (f writerFunc) Write(b []byte) (int, error) { return f(b) }

func isSameFile(a, b io.Writer) bool {
	stat := func(w io.Writer) os.FileInfo {
		f, _ := w.(*os.File)
		info, _ := f.Stat()
		return info
	}
	return os.SameFile(stat(a), stat(b))
}

// A merger combines the output of several programs, each of which gets a pipe of its own. Wait returns once the output of the
// program has been written, even if a daemon keeps the pipe open.
type merger struct {
	io.Writer           // safe for concurrent use
	file       *os.File // where Writer ends up; nil if that is not a file
	wholeLines bool     // never write part of a line, except at the end of a program's output

	mu        sync.Mutex
	lingering []*relay // of programs that have ended
}

// adopt copies what an ended program has written, and keeps copying for the processes that it has left behind.
func (m *merger) adopt(r *relay) error {
	r.catchUp()
	if r.isOver {
		return r.err
	}
	err := r.err
	r.resume()
	m.mu.Lock()
	defer m.mu.Unlock()
	m.lingering = append(slices.DeleteFunc(m.lingering, (*relay).isPaused), r)
	return err
}

func (r *relay) isPaused() bool {
	select {
	case <-r.paused:
		return true
	default:
		return false
	}
}

// close hands the pipes that daemons keep open over to cat, because a daemon would die of SIGPIPE once kvsh has exited.
// Without a file, it waits for the daemons instead.
func (m *merger) close(ctx context.Context) (err error) {
	for _, r := range m.lingering {
		if m.file == nil {
			err = cmp.Or(err, r.finish(ctx))
			continue
		}
		r.catchUp()
		path, findErr := execpath.Find("cat")
		cat := &exec.Cmd{Path: path, Args: []string{"cat"}, Err: findErr}
		cat.Stdin, cat.Stdout, cat.SysProcAttr = r.pipe, m.file, &syscall.SysProcAttr{Setsid: true}
		if !r.isOver && cat.Start() == nil {
			go cat.Wait()
		}
		r.close()
	}
	return err
}
