package repl

import (
	"errors"
	"io"
	"sync"
	"sync/atomic"
	"time"
	"unicode/utf8"

	"golang.org/x/sys/unix"
)

// escapeTimeout is how long a single Escape waits for the rest of a sequence. Terminals send a sequence in one piece,
// but a slow connection may split it.
const escapeTimeout = 50 * time.Millisecond

// An input is the Stdin of the library. It reads a terminal and returns keys, each as a rune in UTF-8. If it would have
// to wait, it returns keyIdle.
//
// What follows some keys may be meant for another program. After such a key, input reads nothing until proceed is
// called. So it reads one byte at a time, except within a paste.
type input struct {
	fd    int
	alarm [2]int      // a pipe: a byte in it interrupts the wait
	vi    atomic.Bool // the line is edited with the keys of vi

	// Used by Read alone.
	decoder decoder
	keys    []rune // decoded, and not yet yielded
	encoded []byte // what is yielded but was not yet read
	idle    bool   // keyIdle was the last to be yielded
	buffer  []byte // that the terminal is read into

	mu      sync.Mutex // guards all below
	changed sync.Cond
	held    bool // nothing is read until proceed
	closed  bool
}

// newInput returns an input for the terminal fd, which the caller closes. It reads nothing before the first call of
// proceed.
func newInput(fd int) (*input, error) {
	in := &input{fd: fd, held: true, buffer: make([]byte, 4096)}
	in.changed.L = &in.mu
	if err := unix.Pipe(in.alarm[:]); err != nil {
		return nil, err
	}
	for _, end := range in.alarm {
		unix.CloseOnExec(end)
		if err := unix.SetNonblock(end, true); err != nil {
			return nil, err
		}
	}
	return in, nil
}

// proceed lets Read go on after a key that has stopped it.
func (in *input) proceed() {
	in.mu.Lock()
	defer in.mu.Unlock()
	in.held = false
	in.changed.Broadcast()
}

// notify makes Read return keyWake soon. It does not wait.
func (in *input) notify() {
	in.mu.Lock()
	defer in.mu.Unlock()
	if !in.closed {
		// A full pipe has the byte that is needed.
		_, _ = unix.Write(in.alarm[1], []byte{0})
	}
}

// Close makes Read return io.EOF. It leaves the terminal open.
func (in *input) Close() error {
	in.notify()
	in.mu.Lock()
	defer in.mu.Unlock()
	in.closed = true
	in.changed.Broadcast()
	return nil
}

// release closes what the input has opened. Call it when no goroutine is in Read.
func (in *input) release() error {
	return errors.Join(unix.Close(in.alarm[0]), unix.Close(in.alarm[1]))
}

// Read returns the UTF-8 of keys, and io.EOF when the terminal is closed.
func (in *input) Read(p []byte) (int, error) {
	if len(in.encoded) == 0 {
		if !in.wait() {
			return 0, io.EOF
		}
		for len(in.keys) == 0 {
			if err := in.fill(); err != nil {
				return 0, err
			}
		}
		in.encode()
	}
	n := copy(p, in.encoded)
	in.encoded = in.encoded[n:]
	return n, nil
}

// wait waits until Read may go on. It returns false if the input is closed.
func (in *input) wait() bool {
	in.mu.Lock()
	defer in.mu.Unlock()
	for in.held && !in.closed {
		in.changed.Wait()
	}
	return !in.closed
}

// stopsAfter reports whether nothing is read after a key until proceed is called. In vi, v may start another editor.
func (in *input) stopsAfter(key rune) bool { return endsReading(key) || key == 'v' && in.vi.Load() }

// encode encodes the decoded keys, up to one after which reading must stop.
func (in *input) encode() {
	in.encoded = in.encoded[:0]
	for i, key := range in.keys {
		in.encoded = utf8.AppendRune(in.encoded, key)
		if in.stopsAfter(key) {
			in.mu.Lock()
			in.held = true
			in.mu.Unlock()
			in.keys = in.keys[i+1:]
			return
		}
	}
	in.keys = in.keys[:0]
}

// fill waits for the terminal and decodes what it sends.
func (in *input) fill() error {
	timeout := -1 // for ever
	switch {
	case !in.idle:
		timeout = 0
	case in.decoder.waits():
		timeout = int(escapeTimeout / time.Millisecond)
	}
	fds := []unix.PollFd{{Fd: int32(in.fd), Events: unix.POLLIN}, {Fd: int32(in.alarm[0]), Events: unix.POLLIN}}
	n, err := unix.Poll(fds, timeout)
	switch {
	case err == unix.EINTR:
		return nil
	case err != nil:
		return err
	case n == 0 && !in.idle:
		in.idle = true
		in.keys = append(in.keys, keyIdle)
		return nil
	case n == 0:
		in.idle = false
		in.keys = in.decoder.flush(in.keys)
		return nil
	}
	if fds[1].Revents != 0 {
		return in.wakened()
	}
	in.idle = false
	buffer := in.buffer[:1]
	if in.decoder.pasting {
		buffer = in.buffer
	}
	n, err = unix.Read(in.fd, buffer)
	switch {
	case err == unix.EINTR || err == unix.EAGAIN:
		return nil
	case err != nil || n <= 0:
		return io.EOF // a terminal that is gone
	}
	in.decoder.noAlt = in.vi.Load()
	in.keys = in.decoder.feed(in.keys, buffer[:n])
	return nil
}

// wakened reads the byte that notify has written.
func (in *input) wakened() error {
	var b [64]byte
	for n, err := len(b), error(nil); n == len(b) || err == unix.EINTR; {
		n, err = unix.Read(in.alarm[0], b[:])
	}
	in.mu.Lock()
	defer in.mu.Unlock()
	if in.closed {
		return io.EOF
	}
	in.idle = false
	in.keys = append(in.keys, keyWake)
	return nil
}
