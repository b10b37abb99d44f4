package etcd

import (
	"context"
	"slices"
	"time"

	"kvsh/cmd/internal/locks"
)

// LockFirst implements store.FirstLocker. A transaction cannot count, so it tries each of the first n-1 candidates by itself, and
// then takes the first free one of the others, through a chain of nested transactions.
//
// etcd allows 128 operations along any path into a transaction. Each candidate takes at most three: one at the top to read its
// holder, and two in its link of the chain. That is the reason for locks.MaxCandidates.
func (b *backend) LockFirst(ctx context.Context, candidates []locks.Candidate, n int, holder string, d time.Duration) ([]string, error) {
	granted, err := b.call(ctx, "Lease/LeaseGrant", message(nil).number(1, uint64(d.Seconds())))
	if err != nil {
		return nil, err
	}
	lease := granted.get(2).number // Sharing it is safe, because a renewal moves a lock to a new lease, and none is ever revoked.
	takeOr := func(c locks.Candidate, otherwise []operation) operation {
		lock := b.prefix + "k" + c.Name
		m := message(nil).message(1, unchanged(lock, 0)).message(1, exists(b.prefix+"d"+c.Key))
		m = appendBranch(m, thenBranch, []operation{put(lock, holder).lease(lease)})
		return operation{kindTxn, appendBranch(m, elseBranch, otherwise)}
	}
	var ops, chain []operation
	for _, c := range candidates[:n-1] {
		ops = append(ops, takeOr(c, nil))
	}
	for _, c := range slices.Backward(candidates[n-1:]) {
		chain = []operation{takeOr(c, chain)}
	}
	ops = append(ops, chain...)
	for _, c := range candidates {
		ops = append(ops, read(b.prefix+"k"+c.Name, ""))
	}
	r, err := b.txn(ctx, nil, ops...)
	if err != nil {
		return nil, err
	}
	holders := make([]string, len(candidates))
	for i, found := range r.found[n:] {
		if len(found) > 0 {
			holders[i] = found[0].value
		}
	}
	return holders, nil
}

// exists is the condition that a key was written at a revision greater than 0.
func exists(key string) message {
	const greater = 1
	return unchanged(key, 0).number(1, greater)
}
