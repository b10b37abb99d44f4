package changes

import (
	"context"
	"errors"
	"iter"

	"kvsh/cmd/internal/dbpath"
	"kvsh/cmd/internal/query"
	"kvsh/cmd/internal/session"
	"kvsh/engine"
	"kvsh/engine/disk/view"
	"kvsh/engine/local"
	"kvsh/engine/remote"
	"kvsh/engine/repair"
	"kvsh/engine/vfs"
)

// A database with a log is either local, as a directory or a snapshot file, or on a server (Redis
// or etcd). This file reads the past transactions of both kinds as records. A local log is read
// straight from its files, so that it can be listed even if the database is too damaged to open.

// EachCommit calls f with the transactions between two revisions, the newest first, until f returns
// query.ErrEnough. Damage in a local log is not an error: f gets a record with Bad set in its
// place.
//
// Both from and to are included. If to is 0, it means the newest revision. A record and its slices
// are valid only during the call.
func EachCommit(ctx context.Context, s *session.Session, from, to engine.Rev, f func(*repair.Record) error) error {
	return eachRecord(ctx, s, from, to, nil, func(r record) error { return f((*repair.Record)(r.Transaction)) })
}

// A record is a transaction in the log of any store.
//
// A large local transaction, such as an import, writes its changes directly to table files. They
// are then missing from Writes, and Imported holds their number.
type record struct {
	*view.Transaction

	// onServer is the commit as a server has sent it, with the versions that it replaced. If it is
	// nil, these versions have to be looked up.
	onServer *remote.Commit

	// unerased is set only by log -f. It yields the writes, except for values that forget has
	// erased since they were read. See erasureGuard.
	unerased iter.Seq2[engine.Write, error]
}

// isUnreadable reports whether the transaction is damaged. r.Bad then says how.
func (r record) isUnreadable() bool { return r.Bad != "" }

// isEmpty reports whether the transaction has no changes, because a repair lost them or forget
// erased them.
func (r record) isEmpty() bool { return len(r.Writes) == 0 && r.Imported == 0 }

// messageOf returns a stored message without its session.Place.
func messageOf(stored string) string {
	message, _ := session.SplitMessage(stored)
	return message
}

func serverRecord(c *remote.Commit) (record, error) {
	r := record{Transaction: &view.Transaction{Rev: c.Rev, Skipped: c.Skipped, Stamp: c.Stamp, Author: c.Author, Message: c.Message}, onServer: c}
	for w, err := range c.Writes {
		if err != nil {
			return r, err
		}
		r.Writes = append(r.Writes, w)
	}
	return r, nil
}

// eachRecord is like EachCommit, but keeps the replaced versions that a server has sent. If mayWant
// is not nil, it may leave out the transactions in which mayWant rejects every write. That only
// saves time, so f must still test what it gets.
func eachRecord(ctx context.Context, s *session.Session, from, to engine.Rev, mayWant view.Filter, f func(record) error) (err error) {
	defer func() {
		if errors.Is(err, query.ErrEnough) {
			err = nil
		}
	}()

	server, ok := s.DB.Reader().(remote.Store)
	if !ok {
		return eachLocalRecord(ctx, s, from, to, mayWant, f)
	}

	for c, err := range server.Log(ctx, from, to) {
		if err != nil {
			return err
		}
		r, err := serverRecord(&c)
		if err != nil {
			return err
		}
		if err := f(r); err != nil {
			return err
		}
	}
	return nil
}

// eachLocalRecord is eachRecord for a local log. If an erasure replaces the files meanwhile, and
// the command keeps to its history (see dbconn.Conn.KeepToHistory), it resumes below the last
// transaction that f has been given.
func eachLocalRecord(ctx context.Context, s *session.Session, from, to engine.Rev, mayWant view.Filter, f func(record) error) error {
	fsys, path, err := logFiles(ctx, s)
	if err != nil {
		return err
	}
	store, isOpen := s.DB.Reader().(*local.DB)

	for {
		var handlerErr error
		hasBegun := false
		err := view.Backward(ctx, vfs.At(fsys, path), from, to, mayWant, func(t *view.Transaction) error {
			// Backward reads whichever database is at the path, which may have another history.
			if !hasBegun && isOpen && store.Replaced() {
				return engine.ErrReplaced
			}
			hasBegun, to = true, t.Previous()
			handlerErr = f(record{Transaction: t})
			return handlerErr
		})

		// If f has failed, it may have printed a part of its transaction.
		mayResume := errors.Is(err, engine.ErrReplaced) && handlerErr == nil && isOpen && !store.Replaced()
		if !mayResume {
			return err
		}
		if hasBegun && to < max(from, 1) {
			return nil
		}
	}
}

// logFiles returns the file system and the directory that hold a local log. It opens the database
// only if that is a snapshot, because a directory that cannot be opened may still have a readable
// log.
func logFiles(ctx context.Context, s *session.Session) (vfs.FS, string, error) {
	if !dbpath.IsSnapshot(s.Path()) {
		return vfs.OS, s.Path(), nil
	}
	db, err := s.Files()
	if err != nil {
		return nil, "", err
	}
	return db.LogFiles(ctx)
}
