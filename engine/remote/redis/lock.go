package redis

import (
	"cmp"
	"context"
	"slices"
	"strings"
	"time"

	"kvsh/engine/remote"
	"kvsh/engine/remote/store"
)

// A lock is a lease: the Redis key kvsh:{DB}:lock:NAME holds the name of the holder, and expires
// unless it is renewed. Redis may evict a key with an expiry when it runs out of memory. So
// lock.lua also records the holder in the field lock:NAME of the head, the hash with the database's
// header.

// Lock implements store.Backend. It takes or renews a lock for the time d, or releases it if d is
// 0. If the lock has another holder, Lock changes nothing and returns that holder.
func (b *backend) Lock(ctx context.Context, name, holder string, d time.Duration) (other string, err error) {
	p := &b.renewals
	if d == 0 {
		// A release is not urgent, so it shares its round trip with other writes.
		p = b.forWrites()
	}
	holders, err := b.lock(ctx, p, []remote.Candidate{{Name: name}}, 1, holder, d)
	if err != nil || holders[0] == holder {
		return "", err
	}
	return holders[0], nil
}

// LockFirst implements store.FirstLocker. It takes the first n candidates whose locks are free and
// whose keys exist, or as many as there are.
func (b *backend) LockFirst(ctx context.Context, candidates []remote.Candidate, n int, holder string, d time.Duration) ([]string, error) {
	return b.lock(ctx, b.forWrites(), candidates, n, holder, d)
}

// lock runs lock.lua, which takes, renews or frees up to n of the candidates' locks. It returns
// the holder of each lock afterwards, or "" for a free lock.
func (b *backend) lock(ctx context.Context, p *pipeline, candidates []remote.Candidate, n int, holder string, d time.Duration,
) (holders []string, err error) {
	if d > 0 {
		if err := b.learnAcks(ctx, p); err != nil {
			return nil, err
		}
	}

	var keys []string
	args := []any{holder, d.Milliseconds(), b.acks(), n}
	for _, c := range candidates {
		field := "lock:" + c.Name
		keys = append(keys, strings.TrimSuffix(b.keys[headKey], "head")+field)
		args = append(args, field, c.Key)
	}
	keys = append(keys, b.keys[headKey], b.keys[keysKey])

	// Like a commit, a lock counts only when enough replicas have it. A release need not wait for
	// them: if a failover loses the release, the lock expires.
	replicate := func(cn *conn, answer any) error {
		holders, _ := answer.([]any)
		if b.acks() == 0 || !slices.Contains(holders, any(holder)) {
			return nil
		}
		return b.awaitReplicas(cn, "granted the lock", store.ErrSoon)
	}
	answers, err := b.doAll(ctx, p, replicate, script("lock", keys, args...))
	if err != nil {
		return nil, err
	}

	if err := cmp.Or(checkLength(answers[0], len(candidates)), decode(answers[0], &holders)); err != nil {
		return nil, err
	}
	return holders[:len(candidates)], nil
}
