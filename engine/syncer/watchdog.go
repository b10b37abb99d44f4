package syncer

import (
	"io"
	"sync/atomic"
	"time"
)

// Limits for a silent connection.
const (
	heartbeatEvery = 10 * time.Second // Serve sends an empty frame this often, even while it works on a call

	// silenceLimit is how long the client waits for any byte during a call. It is more than twice
	// maxWait, after which the other side answers a pending opWait.
	silenceLimit = 45 * time.Second
)

// A watchdog wraps the connection to another process, and closes it if no byte moves for too long.
// That unblocks a Read or Write which would otherwise hang on a dead connection.
//
// The watchdog is armed only between start and stop, which the client calls around each call of the
// sync protocol. Every completed read and every written chunk restarts the timer. After an I/O
// error, silence tells whether the watchdog was the cause.
type watchdog struct {
	conn    io.ReadWriter
	timer   *time.Timer
	limit   atomic.Int64 // a time.Duration; 0 between calls
	expired atomic.Int64 // the limit that was exceeded, or 0
}

// newWatchdog returns a watchdog that is not armed. When a limit is exceeded, it calls hangUp,
// which must close conn, on another goroutine.
func newWatchdog(conn io.ReadWriter, hangUp func() error) *watchdog {
	w := &watchdog{conn: conn}
	// The hour is a placeholder: the timer is stopped at once, and start sets the real limit.
	w.timer = time.AfterFunc(time.Hour, func() {
		limit := w.limit.Load()
		if limit != 0 {
			w.expired.Store(limit)
			hangUp()
		}
	})
	w.timer.Stop()
	return w
}

func (w *watchdog) start(limit time.Duration) {
	w.limit.Store(int64(limit))
	w.timer.Reset(limit)
}

func (w *watchdog) stop() {
	w.limit.Store(0)
	w.timer.Stop()
}

// silence returns how long the connection was silent before the watchdog closed it, or 0.
func (w *watchdog) silence() time.Duration { return time.Duration(w.expired.Load()) }

func (w *watchdog) restart() {
	limit := w.limit.Load()
	if limit != 0 {
		w.timer.Reset(time.Duration(limit))
	}
}

func (w *watchdog) Read(b []byte) (int, error) {
	defer w.restart()
	return w.conn.Read(b)
}

// writeChunk is how many bytes Write sends between two restarts of the timer. It is small enough
// that a slow connection is not taken for a dead one.
const writeChunk = 64 << 10

func (w *watchdog) Write(b []byte) (written int, err error) {
	for written < len(b) && err == nil {
		var n int
		n, err = w.conn.Write(b[written:min(written+writeChunk, len(b))])
		written += n
		w.restart()
	}
	return written, err
}
