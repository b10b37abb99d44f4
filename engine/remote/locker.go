package remote

import (
	"context"
	"time"
)

// A Locker is the part of a Store that has named locks, for programs on any machine. Each lock is a
// lease, which is renewed while it is held and can be lost.
type Locker interface {
	// Lock takes a lock, waiting as long as wait. The context held ends with ctx, or if the lock is lost.
	Lock(ctx context.Context, name string, wait time.Duration) (held context.Context, release func(), err error)

	// LockHolder returns the author who holds a lock, or "" if it is free.
	LockHolder(ctx context.Context, name string) (string, error)

	// LockFirst takes up to n of the first candidates that are free, in one call and without waiting.
	LockFirst(ctx context.Context, candidates []Candidate, n int) ([]Attempt, error)
}

// MaxCandidates is how many locks LockFirst can choose from. More would not fit in a transaction of etcd.
const MaxCandidates = 40

// A Candidate is a lock that is worth taking only while a key exists, such as the lock of a job
// that another worker may already have finished and deleted.
type Candidate struct {
	Name string // the name of the lock
	Key  string // the column family, a NUL and the key
}

// An Attempt is what LockFirst found for one candidate. If it is empty, the key did not exist.
type Attempt struct {
	// Lease and Release are set if the lock was taken. Lease ends if the lock is lost.
	Lease   context.Context
	Release func()

	// Busy is an engine.ErrBusy that names the holder, if somebody else has the lock.
	Busy error
}
