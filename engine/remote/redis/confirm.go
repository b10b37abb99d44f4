package redis

import (
	"context"
	"errors"
	"fmt"
	"time"

	"kvsh/engine"
	"kvsh/engine/remote/store"
)

// With acks=N (acks.go), a write counts only once N replicas have it. Suppose that an import
// reaches the master, fails for lack of replicas, and is run again. The second run finds nothing to
// change and commits nothing, yet the user takes its success to mean that the data is safe. So the
// store calls Confirm after a write that changes nothing.

// confirmTime is how long a write that changes nothing waits for the replicas.
const confirmTime = time.Second

var _ store.Confirmer = (*backend)(nil)

// Confirm implements store.Confirmer. It waits briefly for the replicas, and warns the user if too
// few have the commit that rev and stamp identify. It does not wait twice in a row for the same
// commit. Otherwise, while a replica is down, each such write in a user's script would take a
// second.
func (b *backend) Confirm(ctx context.Context, rev engine.Rev, stamp engine.Stamp) {
	p := position{rev, stamp}
	b.mu.Lock()
	isKnown := p == b.safe || p == b.awaited
	b.awaited = p
	b.mu.Unlock()
	if b.acks() == 0 || isKnown {
		return
	}

	replicas, err := b.countCurrentReplicas(ctx)
	// A user who may not write cannot have made an earlier try, and needs no warning.
	cannotWrite := errors.Is(err, engine.ErrReadOnly)
	if replicas >= b.acks() || cannotWrite {
		return
	}
	text := fmt.Sprintf("nothing changed, but a failover could lose revision %d: only %d of %d replicas confirmed it", rev, replicas, b.acks())
	b.notify(engine.Notice{Kind: engine.NoticeWarning, Text: text})
}

// countCurrentReplicas returns how many replicas confirm, within confirmTime, that they have all of
// the master's current data.
func (b *backend) countCurrentReplicas(ctx context.Context) (int, error) {
	// This timeout allows for the network, but not for a failover.
	ctx, cancel := context.WithTimeout(ctx, store.Patience)
	defer cancel()

	// Redis documents WAIT only for the writes of its own connection. So touch.lua first makes a
	// write that changes nothing.
	var replicas int64
	wait := func(cn *conn, _ any) error {
		answer, err := cn.wait(b.acks(), confirmTime)
		replicas, _ = answer.(int64)
		return err
	}
	_, err := b.doAnd(ctx, wait, script("touch", []string{b.keys[headKey]})...)
	if err != nil {
		// Do not read replicas, because the pipeline's goroutine may still be running wait.
		return 0, err
	}
	return int(replicas), nil
}
