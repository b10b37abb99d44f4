package redis

import (
	"cmp"
	"context"
	"slices"
	"strings"
	"time"

	"kvsh/cmd/internal/locks"
	"kvsh/cmd/kvsh-remote/store"
)

// Lock implements store.Backend.
func (b *backend) Lock(ctx context.Context, name, holder string, d time.Duration) (other string, err error) {
	p := &b.renewals
	if d == 0 { // A release is not urgent, so it shares the round trips of other jobs.
		p = b.forWrites()
	}
	holders, err := b.lock(ctx, p, []locks.Candidate{{Name: name}}, 1, holder, d)
	if err != nil || holders[0] == holder {
		return "", err
	}
	return holders[0], nil
}

// LockFirst implements store.FirstLocker.
func (b *backend) LockFirst(ctx context.Context, candidates []locks.Candidate, n int, holder string, d time.Duration) ([]string, error) {
	return b.lock(ctx, b.forWrites(), candidates, n, holder, d)
}

// lock runs lock.lua. Like a commit, a lock counts only when enough replicas have it. A release need not wait for them: if it is
// lost, the lock expires.
func (b *backend) lock(ctx context.Context, p *pipeline, candidates []locks.Candidate, n int, holder string, d time.Duration,
) (holders []string, err error) {
	var keys []string
	args := []any{holder, d.Milliseconds(), b.acks, n}
	for _, c := range candidates {
		field := "lock:" + c.Name
		keys = append(keys, strings.TrimSuffix(b.keys[headKey], "head")+field)
		args = append(args, field, c.Key)
	}
	keys = append(keys, b.keys[headKey], b.keys[keysKey])
	replicate := func(cn *conn, answer any) error {
		holders, _ := answer.([]any)
		if b.acks == 0 || !slices.Contains(holders, any(holder)) {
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
