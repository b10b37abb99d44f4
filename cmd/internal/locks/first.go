package locks

import (
	"context"

	"kvsh/engine"
)

// MaxCandidates is how many locks HoldFirst can choose from. More would not fit in a transaction of etcd.
const MaxCandidates = 40

// A Candidate is a lock that is worth taking only while a key exists, such as the lock of a job
// that another worker may already have finished and deleted.
type Candidate struct {
	Name string // the name of the lock
	Key  string // the column family, a NUL and the key
}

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
func (s Set) HoldFirst(ctx context.Context, candidates []Candidate, n int) ([]Attempt, error) {
	if s.Server == nil {
		return nil, engine.ErrUnsupported
	}
	return s.Server.LockFirst(ctx, candidates, min(n, len(candidates)))
}
