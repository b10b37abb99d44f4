package locks

import (
	"context"

	"kvsh/engine"
	"kvsh/engine/remote"
)

// An Attempt is what HoldFirst found for one candidate. If both fields are nil, the key did not exist.
type Attempt struct {
	Held *Held // not nil if the lock was taken
	Busy error // an engine.ErrBusy that names the holder, if somebody else has the lock
}

// HoldFirst takes the first n of the candidates that are free and whose keys exist, or fewer if
// there are not enough, without waiting. Only a server supports it. The names of the candidates
// must differ.
//
// The result has an attempt for each candidate up to the last one that was taken, or for all of
// them if none was taken. As with Hold, the locks outlive ctx.
func (s Set) HoldFirst(ctx context.Context, candidates []remote.Candidate, n int) ([]Attempt, error) {
	if s.Server == nil {
		return nil, engine.ErrUnsupported
	}
	found, err := s.Server.LockFirst(ctx, candidates, min(n, len(candidates)))
	if err != nil {
		return nil, err
	}

	attempts := make([]Attempt, len(found))
	for i, a := range found {
		attempts[i].Busy = a.Busy
		if a.Lease != nil {
			attempts[i].Held = leased(a.Lease, a.Release)
		}
	}
	return attempts, nil
}
