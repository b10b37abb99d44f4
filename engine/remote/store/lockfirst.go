package store

import (
	"context"
	"errors"
	"time"

	"kvsh/engine"
	"kvsh/engine/remote"
)

// A FirstLocker is a Backend that can choose among several locks in one call. Each candidate is the
// name of a lock, together with an internal key. The lock is worth taking only while that key
// exists.
type FirstLocker interface {
	// LockFirst takes the first candidates that are free and whose keys exist, for the time d. It
	// takes at least one if it can, and at most n each time that the request is delivered, so a
	// resent request may take more. n is between 1 and the number of candidates. holders[i] is the
	// holder of candidates[i] afterwards, or "" if that lock is free.
	LockFirst(ctx context.Context, candidates []remote.Candidate, n int, holder string, d time.Duration) (holders []string, err error)
}

// LockFirst takes up to n of the first candidates that are free, without waiting. It returns an
// attempt for each candidate up to the last one that it took, or for all if it took none.
func (s *Store) LockFirst(ctx context.Context, candidates []remote.Candidate, n int) ([]remote.Attempt, error) {
	for {
		holder, begin := s.newHolder(), time.Now()
		holders, err := s.callLockFirst(ctx, candidates, n, holder)
		if err != nil {
			return nil, err
		}

		// The locks are leases (lock.go). If the answer took so long that too little may be left of
		// them, free them all and ask again.
		isFresh := isFreshLease(begin)
		attempts := make([]remote.Attempt, len(candidates))
		end, taken := len(candidates), 0
		// surplus has the locks to give back. A request that was sent twice may have taken more
		// than n.
		var surplus []string

		for i, c := range candidates {
			switch {
			case holders[i] == "": // nobody holds it, so the attempt stays empty
			case holders[i] != holder:
				attempts[i].Busy = busyError(holders[i])
			case taken == n || !isFresh:
				surplus = append(surplus, c.Name)
			default:
				attempts[i].Lease, attempts[i].Release = s.keepLock(context.WithoutCancel(ctx), c.Name, holder, begin)
				end, taken = i+1, taken+1
			}
		}

		s.unlock(ctx, holder, surplus...)
		if isFresh {
			return attempts[:end], nil
		}
	}
}

// callLockFirst is FirstLocker.LockFirst. If there is no answer, it tries to free whichever locks
// the server has granted.
func (s *Store) callLockFirst(ctx context.Context, candidates []remote.Candidate, n int, holder string) (holders []string, err error) {
	err = s.evenIfReplaced(func(b Backend) (err error) {
		locker, ok := unguarded(b).(FirstLocker)
		if !ok {
			return engine.ErrUnsupported
		}
		holders, err = locker.LockFirst(ctx, candidates, n, holder, lockTime)
		return err
	})
	if errors.As(err, new(LostError)) {
		var names []string
		for _, c := range candidates {
			names = append(names, c.Name)
		}
		s.unlock(ctx, holder, names...)
	}
	return holders, err
}
