package child

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"io"
	"os"
	"sync"
	"syscall"
	"time"
)

const (
	// maxLine limits the memory for an unfinished line. A longer line is written in pieces.
	maxLine = 64 << 20

	// maxPipeSize is the most that a pipe holds, unless root has raised the limit.
	maxPipeSize = 1 << 20
)

// A relay copies what a program writes to a pipe.
type relay struct {
	pipe       *os.File
	w          io.Writer
	wholeLines bool

	paused  chan struct{} // closed when the copying goroutine has returned; the fields below belong to that goroutine until then
	partial []byte        // the start of a line
	isOver  bool          // the pipe is closed
	err     error
}

// newRelay returns a running relay to w, and the end of its pipe for the program.
func newRelay(w io.Writer, wholeLines bool) (*relay, *os.File, error) {
	pipe, end, err := os.Pipe()
	if err != nil {
		return nil, nil, err
	}
	r := &relay{pipe: pipe, w: w, wholeLines: wholeLines}
	r.resume()
	return r, end, nil
}

var buffers = sync.Pool{New: func() any { return new([32 << 10]byte) }}

func (r *relay) resume() {
	r.paused = make(chan struct{})
	go func() {
		defer close(r.paused)
		r.copyFrom(r.pipe.Read)
	}()
}

// hasStopped reports whether the copying goroutine has returned.
func (r *relay) hasStopped() bool {
	select {
	case <-r.paused:
		return true
	default:
		return false
	}
}

// copyFrom copies until the relay is over or read returns os.ErrDeadlineExceeded.
func (r *relay) copyFrom(read func([]byte) (int, error)) {
	buffer := buffers.Get().(*[32 << 10]byte)
	defer buffers.Put(buffer)
	for !r.isOver {
		n, err := read(buffer[:])
		if errors.Is(err, os.ErrDeadlineExceeded) {
			return
		}
		r.write(buffer[:n])
		if err != nil || r.err != nil {
			r.close() // if w has failed, the program gets EPIPE
		}
	}
}

func (r *relay) write(b []byte) {
	end := len(b)
	if r.wholeLines && len(r.partial) < maxLine {
		end = bytes.LastIndexByte(b, '\n') + 1
	}
	if end > 0 {
		r.partial = append(r.partial, b[:end]...)
		r.flush()
	}
	r.partial = append(r.partial, b[end:]...)
}

func (r *relay) flush() {
	if len(r.partial) > 0 && r.err == nil {
		_, r.err = r.w.Write(r.partial)
	}
	r.partial = r.partial[:0]
}

func (r *relay) close() {
	r.flush()
	r.pipe.Close()
	r.isOver = true
}

// catchUp copies what the pipe holds now, and pauses the relay. It does not wait for processes that keep the pipe open.
func (r *relay) catchUp() {
	_ = r.pipe.SetReadDeadline(time.Now())
	<-r.paused
	_ = r.pipe.SetReadDeadline(time.Time{})
	raw, _ := r.pipe.SyscallConn()
	total := 0
	r.copyFrom(func(b []byte) (n int, err error) {
		_ = raw.Control(func(fd uintptr) { n, err = syscall.Read(int(fd), b) }) // the pipe is non-blocking
		switch {
		case err != nil || total > maxPipeSize: // it is empty, or a daemon keeps filling it
			return 0, os.ErrDeadlineExceeded
		case n == 0:
			return 0, io.EOF
		}
		total += n
		return n, nil
	})
	r.flush()
}

// finish waits until no process has the pipe open, or until ctx is done.
func (r *relay) finish(ctx context.Context) error {
	select {
	case <-r.paused:
	case <-ctx.Done():
		r.catchUp()
		r.close()
	}
	return r.err
}

// streams are the stdin, stdout and stderr of a program, with a pipe in place of each that is not a file.
type streams struct {
	files     [standardFiles]*os.File
	ends      []*os.File                    // opened for the program; kvsh closes them once it has started
	finishers []func(context.Context) error // to call when the run is over
}

func (s *streams) open(c *Command) (err error) {
	s.files[0], err = s.input(c.Stdin)
	if err != nil {
		return err
	}
	s.files[1], err = s.output(c.Stdout)
	if err != nil {
		return err
	}
	if c.Stderr == c.Stdout {
		s.files[2] = s.files[1] // one pipe keeps the order of the lines
		return nil
	}
	s.files[2], err = s.output(c.Stderr)
	return err
}

func (s *streams) input(r io.Reader) (*os.File, error) {
	if f, ok := r.(*os.File); ok {
		return f, nil
	}
	if r == nil {
		null, err := os.Open(os.DevNull)
		s.ends = append(s.ends, null)
		return null, err
	}
	end, pipe, err := os.Pipe()
	if err != nil {
		return nil, err
	}
	var copying sync.WaitGroup
	copying.Go(func() {
		_, _ = io.Copy(pipe, r) // the program need not read it
		pipe.Close()
	})
	s.ends = append(s.ends, end)
	s.finishers = append(s.finishers, func(context.Context) error {
		pipe.Close()
		copying.Wait()
		return nil
	})
	return end, nil
}

func (s *streams) output(w io.Writer) (*os.File, error) {
	if f, ok := w.(*os.File); ok {
		return f, nil
	}
	m, isMerged := w.(*merger)
	r, end, err := newRelay(w, isMerged && m.wholeLines)
	if err != nil {
		return nil, err
	}
	finish := r.finish
	if isMerged {
		finish = func(context.Context) error { return m.adopt(r) }
	}
	s.ends, s.finishers = append(s.ends, end), append(s.finishers, finish)
	return end, nil
}

func (s *streams) closeEnds() {
	for _, f := range s.ends {
		f.Close()
	}
}

// finish returns the first error in writing the program's output.
func (s *streams) finish(ctx context.Context) (err error) {
	for _, finish := range s.finishers {
		err = cmp.Or(err, finish(ctx))
	}
	return err
}
