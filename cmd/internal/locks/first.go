package locks

import (
	"context"

	"kvsh/engine"
)

// MaxCandidates is how many locks HoldFirst can choose from. More would not fit in a transaction of etcd.
const MaxCandidates = 40

// A Candidate is a lock that is worth taking only while a key exists.
type Candidate struct {
	Name string
	Key  string // the column family, a NUL and the key
}

// An Attempt is what HoldFirst found for one candidate. If both fields are nil, the key did not exist.
type Attempt struct {
	Held *Held // not nil if the lock was taken
	Busy error // an engine.ErrBusy that names the holder, if somebody else has the lock
}

// HoldFirst asks a server for up to n of the first candidates that are free, without waiting. Their names must differ. It returns
// an attempt for each candidate up to the last one that it took, or for all of them if it took none. As with Hold, the locks
// outlive ctx.
func (s Set) HoldFirst(ctx context.Context, candidates []Candidate, n int) ([]Attempt, error) {
	if s.Server == nil {
		return nil, engine.ErrUnsupported
	}
	return s.Server.LockFirst(ctx, candidates, min(n, len(candidates)))
}
