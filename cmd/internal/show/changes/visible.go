package changes

import (
	"context"
	"slices"

	"kvsh/cmd/internal/dbconn"
	"kvsh/cmd/internal/dbpath"
	"kvsh/cmd/internal/query"
	"kvsh/cmd/internal/session"
	"kvsh/engine"
	"kvsh/engine/disk/view"
	"kvsh/engine/history"
	"kvsh/engine/remote"
	"kvsh/engine/repair"
	"kvsh/engine/syncer"
)

// This file defines the transactions that a user sees. sync and undo keep their metadata in
// reserved column families, and those writes are hidden unless --cf names such a family. A
// transaction that has written nothing else is hidden as a whole:
//
//	rev  writes                             the user sees
//	7    price                              price
//	8    sync's metadata for price          nothing
//	9    stock, and sync's metadata for it  stock
//
// A transaction that is damaged, or that has no writes left, is visible because it stands for a loss.

// visiblePart returns a transaction without its hidden writes, and reports whether it is visible.
// store is nil if the database cannot be opened.
func visiblePart(ctx context.Context, s *session.Session, store dbconn.Reader, r record) (_ record, isVisible bool) {
	isHidden := func(w engine.Write) bool { return engine.IsReserved(w.Family) }
	mayHaveHidden := r.Imported > 0 || slices.ContainsFunc(r.Writes, isHidden)
	if !mayHaveHidden || r.isUnreadable() || engine.IsReserved(s.Settings.Family) {
		return r, true
	}

	part := *r.Transaction
	part.Writes = nil
	for _, w := range r.Writes {
		if !isHidden(w) {
			part.Writes = append(part.Writes, w)
		}
	}
	if part.Imported > 0 && store != nil {
		part.Imported -= countHidden(ctx, store, r.Rev)
	}

	// The mark of an increment is alone only if forget has erased its counter.
	isOther := func(w engine.Write) bool { return w.Family != history.IncrementFamily }
	isErased := len(r.Writes) > 0 && !slices.ContainsFunc(r.Writes, isOther)
	r.Transaction = &part
	return r, isErased || !r.isEmpty()
}

// countHidden returns the number of hidden writes in the tables of a large transaction. It returns
// 0 if the tables cannot be read, so that an intact log can still be listed.
func countHidden(ctx context.Context, store dbconn.Reader, rev engine.Rev) (n int64) {
	err := store.View(ctx, func(tx engine.Tx) (err error) {
		if counter, ok := tx.(view.ReservedCounter); ok {
			n, err = counter.CountReserved(rev)
		}
		return err
	})
	if err != nil {
		return 0
	}
	return n
}

// EachVisibleCommit is like EachCommit, without the hidden transactions and writes.
func EachVisibleCommit(ctx context.Context, s *session.Session, from, to engine.Rev, f func(*repair.Record) error) error {
	return eachRecord(ctx, s, from, to, nil, func(r record) error {
		r, isVisible := visiblePart(ctx, s, s.DB.Reader(), r)
		if !isVisible {
			return ctx.Err()
		}
		return f((*repair.Record)(r.Transaction))
	})
}

// LastVisibleRev returns the newest revision between from and to, both inclusive, that is not
// hidden. If all are hidden, it returns from-1. A revision that cannot be read from the log counts
// as visible, so the caller meets the error when it reads that revision. In memory, and on a server
// that has never been synced, every revision counts as visible.
func LastVisibleRev(ctx context.Context, s *session.Session, from, to engine.Rev) engine.Rev {
	hasNoLog := dbpath.IsMemory(s.Path())
	if from > to || hasNoLog || isUnsyncedServer(ctx, s) {
		return to
	}

	// Step back over the hidden revisions. If the log skips a revision, stop at the missing one.
	last := to
	_ = eachRecord(ctx, s, from, to, nil, func(r record) error {
		_, isVisible := visiblePart(ctx, s, s.DB.Reader(), r)
		if isVisible || r.Rev != last {
			return query.ErrEnough
		}
		last--
		return ctx.Err()
	})
	return last
}

// isUnsyncedServer reports whether the database is on a server and has never been synced. Its log
// then has no sync to skip. Asking is cheaper than reading the last transaction, which a server
// sends with all its values.
func isUnsyncedServer(ctx context.Context, s *session.Session) bool {
	server, ok := s.DB.Reader().(remote.Store)
	if !ok {
		return false
	}
	isSynced, err := syncer.IsSynced(ctx, server)
	return err == nil && !isSynced
}
