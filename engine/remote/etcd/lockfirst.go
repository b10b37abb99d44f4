package etcd

import (
	"context"
	"slices"
	"time"

	"kvsh/engine/remote"
)

// LockFirst implements store.FirstLocker. It takes up to n of the candidates' locks for the time d,
// or more if the request has to be resent. It returns the holder of each lock afterwards, or "". A
// candidate is available if its lock is free and its key exists.
//
// An etcd transaction cannot count the locks that it has taken. So each of the first n-1 candidates
// is tried by itself, and a chain of nested transactions takes the first available one of the rest.
// With n = 2 and the candidates A to D, the transaction is:
//
//	if A is available, take it
//	if B is available, take it; else if C is, take it; else if D is, take it
//	read the holders of A, B, C and D
//
// etcd allows 128 operations along any path into a transaction. Each candidate takes at most three:
// one at the top to read its holder, and two in its link of the chain. That is the reason for
// remote.MaxCandidates.
func (b *backend) LockFirst(ctx context.Context, candidates []remote.Candidate, n int, holder string, d time.Duration) ([]string, error) {
	// The locks can share a lease, because a renewal moves a lock to a new lease, and no lease is
	// ever revoked.
	lease, err := b.grantLease(ctx, uint64(d.Seconds()))
	if err != nil {
		return nil, err
	}

	// takeOr returns a nested transaction that takes c if it is available, and else runs otherwise.
	// unchanged(lock, 0) is the condition that the lock's key does not exist.
	takeOr := func(c remote.Candidate, otherwise []operation) operation {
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
