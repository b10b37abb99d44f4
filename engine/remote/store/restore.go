package store

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"kvsh/engine"
)

// This file decides whether a backup can be restored into a database, and in which of two ways:
//
//	the database              is restored by                 its history
//	has no commit yet         Restore (restore_new.go)       is the history of the backup
//	has only deleted keys     Refill (restore_emptied.go)    goes on; the keys arrive as new writes
//	has live keys             nothing: engine.ErrExists
//
// Either way takes many steps. The first step writes a marker, and the last one deletes it. While
// the marker exists, a Guarded backend begins no transaction unless its context is from asRestore.
// The marker's value names the way, so that an interrupted restore can be started again in the same
// way.

// UnfinishedKey is the internal key of the marker, in a reserved column family.
const UnfinishedKey = ".restore\x00unfinished"

// A restoreMode is the way in which a database is restored. It is stored as the value of the
// marker.
type restoreMode string

const (
	intoNew     restoreMode = "new"     // the restore creates the database
	intoEmptied restoreMode = "emptied" // all keys of the database had been deleted
)

// marker returns the entry that marks a database as unfinished.
func (m restoreMode) marker() engine.Entry {
	return engine.Entry{Key: UnfinishedKey, Value: []byte(m), Size: len(m)}
}

// ErrInterleaved means that the database is not as the previous step of a restore has left it.
var ErrInterleaved = engine.Errorf(engine.ErrUnavailable,
	"another process has written to the database during the restore, or the server has lost writes")

// CanRestore reports whether the database is new and needs Restore, or was emptied and needs
// Refill. It returns engine.ErrExists if the database has keys, unless an unfinished restore has
// left them. It also makes the check of CheckCreate.
func (s *Store) CanRestore(ctx context.Context) (isNew bool, err error) {
	_, isNew, err = s.inspectTarget(asRestore(ctx))
	if err == nil && isNew {
		err = s.CheckCreate(ctx)
	}
	return isNew, err
}

// inspectTarget is like CanRestore, but also returns the Head of the state that it has inspected.
// ctx must be from asRestore.
func (s *Store) inspectTarget(ctx context.Context) (head Head, isNew bool, err error) {
	head, err = s.backend.Head(ctx)
	if err != nil {
		return Head{}, false, err
	}
	mode, err := s.tx(ctx, head).chooseRestoreMode()
	if err != nil {
		return Head{}, false, err
	}
	return head, mode == intoNew, nil
}

// chooseRestoreMode returns the way to restore into the state that a transaction reads, or
// engine.ErrExists.
func (t *tx) chooseRestoreMode() (restoreMode, error) {
	if t.Rev() == emptyRev {
		return intoNew, nil
	}

	versions, err := t.versions([]string{UnfinishedKey})
	if err != nil {
		return "", err
	}
	marker := versions[0]
	if !marker.Deleted {
		return restoreMode(marker.Value), nil
	}

	if err := t.checkNoUserKeys(); err != nil {
		return "", err
	}
	return intoEmptied, nil
}

// checkNoUserKeys returns engine.ErrExists if the database has a live key outside the reserved
// column families. t must be in the default family.
func (t *tx) checkNoUserKeys() error {
	// Families lists the families that have a live key, except for the default one.
	families, err := t.Families()
	if err != nil {
		return err
	}
	hasUserFamily := slices.ContainsFunc(families, func(name string) bool { return !engine.IsReserved(name) })

	// A key that was found settles the question, even if the count fails.
	defaultKeys, countErr := t.Count(engine.Range{Limit: 1})
	if hasUserFamily || defaultKeys > 0 {
		return engine.ErrExists
	}
	return countErr
}

// purgeUnfinished removes all history of a database whose restore is unfinished. It also removes
// the keys that the restore has written, which the next restore would not use. The database stays
// unfinished, and a restore that is still running fails.
func (s *Store) purgeUnfinished(ctx context.Context) error {
	ctx = asRestore(ctx)
	head, isNew, err := s.inspectTarget(ctx)
	if err != nil || head.Newest == emptyRev {
		return err
	}

	// An installation is a running Restore. Its first step removes all but the marker.
	if isNew {
		restore := &installation{store: s, ctx: ctx, head: head}
		return restore.clear(head.Newest, head.Stamp)
	}

	// A full etcd refuses to commit the deletes, but can still trim its log. So purge runs either
	// way.
	restore := &refill{store: s, ctx: ctx, rev: head.Newest}
	deleteErr := restore.deleteLeftovers()
	purgeErr := s.purge(ctx)
	return cmp.Or(purgeErr, deleteErr)
}

// unfinishedError adds to the error of a restore what has become of the database. It returns nil if
// err is nil.
func unfinishedError(err error) error {
	if err == nil {
		return nil
	}
	return fmt.Errorf("%w; nobody can use the database until a restore has succeeded", err)
}
