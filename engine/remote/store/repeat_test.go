package store

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"kvsh/engine"
)

// shippedPatience is Patience before package storetest raises it for the tests that use real servers.
var shippedPatience = Patience

// Servers that are gone are reported within two seconds, plus a second for each further silent host. Those that choose a new
// master get the time Wait. If a command was sent and there is no answer, the error says so.
func TestRepeat(t *testing.T) {
	defer func(d time.Duration) { Patience = d }(Patience)
	Patience = shippedPatience
	const wait = 10 * time.Second
	away, soon, refused := &Error{"away", ErrAway}, &Error{"soon", ErrSoon}, &Error{"refused", engine.ErrReadOnly}
	for _, c := range []struct {
		name        string
		errs        []error // of the tries; the last one is that of all later tries
		sent        bool    // with the first try
		want        error
		least, most time.Duration
	}{
		{"all are silent", []error{away}, false, away, 2 * Patience, 4 * time.Second},
		{"all refuse to connect", []error{ErrAway}, false, ErrAway, 0, quickConnectTime},
		{"two refuse to connect, and one is silent", []error{ErrAway, ErrAway, away}, false, away, Patience, 2 * time.Second},
		{"one is gone", []error{away, nil}, false, nil, quickConnectTime, quickConnectTime},
		{"a refusal", []error{refused}, false, refused, 0, 0},
		{"a master is chosen", []error{away, soon, soon, away, soon, nil}, false, nil, 0, wait},
		{"no master is chosen", []error{away, soon}, false, soon, wait, wait + time.Second},
		{"all go away", []error{soon, away}, true, soon, Patience, 2 * Patience},
		{"another one has it", []error{ErrMoved, nil}, false, nil, 0, 0},
		{"a lost answer", []error{away, nil}, true, nil, quickConnectTime, quickConnectTime},
		{"a lost answer, and a refusal", []error{away, refused}, true, refused, Patience, 2 * time.Second},
	} {
		synctest.Test(t, func(t *testing.T) {
			begin, tries, notices := time.Now(), 0, 0
			connection := Connection{Wait: wait, Notice: func(engine.Notice) { notices++ }}
			err := connection.Repeat(t.Context(), 3, func(limit time.Duration) (sent bool, err error) {
				err = c.errs[min(tries, len(c.errs)-1)]
				if tries++; err == away {
					time.Sleep(limit)
				}
				return c.sent && tries == 1, err
			})
			took := time.Since(begin)
			if !errors.Is(err, c.want) || errors.As(err, new(LostError)) != (c.sent && err != nil) || took < c.least || took > c.most {
				t.Errorf("%s: Repeat() = %#v after %v, want %v after %v", c.name, err, took, c.want, c.least)
			}
			if told := c.want != away && took > 2*Patience; told != (notices == 1) {
				t.Errorf("%s: %d notices in %v", c.name, notices, took)
			}
		})
	}
}

// A distant client reaches the only host that answers, wherever the URL lists it.
func TestRepeatReachesDistantHost(t *testing.T) {
	defer func(d time.Duration) { Patience = d }(Patience)
	Patience = shippedPatience
	const connectTime = 750 * time.Millisecond
	for hosts := 1; hosts <= 9; hosts++ {
		for alive := range hosts {
			for _, failTime := range []time.Duration{0, time.Hour} { // The other hosts refuse, or are silent.
				synctest.Test(t, func(t *testing.T) {
					host := -1
					err := new(Connection).Repeat(t.Context(), hosts, func(limit time.Duration) (bool, error) {
						host = (host + 1) % hosts
						switch {
						case host != alive:
							time.Sleep(min(limit, failTime))
						case limit < connectTime:
							time.Sleep(limit)
						default:
							return true, nil
						}
						return false, ErrAway
					})
					if err != nil {
						t.Errorf("Repeat() = %v with host %d of %d alive, and others that fail in %v", err, alive, hosts, failTime)
					}
				})
			}
		}
	}
}

// A long failover is waited for with few tries. A signal ends that wait even for a commit, which it does not interrupt otherwise.
func TestRepeatBacksOff(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		caller, cancel := context.WithTimeout(t.Context(), 30*time.Second)
		defer cancel()
		ctx := context.WithValue(t.Context(), deliveryKey{}, &delivery{caller: caller})
		begin, tries := time.Now(), 0
		err := (&Connection{Wait: time.Hour}).Repeat(ctx, 3, func(time.Duration) (bool, error) {
			tries++
			return false, ErrSoon
		})
		if took := time.Since(begin); !errors.Is(err, ErrSoon) || took < 30*time.Second || took > 32*time.Second || tries > 50 {
			t.Errorf("Repeat() = %v after %v and %d tries, want at most 50 tries in 30 s", err, took, tries)
		}
	})
}

// Calls that wait for the same failover share their tries and their notice, and all end soon after it.
func TestRepeatSharesAnOutage(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var tries, notices atomic.Int64
		c := &Connection{Wait: time.Hour, Notice: func(engine.Notice) { notices.Add(1) }}
		over := time.Now().Add(30 * time.Second)
		var calls sync.WaitGroup
		for range 20 {
			calls.Go(func() {
				err := c.Repeat(t.Context(), 1, func(time.Duration) (bool, error) {
					if time.Now().After(over) {
						return false, nil
					}
					tries.Add(1)
					return false, ErrSoon
				})
				if err != nil || time.Since(over) > 2*slowPause {
					t.Errorf("Repeat() = %v, %v after the outage", err, time.Since(over))
				}
			})
			time.Sleep(237 * time.Millisecond)
		}
		calls.Wait()
		if tries.Load() >= 100 || notices.Load() != 1 {
			t.Errorf("%d tries and %d notices, want fewer than 100 and one", tries.Load(), notices.Load())
		}
	})
}

// A conflictServer is an empty database in which every transaction conflicts.
type conflictServer struct{ Backend }

func (conflictServer) Head(ctx context.Context) (Head, error) { return Head{}, ctx.Err() }

func TestUpdatePausesAfterConflicts(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		tries, notices := 0, 0
		err := New(conflictServer{}, Options{Notice: func(engine.Notice) { notices++ }}).Update(ctx, func(engine.Tx) error {
			if tries++; tries > 3000 {
				return errors.New("too many tries")
			}
			return engine.ErrConflict
		})
		if !errors.Is(err, context.DeadlineExceeded) || notices != 1 {
			t.Errorf("Update() = %v after %d notices, want the deadline and one notice", err, notices)
		}
	})
}
