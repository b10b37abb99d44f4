package redis

import (
	"cmp"

	"kvsh/engine"
	"kvsh/engine/remote/store"
)

// A failover can lose the newest commits, because Redis replicates asynchronously. So can a restart
// from an older copy of the data. To notice that, the backend remembers b.seen, the newest commit
// that it has made, or has read in the database's header or log. With acks=N (acks.go) it also
// remembers b.safe, its own newest commit that N replicas have confirmed. For example, with acks,
// seen at revision 12 and safe at 10, a new connection may find that the server has these commits
// up to:
//
//	12   Nothing is lost.
//	11   store.ErrAgain: seen goes back to 10, and the transaction can start again.
//	9    engine.ErrReplaced: a confirmed commit is lost, and the backend is of no further use.

// A position identifies a transaction. A server that has lost transactions uses their revisions
// again, but with other stamps (commit timestamps).
type position struct {
	rev   engine.Rev
	stamp engine.Stamp
}

// advance moves newest, which points to b.seen or b.safe, forward to p. It ignores an earlier p.
func (b *backend) advance(newest *position, p position) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if p.rev > newest.rev {
		*newest = p
	}
}

// detectRollback checks that the server of a new connection has b.seen. If not, the error is an
// engine.ErrReplaced. With acks, if the server still has b.safe, the error is also a
// store.ErrAgain, and the backend remains usable.
func (b *backend) detectRollback(cn *conn) error {
	b.mu.Lock()
	seen, safe := b.seen, b.safe
	b.mu.Unlock()

	hasSeen, err := b.hasCommit(cn, seen)
	if err != nil || hasSeen {
		return err
	}

	text := cn.addr + " has lost transactions: it is back with older data"
	if b.acks() > 0 {
		hasAcknowledged, err := b.hasCommit(cn, safe)
		if err != nil {
			return err
		}
		if hasAcknowledged {
			b.rewindSeen(seen, safe)
			return &store.Error{Text: text, Class: store.ErrAgain}
		}
	}

	b.markReplaced()
	return &store.Error{Text: text, Class: engine.ErrReplaced}
}

// hasCommit reports whether the server's log has the transaction at p. A revision before the start
// of the log counts as present, because it has been trimmed and cannot be checked.
func (b *backend) hasCommit(cn *conn, p position) (bool, error) {
	// Every history begins with revision 0, the empty database.
	if p.rev == 0 {
		return true, nil
	}

	firstAnswer, err := cn.call([]any{"HGET", b.keys[headKey], "first"})
	if err != nil {
		return false, err
	}
	logAnswer, err := cn.call([]any{"XRANGE", b.keys[logKey], p.rev, p.rev})
	if err != nil {
		return false, err
	}
	var logStart engine.Rev
	var entries []any
	if err := cmp.Or(decode(logAnswer, &entries), decode(firstAnswer, &logStart)); err != nil {
		return false, err
	}

	if p.rev < logStart {
		return true, nil
	}
	if len(entries) != 1 {
		return false, nil
	}
	r, err := parseRecord(entries[0], upToStamp)
	if err != nil {
		return false, err
	}
	return r.Stamp == p.stamp, nil
}

// rewindSeen moves b.seen back, unless another call has changed it meanwhile.
func (b *backend) rewindSeen(from, to position) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.seen == from {
		b.seen = to
	}
}

func (b *backend) markReplaced() {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.isReplaced = true
}

// Replaced implements store.Backend.
func (b *backend) Replaced() bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.isReplaced
}
