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

// The standard streams of a program must be files, but a Command may name other readers and
// writers. For such a stream, the program gets one end of a pipe, and a goroutine of kvsh copies
// between the other end and the stream. For output, that goroutine belongs to a relay.
//
// A process that outlives the program can keep an output pipe open indefinitely. So there are two
// ways to collect the last output: finish waits for the end of the pipe, and catchUp copies only
// the bytes that are in the pipe already.

const (
	// maxLine limits the memory for an unfinished line. A longer line is written in pieces.
	maxLine = 64 << 20

	// maxPipeSize is the most that a pipe holds, unless root has raised the limit.
	maxPipeSize = 1 << 20
)

// A relay copies the output of a program from a pipe to w. With wholeLines, it holds back an
// unfinished line, so that the lines of programs that share w are not mixed up.
type relay struct {
	pipe       *os.File
	w          io.Writer
	wholeLines bool

	// paused is closed when the copying goroutine has returned. Until then, the other fields of
	// this group belong to that goroutine.
	paused  chan struct{}
	partial []byte // the unfinished line that is held back
	isOver  bool   // the pipe is closed
	err     error  // the first error from w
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

// resume starts the copying goroutine, which must not be running.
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

// copyFrom copies from read to r.w. At the end of the input or after an error, it closes the relay.
// But if read returns os.ErrDeadlineExceeded, it returns and leaves the relay open.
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
			// If r.w has failed, closing the pipe passes the failure on to the program as EPIPE.
			r.close()
		}
	}
}

// write passes b on to r.w. With wholeLines, it keeps the bytes after the last newline in
// r.partial.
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

// catchUp copies the bytes that the pipe holds now, including an unfinished line, and leaves the
// relay paused. It does not wait for processes that keep the pipe open.
func (r *relay) catchUp() {
	// An expired deadline interrupts the read of the copying goroutine, which then returns.
	_ = r.pipe.SetReadDeadline(time.Now())
	<-r.paused
	_ = r.pipe.SetReadDeadline(time.Time{})

	// The pipe is non-blocking, so a raw read fails if it is empty, where r.pipe.Read would wait.
	raw, _ := r.pipe.SyscallConn()
	total := 0
	r.copyFrom(func(b []byte) (n int, err error) {
		if total > maxPipeSize {
			// A daemon keeps filling the pipe. Leave the rest of its output there.
			return 0, os.ErrDeadlineExceeded
		}

		_ = raw.Control(func(fd uintptr) { n, err = syscall.Read(int(fd), b) })
		switch {
		case err != nil: // the pipe is empty
			return 0, os.ErrDeadlineExceeded
		case n == 0:
			return 0, io.EOF
		}
		total += n
		return n, nil
	})
	r.flush()
}

// finish waits until no process has the pipe open, or until ctx is done. It returns the first error
// from r.w.
func (r *relay) finish(ctx context.Context) error {
	select {
	case <-r.paused:
	case <-ctx.Done():
		r.catchUp()
		r.close()
	}
	return r.err
}

// streams holds the stdin, stdout and stderr of a program. Call open, then closeEnds once the
// program has started or failed to, and finally finish.
type streams struct {
	files     [standardFiles]*os.File
	ends      []*os.File                    // the program's ends of pipes, and /dev/null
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
		// A single pipe for both streams keeps their lines in order.
		s.files[2] = s.files[1]
		return nil
	}
	s.files[2], err = s.output(c.Stderr)
	return err
}

// input returns a file from which the program can read r. A nil r stands for /dev/null.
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
		// Errors are ignored, because the program need not read its input.
		_, _ = io.Copy(pipe, r)
		pipe.Close()
	})
	s.ends = append(s.ends, end)
	s.finishers = append(s.finishers, func(context.Context) error {
		// Closing the pipe ends a write that is blocked because nobody reads.
		pipe.Close()
		copying.Wait()
		return nil
	})
	return end, nil
}

// output returns a file through which the program can write to w.
func (s *streams) output(w io.Writer) (*os.File, error) {
	if f, ok := w.(*os.File); ok {
		return f, nil
	}

	m, isMerged := w.(*merger)
	r, end, err := newRelay(w, isMerged && m.wholeLines)
	if err != nil {
		return nil, err
	}

	// A merger (see SharedOutput) outlasts the run, so it takes the relay over instead of waiting
	// for the end of the pipe.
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
