package server

import (
	"net"
	"time"
)

const (
	// chunkSize is the unit in which a backlog takes and frees memory, in bytes.
	chunkSize = 16 << 10

	// roomInterval is how often a backlog that cannot grow checks whether memory has been freed.
	roomInterval = 50 * time.Millisecond
)

// A backlog is a queue of one client's input that was read while its commands could not run: while
// replies were stalled (see writeAnswers), or a waiting write checked for a hangup (see readAhead).
// It consists of chunks, because a single buffer would leave a copy behind each time that it grew,
// and could free nothing until its last command had run. It is not safe for concurrent use.
type backlog struct {
	chunks net.Buffers // Only the last one has spare capacity.
}

// fill calls read once, and appends the bytes that it returns.
func (b *backlog) fill(read func([]byte) (int, error)) (n int, err error) {
	last := len(b.chunks) - 1
	if last < 0 || len(b.chunks[last]) == cap(b.chunks[last]) {
		b.chunks = append(b.chunks, make([]byte, 0, chunkSize))
		last++
	}
	chunk := b.chunks[last]
	n, err = read(chunk[len(chunk):cap(chunk)])
	n = max(n, 0) // A system call returns -1 with its error.
	b.chunks[last] = chunk[:len(chunk)+n]
	return n, err
}

// take moves the oldest bytes to p, and returns how many. It returns 0 if the backlog is empty.
func (b *backlog) take(p []byte) int {
	n, _ := b.chunks.Read(p) // The only error is io.EOF.
	return n
}

func (b *backlog) isEmpty() bool { return len(b.chunks) == 0 || len(b.chunks[0]) == 0 }

// memory returns how many bytes the chunks take.
func (b *backlog) memory() int { return len(b.chunks) * chunkSize }

// readInBackground appends the client's input to its backlog until stop is called, as net/http
// reads during a request. Until then, the caller may only write to the connection.
func (c *conn) readInBackground() (stop func()) {
	stopping, done := make(chan struct{}), make(chan struct{})
	go func() {
		defer close(done)
		for c.awaitRoom(stopping) {
			_, err := c.backlog.fill(c.net.Read)
			c.count() // Charge the larger backlog to the memory budget.
			if err != nil {
				return // If the input has ended, receive finds that out after the backlog.
			}
		}
	}()
	return func() {
		close(stopping)
		// A deadline in the past interrupts the pending read. Clear it once the goroutine has
		// ended.
		c.readBefore(longAgo)
		<-done
		c.readBefore(time.Time{})
	}
}

// awaitRoom waits until the memory of all clients is below backlogLimit, so that a backlog may
// grow. It returns false if stopping is closed while it waits.
func (s *Server) awaitRoom(stopping <-chan struct{}) bool {
	for s.memoryInUse() >= backlogLimit() {
		select {
		case <-stopping:
			return false
		case <-time.After(roomInterval):
		}
	}
	return true
}
