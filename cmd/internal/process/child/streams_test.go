package child

import (
	"os"
	"testing"
)

// A busyDaemon is the destination of a relay. Whenever it receives output, it writes more to the
// relay's pipe, so that the pipe is never empty.
type busyDaemon struct {
	pipe           *os.File
	sent, received int
}

func (d *busyDaemon) send() error {
	n, err := d.pipe.Write(make([]byte, 4096))
	d.sent += n
	return err
}

func (d *busyDaemon) Write(b []byte) (int, error) {
	d.received += len(b)
	if d.sent > 2*maxPipeSize {
		return len(b), nil
	}
	return len(b), d.send()
}

// catchUp gives up on a pipe that is never empty, and leaves the rest of the output in it.
func TestCatchUpLosesNothing(t *testing.T) {
	output, end := pipe(t)
	daemon := &busyDaemon{pipe: end}
	if err := daemon.send(); err != nil {
		t.Fatal(err)
	}
	r := &relay{pipe: output, w: daemon, paused: make(chan struct{})}
	close(r.paused)

	r.catchUp()
	if daemon.received == daemon.sent {
		t.Fatalf("catchUp copied all %d bytes, want it to give up earlier", daemon.sent)
	}
	r.catchUp()
	if r.err != nil || daemon.received != daemon.sent {
		t.Errorf("the relay copied %d bytes, %v, want %d", daemon.received, r.err, daemon.sent)
	}
}
