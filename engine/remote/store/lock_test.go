package store

import (
	"context"
	"errors"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"kvsh/engine"
)

// A lockServer is a Backend that has only locks. While down is true, calls take some time and fail.
type lockServer struct {
	Backend
	mu     sync.Mutex // guards everything below
	holder map[string]string
	until  map[string]time.Time
	down   bool
	fails  time.Duration // how long a call takes while the server is down

	refusals []error // the results of the next calls; nil lets a call proceed
}

func (s *lockServer) Lock(ctx context.Context, name, holder string, d time.Duration) (string, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if len(s.refusals) > 0 {
		refusal := s.refusals[0]
		s.refusals = s.refusals[1:]
		if refusal != nil {
			return "", refusal
		}
	} else if s.down {
		select {
		case <-time.After(s.fails):
		case <-ctx.Done():
		}
		return "", engine.ErrUnavailable
	}
	if other := s.holder[name]; other != holder && time.Now().Before(s.until[name]) {
		return other, nil
	}
	s.holder[name], s.until[name] = holder, time.Now().Add(d)
	return "", nil
}

// testLocks runs f in a bubble whose clock goes on when everybody waits.
func testLocks(t *testing.T, f func(t *testing.T, server *lockServer, lock func(wait time.Duration) (context.Context, func(), error))) {
	synctest.Test(t, func(t *testing.T) {
		server := &lockServer{holder: make(map[string]string), until: make(map[string]time.Time)}
		f(t, server, func(wait time.Duration) (context.Context, func(), error) {
			return New(server, Options{Author: "ada"}).Lock(t.Context(), "name", wait)
		})
	})
}

func TestLockOnServer(t *testing.T) {
	testLocks(t, func(t *testing.T, _ *lockServer, lock func(time.Duration) (context.Context, func(), error)) {
		held, release, err := lock(0)
		if err != nil {
			t.Fatal(err)
		}
		if _, _, err := lock(time.Hour); !errors.Is(err, engine.ErrBusy) || err.Error() != "locked by another process: ada" {
			t.Errorf("Lock() of a lock that is held = %v, want a BusyError", err)
		}
		if held.Err() != nil {
			t.Errorf("the lock ended after an hour: %v", context.Cause(held))
		}
		go func() {
			time.Sleep(time.Minute)
			release()
		}()
		begin := time.Now()
		_, release2, err := lock(time.Hour)
		if took := time.Since(begin); err != nil || took > time.Minute+time.Second {
			t.Errorf("Lock() = %v after %v, want it when it is free", err, took)
		}
		release2()
	})
}

// Who cannot renew a lock is told before somebody else gets it.
func TestLostLock(t *testing.T) {
	for _, fails := range []time.Duration{0, 13 * time.Second, time.Hour} {
		testLostLock(t, fails)
	}
}

func testLostLock(t *testing.T, fails time.Duration) {
	testLocks(t, func(t *testing.T, server *lockServer, lock func(time.Duration) (context.Context, func(), error)) {
		server.fails = fails
		held, release, err := lock(0)
		if err != nil {
			t.Fatal(err)
		}
		time.Sleep(time.Minute)
		server.mu.Lock()
		server.down = true
		server.mu.Unlock()
		time.Sleep(10 * time.Second)
		if held.Err() != nil {
			t.Error("the lock is lost after ten seconds without the server")
		}
		<-held.Done()
		if free := server.until["name"]; !time.Now().Before(free) {
			t.Errorf("the holder is told %v after the lock is free", time.Since(free))
		}
		if context.Cause(held) != errLockLost {
			t.Errorf("the lock ends with %v", context.Cause(held))
		}
		begin := time.Now()
		release()
		if took := time.Since(begin); took > 5*time.Second {
			t.Errorf("without the server, release() takes %v", took)
		}
	})
}

// A lock is renewed every five seconds, and the fourth try in a row has no time left.
func TestLostLockNamesTheLastRefusal(t *testing.T) {
	diskFull, readOnly := &Error{"disk full", engine.ErrUnavailable}, &Error{"read-only", engine.ErrUnavailable}
	timeout := Explain("the server", context.DeadlineExceeded)
	for _, c := range []struct {
		refusals []error
		want     error
	}{
		{[]error{readOnly, diskFull}, diskFull},
		{[]error{diskFull, diskFull, diskFull, timeout}, diskFull},
		{[]error{diskFull, nil}, errLockLost},
	} {
		testLocks(t, func(t *testing.T, server *lockServer, lock func(time.Duration) (context.Context, func(), error)) {
			held, release, err := lock(0)
			if err != nil {
				t.Fatal(err)
			}
			defer release()
			server.mu.Lock()
			server.refusals, server.down = c.refusals, true
			server.mu.Unlock()
			<-held.Done()
			if got := context.Cause(held); !errors.Is(got, c.want) {
				t.Errorf("after %v, the lock ends with %q, want %q", c.refusals, got, c.want)
			}
		})
	}
}
