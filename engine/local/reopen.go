package local

import (
	"errors"
	"fmt"

	"kvsh/engine"
	"kvsh/engine/vfs"
)

// openReopening is Open with Options.Reopen.
func openReopening(path string, o Options) (*DB, error) {
	o.Reopen = false
	now, err := Open(path, o)
	if err != nil {
		return nil, err
	}
	db := &DB{path: path, dir: now.dir, opts: now.opts, changed: make(chan struct{}), turn: make(turn, 1)}
	db.reopening.current.Store(now)
	return db, nil
}

// opened returns the DB that has the database open. Every exported method begins with opened or retryIfReplaced.
func (db *DB) opened() *DB {
	now := db.reopening.current.Load()
	if now == nil {
		return db
	}
	if next := db.reopen(now); next != nil {
		return next
	}
	return now
}

// retryIfReplaced calls f with the DB that has the database open. If f fails because the database was replaced, it opens
// the one that is at the path now, and calls f again. So f must not have changed anything then.
func (db *DB) retryIfReplaced(f func(*DB) error) error {
	now := db.reopening.current.Load()
	if now == nil {
		return f(db)
	}
	for {
		err := f(now)
		if !errors.Is(err, engine.ErrUnavailable) || errors.Is(err, engine.ErrUnknownOutcome) {
			return err
		}
		next := db.reopen(now)
		if next == nil {
			return err
		}
		now = next
	}
}

// reopen opens the path again if the database that old has open was replaced. It returns nil if it was not, or if there
// is none at the path now.
func (db *DB) reopen(old *DB) *DB {
	if !old.Replaced() {
		return nil
	}
	db.reopening.mu.Lock()
	defer db.reopening.mu.Unlock()
	if now := db.reopening.current.Load(); now != old {
		return now // another goroutine was first
	}
	if db.isClosed() {
		return nil
	}
	o := old.opts
	o.MustExist = true // the path may be free for a moment, while somebody renames directories
	next, err := Open(db.path, o)
	if err != nil {
		return nil
	}
	db.reopening.current.Store(next)
	db.reopening.closing.Go(func() {
		if err := old.Close(); err != nil {
			old.opts.notice(fmt.Sprintf("close the database that was replaced: %v", err))
		}
	})
	return next
}

// closeReopening is Close with Options.Reopen.
func (db *DB) closeReopening(now *DB) error {
	db.reopening.mu.Lock()
	defer db.reopening.mu.Unlock()
	db.mu.Lock()
	db.closed = true
	db.mu.Unlock()
	err := now.Close()
	db.reopening.closing.Wait()
	return err
}

// Replaced reports whether the path no longer leads to the directory that is open, or a
// call has returned engine.ErrReplaced. All later calls return it too.
func (db *DB) Replaced() bool {
	db = db.opened()
	if !db.wasReplaced.Load() && db.exists.Load() && db.snap == nil { // a snapshot has no directory
		now, err := db.opts.FS.Stat(db.path)
		db.wasReplaced.Store(err == nil && !vfs.SameFile(now, db.dirInfo))
	}
	return db.wasReplaced.Load()
}
