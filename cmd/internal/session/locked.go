package session

import (
	"context"

	"kvsh/cmd/internal/prefetch"
	"kvsh/engine"
	"kvsh/engine/memlimit"
)

// WithLockedTx calls run with an open transaction that cannot conflict, and commits it unless run returns an error. In a
// directory, run holds the write lock, so it must not wait or print. A server has no such lock, and calls run again until the
// commit succeeds or run fails.
func (s *Session) WithLockedTx(ctx context.Context, run func() error) (w WriteResult, err error) {
	err = s.transact(ctx, ToWrite, func(tx engine.Tx) error {
		tx.OnCommit(func(rev engine.Rev) { w.Rev, s.Committed = rev, true })
		s.queued = map[QueuedKey]bool{}
		s.Tx = &lockedTx{Tx: tx, queued: s.queued}
		memlimit.Relax(true)
		defer s.EndTx()
		return run()
	})
	return w, err
}

// inLockedTx reports whether the command runs inside WithLockedTx.
func (c *connection) inLockedTx() bool {
	_, ok := c.Tx.(*lockedTx)
	return ok
}

// A lockedTx presents the transaction of Store.Update as an open one. Only Update can end it.
type lockedTx struct {
	engine.Tx
	queued map[QueuedKey]bool
}

func (t *lockedTx) Prefetch(keys []string)       { prefetch.Keys(t.Tx, keys) }
func (t *lockedTx) Writes() int                  { return len(t.queued) }
func (t *lockedTx) Commit(context.Context) error { return engine.ErrUnsupported }
func (t *lockedTx) Rollback()                    {}
