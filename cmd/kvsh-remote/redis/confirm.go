package redis

import (
	"context"
	"errors"
	"fmt"
	"time"

	"kvsh/cmd/kvsh-remote/store"
	"kvsh/engine"
)

// confirmTime is how long a write that changes nothing waits for the replicas.
const confirmTime = time.Second

var _ store.Confirmer = (*backend)(nil)

// Confirm implements store.Confirmer. It waits only once for each revision, so that a replica that is down does not cost a script
// a second for every line.
func (b *backend) Confirm(ctx context.Context, rev engine.Rev, stamp engine.Stamp) {
	p := position{rev, stamp}
	b.mu.Lock()
	isKnown := p == b.safe || p == b.awaited
	b.awaited = p
	b.mu.Unlock()
	if b.acks == 0 || isKnown {
		return
	}
	replicas, err := b.countCurrentReplicas(ctx)
	cannotWrite := errors.Is(err, engine.ErrReadOnly) // Then there was no earlier try either.
	if replicas >= b.acks || cannotWrite {
		return
	}
	text := fmt.Sprintf("nothing changed, but a failover could lose revision %d: only %d of %d replicas confirmed it", rev, replicas, b.acks)
	b.notify(engine.Notice{Kind: engine.NoticeWarning, Text: text})
}

// countCurrentReplicas returns how many replicas confirm, within confirmTime, all that the master has now.
func (b *backend) countCurrentReplicas(ctx context.Context) (int, error) {
	ctx, cancel := context.WithTimeout(ctx, store.Patience) // This allows for the network, but not for a failover.
	defer cancel()
	var replicas int64
	wait := func(cn *conn, _ any) error {
		answer, err := cn.wait(b.acks, confirmTime)
		replicas, _ = answer.(int64)
		return err
	}
	_, err := b.doAnd(ctx, wait, script("touch", []string{b.keys[headKey]})...)
	if err != nil { // The pipeline may still be running wait.
		return 0, err
	}
	return int(replicas), nil
}
