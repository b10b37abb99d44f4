package store

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"strings"
	"sync"
	"time"

	"kvsh/engine"
)

// A lock on a server is a lease, so that the lock of a dead process becomes free by itself. While
// the holder lives, a goroutine renews the lease every five seconds (keepLock). If the renewals
// fail, the holder gives up before the lease runs out, so that its work can stop before another
// process takes the lock:
//
//	after the last successful request
//	20 to 25 s   the holder gives up, and the context of the lock ends (giveUpTime, plus a pause)
//	30 s         the lease can run out on the server (lockTime)
//
// The client measures from just before it sent that request, because the lease may have begun at
// any moment after that.

const (
	lockTime    = 30 * time.Second       // the length of a lease
	giveUpTime  = lockTime * 2 / 3       // leaves the holder's program time to end
	releaseTime = 2 * time.Second        // how long to wait for the server when freeing a lock
	lockPause   = 100 * time.Millisecond // the pause between two tries to take a lock
)

// errLockLost is the context.Cause of a lock's context if another holder has the lock, or if the
// lease could not be renewed and there is no more specific error.
var errLockLost = errors.New("the lock was lost, because the server could not be reached or has lost its data")

// Lock takes a lock that excludes programs on any machine. If another holder still has it after
// wait, the error is an *engine.BusyError. The context held ends if the lock is lost, or with ctx.
// The lock is free after release, or about half a minute after this process has died.
func (s *Store) Lock(ctx context.Context, name string, wait time.Duration) (held context.Context, release func(), err error) {
	if err := s.CheckCreate(ctx); err != nil {
		return nil, nil, err
	}

	holder := s.newHolder()
	var renewed time.Time // when the latest request was sent
	for begin := time.Now(); ; {
		renewed = time.Now()
		other, err := s.callLock(ctx, name, holder, lockTime)
		if errors.As(err, new(LostError)) {
			// The answer was lost, but the server may have granted the lock.
			s.unlock(ctx, holder, name)
		}
		if err != nil {
			return nil, nil, err
		}

		if other == "" && !isFreshLease(renewed) {
			// The lock was granted, but the answer took so long that the lease needs renewing.
			continue
		}
		if other == "" {
			break
		}

		if time.Since(begin) >= wait {
			return nil, nil, busyError(other)
		}
		if Pause(ctx, min(lockPause, wait)); ctx.Err() != nil {
			return nil, nil, ctx.Err()
		}
	}

	held, release = s.keepLock(ctx, name, holder, renewed)
	return held, release, nil
}

// newHolder returns a unique name for the holder of a lock: a random text, a space, and the author.
// busyError and LockHolder show only the author.
func (s *Store) newHolder() string { return rand.Text() + " " + s.options.Author }

func busyError(holder string) error {
	_, who, _ := strings.Cut(holder, " ")
	return fmt.Errorf("%w: %s", &engine.BusyError{}, who)
}

// isFreshLease reports whether enough is certain to be left of a lease that was requested at the
// given time. The request may have waited long for a failover.
func isFreshLease(requested time.Time) bool { return time.Since(requested) <= giveUpTime/2 }

// keepLock renews a lock in the background until it is released or lost, or ctx ends. renewed is
// when the current lease was requested. The results are as for Lock.
func (s *Store) keepLock(ctx context.Context, name, holder string, renewed time.Time) (held context.Context, release func()) {
	held, end := context.WithCancelCause(ctx)
	var renewing sync.WaitGroup
	renewing.Go(func() {
		var failure *Error // why the renewals since the last successful one have failed
		for {
			if Pause(held, lockTime/6); held.Err() != nil {
				return
			}

			now := time.Now()
			limited, cancel := context.WithDeadline(held, renewed.Add(giveUpTime))
			other, err := s.callLock(limited, name, holder, lockTime)
			cancel()

			isTooLate := time.Since(renewed) >= giveUpTime
			// A try that was cut off by the deadline reveals little, so its error does not replace
			// an earlier one in the report to the user.
			if why, ok := errors.AsType[*Error](err); ok && (!isTooLate || failure == nil) {
				failure = why
			}

			// After a call of end, the next Pause returns at once, and the goroutine exits.
			switch {
			case other != "":
				end(errLockLost)
			case err == nil:
				renewed, failure = now, nil
			case isTooLate && failure != nil:
				end(fmt.Errorf("the lock was lost: %w", failure))
			case isTooLate:
				end(errLockLost)
			}
		}
	})

	return held, func() {
		end(nil)
		renewing.Wait()
		s.unlock(ctx, holder, name)
	}
}

// unlock frees some locks, even if ctx has ended. If that fails, they are free after lockTime.
func (s *Store) unlock(ctx context.Context, holder string, names ...string) {
	limited, cancel := context.WithTimeout(context.WithoutCancel(ctx), releaseTime)
	defer cancel()
	var calls sync.WaitGroup
	for _, name := range names {
		calls.Go(func() { _, _ = s.callLock(limited, name, holder, 0) })
	}
	calls.Wait()
}

// callLock is Backend.Lock: it takes or renews a lock for the time d, or frees it if d is 0.
func (s *Store) callLock(ctx context.Context, name, holder string, d time.Duration) (other string, err error) {
	err = s.evenIfReplaced(func(b Backend) (err error) {
		other, err = b.Lock(ctx, name, holder, d)
		return err
	})
	return other, err
}

// evenIfReplaced runs call with the store's backend. If that backend is unusable because the server
// has lost transactions (engine.ErrReplaced), it runs call again with a temporary, new backend. So
// a running job keeps its lock.
func (s *Store) evenIfReplaced(call func(Backend) error) error {
	err := call(s.backend)
	if !errors.Is(err, engine.ErrReplaced) || s.options.Reopen == nil {
		return err
	}
	b, err := s.options.Reopen()
	if err != nil {
		return err
	}
	defer b.Close()
	return call(b)
}

// LockHolder returns the author who holds a lock, or "" if it is free.
func (s *Store) LockHolder(ctx context.Context, name string) (string, error) {
	// Try to free the lock as a random holder. That frees nothing, but returns the real holder.
	other, err := s.callLock(ctx, name, rand.Text(), 0)
	if _, who, _ := strings.Cut(other, " "); who != "" {
		return who, err
	}
	return other, err
}
