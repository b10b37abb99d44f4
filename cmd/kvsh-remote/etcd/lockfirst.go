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
	// The locks can share a lease, because a renewal moves a lock to a new lease, and none is ever revoked.
	lease, err := b.grantLease(ctx, uint64(d.Seconds()))
	if err != nil {
		return nil, err
	}

	takeOr := func(c locks.Candidate, otherwise []operation) operation {
		lock := b.prefix + lockPrefix + c.Name
		m := message(nil).message(txnCondition, unchanged(lock, 0)).message(txnCondition, exists(b.prefix+livePrefix+c.Key))
		m = appendBranch(m, thenBranch, []operation{put(lock, holder).lease(lease)})
		return operation{kind: kindTxn, request: appendBranch(m, elseBranch, otherwise)}
	}

	var ops, chain []operation
	for _, c := range candidates[:n-1] {
		ops = append(ops, takeOr(c, nil))
	}
	for _, c := range slices.Backward(candidates[n-1:]) {
		chain = []operation{takeOr(c, chain)}
	}
	ops = append(ops, chain...)

	holders := make([]string, len(candidates))
	for i, c := range candidates {
		ops = append(ops, read(b.prefix+lockPrefix+c.Name, "").then(func(r result) { holders[i] = r.first().value }))
	}
	if _, err := b.txn(ctx, nil, ops...); err != nil {
		return nil, err
	}
	return holders, nil
}
