package local

import (
	"context"
	"time"

	"kvsh/engine"
	"kvsh/engine/disk/table"
)

// maxGroupTime is the age at which a Group counts as full. It leaves time for the fsync, so that
// other writers wait no longer than 50 ms on an ordinary disk.
const maxGroupTime = 20 * time.Millisecond

// A Group runs transactions that share one fsync. It is valid only inside the function passed to [DB.UpdateGroup], and only
// one goroutine may use it.
type Group struct {
	db      *DB
	commit  *commitGroup // collects the records, see commit.go; nil once fn has returned
	began   time.Time    // by the real clock, because tests may stop Options.Now
	members []groupMember
	writes  table.WriteBuffer // serves one transaction after the other
}

// A groupMember is a transaction that waits for the commit of its Group.
type groupMember struct {
	core *txCore
	rev  engine.Rev
}

// UpdateGroup calls fn while the process holds the write lock, and then commits the transactions that fn has run with
// [Group.Update]. It gives a single goroutine the group commit that concurrent calls of Update get.
//
// No transaction is durable, or visible outside the group, before UpdateGroup has returned nil or has called its OnCommit
// functions. Until then, the caller must keep every result to itself. An error applies to all of the transactions. After a
// crash, the database has some prefix of them.
//
// UpdateGroup does not create a database: if there is none, it returns engine.ErrNoDatabase.
func (db *DB) UpdateGroup(ctx context.Context, fn func(*Group)) (err error) {
	// If the database was replaced, try again on the new one, but only if fn has not started:
	// unlike the function of Update, fn never runs twice. The result is in err.
	_ = db.retryIfReplaced(func(db *DB) error {
		started := false
		err = db.updateGroup(ctx, func(g *Group) {
			started = true
			fn(g)
		})
		if started {
			return nil
		}
		return err
	})
	return err
}

func (db *DB) updateGroup(ctx context.Context, fn func(*Group)) error {
	done, err := db.beginCall(ctx)
	if err != nil {
		return err
	}
	defer done()

	db.mu.Lock()
	err = db.identify() // another process may have created it since Open
	db.mu.Unlock()
	if err != nil {
		return err
	}
	if db.isReadOnly() {
		return engine.ErrReadOnly
	}

	g := &Group{db: db}
	_, err = db.inCommitGroup(ctx, func(commit *commitGroup) (engine.Rev, error) {
		g.commit, g.began = commit, time.Now()
		defer func() { g.commit = nil }()
		fn(g)
		return commit.rev, nil
	})
	if err != nil {
		return err
	}

	for _, m := range g.members {
		m.core.notifyCommitted(m.rev)
	}
	db.maintainIfDue(ctx)
	return nil
}

// Update runs a transaction that sees the writes of the earlier ones. It returns the revision that the transaction will have
// if the group is committed, or the revision that it read if it wrote nothing. If fn returns an error, only this
// transaction is discarded.
func (g *Group) Update(ctx context.Context, fn func(engine.Tx) error) (engine.Rev, error) {
	if g.commit == nil {
		return 0, engine.ErrClosed
	}
	g.writes.Reset()
	core := &txCore{db: g.db, now: g.db.opts.now(), rev: g.commit.rev, group: g.commit, writes: &g.writes}
	rev, err := g.commit.addTransaction(ctx, core, byTheClock, func(core *txCore) error { return fn(core.tx(ctx)) })
	if err != nil {
		return 0, err
	}
	g.members = append(g.members, groupMember{core, rev})
	return rev, nil
}

// IsFull reports whether the group is large or old enough that further transactions should go into the next one.
func (g *Group) IsFull() bool {
	return g.commit == nil || g.commit.isFull() || time.Since(g.began) >= maxGroupTime
}
