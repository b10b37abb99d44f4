package store

import (
	"context"
	"errors"
	"strings"

	"kvsh/engine"
	"kvsh/engine/history"
	"kvsh/engine/syncer"
)

// Forget removes a secret that was stored by mistake. A delete is not enough for that, because each
// Record of the server's log has the old and the new version of the keys that it has written. So
// Forget deletes the keys, and then rewrites these records. It treats the sync conflicts of the
// keys in the same way, because they hold the losing values.

// EachValue calls f with every value that the server still has of some keys, and returns the number
// of these values. That includes old values and the losing values of sync conflicts.
func (s *Store) EachValue(ctx context.Context, family string, keys []string, f func(value []byte)) (int64, error) {
	// A version can turn up three times: as the current one, and in the log as the new and as the
	// old version of a change. It counts only once.
	values := make(map[keyAtRev]bool)
	count := func(e *engine.Entry) {
		// The description of a sync conflict and the marks of a merge are not values of the key.
		name, isReserved := strings.CutPrefix(e.Key, history.ConflictFamily+"\x00")
		isDescription := isReserved && !strings.HasPrefix(name, history.ConflictValuePrefix)
		if e.Rev > 0 && !e.Deleted && !isDescription && !values[keyAtRev{e.Key, e.Rev}] {
			f(e.Value)
			values[keyAtRev{e.Key, e.Rev}] = true
		}
	}

	err := s.view(ctx, func(t *tx, _ Head) error {
		current, err := t.currentValues(family, keys)
		for i := range current {
			count(&current[i])
		}
		return err
	})
	if err != nil {
		return 0, err
	}

	belongsToKeys := matchKeysAndConflicts(family, keys)
	err = s.eachRecord(ctx, func(r *Record) {
		for _, c := range r.Changes {
			if belongsToKeys(c.New.Key) {
				count(&c.Old)
				count(&c.New)
			}
		}
	})
	return int64(len(values)), err
}

// Forget deletes some keys and their sync conflicts, and erases their earlier values from the log.
// Values that others write after the delete stay. If Forget is interrupted, calling it again
// finishes the job.
func (s *Store) Forget(ctx context.Context, family string, keys []string) error {
	return s.forget(ctx, family, keys, false)
}

// ForgetEarlier is like Forget, but keeps the current value of each key.
func (s *Store) ForgetEarlier(ctx context.Context, family string, keys []string) error {
	return s.forget(ctx, family, keys, true)
}

func (s *Store) forget(ctx context.Context, family string, keys []string, keepCurrent bool) error {
	deletedAt, kept, err := s.deleteCurrent(ctx, family, keys, keepCurrent)
	if err != nil {
		return err
	}

	belongsToKeys := matchKeysAndConflicts(family, keys)
	mustErase := func(e *engine.Entry) bool {
		isValue := e.Rev > 0 && !e.Deleted
		return isValue && e.Rev <= deletedAt && belongsToKeys(e.Key) && !kept[keyAtRev{e.Key, e.Rev}]
	}

	// Rewrite skips a record that a concurrent Forget has changed since it was read. So repeat until
	// the log has no such value. Unlike a lock, this makes nobody wait for a process that was
	// killed, and stays safe if a process is paused for longer than a lease.
	for {
		foundAny, err := s.eraseFromLog(ctx, mustErase)
		if err != nil || !foundAny {
			return err
		}
	}
}

// deleteCurrent deletes some keys and their sync conflicts. With keepCurrent, it spares the live
// values of the keys themselves, and returns them in kept. rev is the revision after the delete.
func (s *Store) deleteCurrent(ctx context.Context, family string, keys []string, keepCurrent bool) (
	rev engine.Rev, kept map[keyAtRev]bool, err error,
) {
	err = s.update(ctx, func(t *tx) error {
		t.OnCommit(func(committed engine.Rev) { rev = committed })
		kept = make(map[keyAtRev]bool)
		current, err := t.currentValues(family, keys)
		for _, e := range current {
			storedFamily, key, _ := strings.Cut(e.Key, "\x00")
			isLive := e.Expires.IsZero() || e.Expires.After(t.Now())
			if keepCurrent && isLive && storedFamily != history.ConflictFamily {
				kept[keyAtRev{e.Key, e.Rev}] = true
				continue
			}
			err = errors.Join(err, t.In(storedFamily).Delete(key))
		}
		return err
	})
	return rev, kept, err
}

// eraseFromLog reads the whole log, and rewrites the transactions that have a version which
// mustErase selects. It reports whether there were any.
func (s *Store) eraseFromLog(ctx context.Context, mustErase func(*engine.Entry) bool) (foundAny bool, err error) {
	tombstones := make(map[string]engine.Entry)
	return s.rewriteLog(ctx, mustErase, func(r *Record) bool { return r.removeVersions(mustErase, tombstones) })
}

// rewriteLog calls erase with each transaction of the log, and stores those for which it reports a
// change. It records the versions that mustErase selects as erasures.
func (s *Store) rewriteLog(ctx context.Context, mustErase func(*engine.Entry) bool, erase func(*Record) bool) (foundAny bool, err error) {
	var rewritten []Record
	var erasures []engine.Erasure
	err = s.eachRecord(ctx, func(r *Record) {
		erasures = append(erasures, r.erasuresEndingHere(mustErase)...)
		if erase(r) {
			rewritten = append(rewritten, *r)
		}
	})
	if err != nil || len(rewritten) == 0 {
		return false, err
	}

	// The erasures are stored first, because after an interrupted rewrite the log no longer shows
	// them.
	if err := s.updateErasures(ctx, erasures, 0); err != nil {
		return true, err
	}
	return true, s.backend.Rewrite(ctx, rewritten)
}

// matchKeysAndConflicts returns a function that reports whether an internal key is one of some
// keys, or stores a sync conflict of one.
func matchKeysAndConflicts(family string, keys []string) func(ikey string) bool {
	matches := history.Erasable(family, keys)
	return func(ikey string) bool {
		storedFamily, key, _ := strings.Cut(ikey, "\x00")
		return matches(storedFamily, key)
	}
}

// currentValues returns the newest versions of some keys and of their sync conflicts, unless they
// are deletes. That includes values that have expired.
func (t *tx) currentValues(family string, keys []string) ([]engine.Entry, error) {
	var ikeys []string
	for _, key := range keys {
		if err := errors.Join(engine.CheckFamily(family), engine.CheckKey(key)); err != nil {
			return nil, err
		}
		stored, err := syncer.ConflictKeys(t, family, key)
		if err != nil {
			return nil, err
		}
		ikeys = append(ikeys, internalKey(family, key))
		for _, name := range stored {
			ikeys = append(ikeys, history.ConflictFamily+"\x00"+name)
		}
	}

	versions, err := t.versions(ikeys)
	var values []engine.Entry
	for _, e := range versions {
		if e.Rev > 0 && !e.Deleted {
			values = append(values, e)
		}
	}
	return values, err
}

// eachRecord calls f with every transaction in the log.
func (s *Store) eachRecord(ctx context.Context, f func(*Record)) error {
	return s.view(ctx, func(_ *tx, head Head) error {
		next, err := s.firstLogged(ctx, head)
		if err != nil {
			return err
		}
		for next > 0 && next <= head.Newest {
			records, err := s.readLog(ctx, next, head.Newest, withChanges)
			if err != nil || len(records) == 0 {
				return err
			}
			for i := range records {
				f(&records[i])
				next = records[i].Rev + 1
			}
		}
		return nil
	})
}

// removeVersions removes the versions that mustErase selects from a transaction, as if they had
// never been written. It reports whether there were any.
//
// The caller passes the records in order, with the same tombstones map. That map collects the last
// delete before the erased values of each key. The delete takes their place as the old version of
// the next change, so that the history of the key still leads to it, as in a local database.
func (r *Record) removeVersions(mustErase func(*engine.Entry) bool, tombstones map[string]engine.Entry) bool {
	var kept []Change
	found := false
	for _, c := range r.Changes {
		if mustErase(&c.New) {
			found = true
			if c.Old.Deleted {
				tombstones[c.Old.Key] = c.Old
			}
			continue
		}
		if mustErase(&c.Old) {
			found = true
			previous := tombstones[c.Old.Key]
			c.Old = engine.Entry{Key: c.Old.Key, Rev: previous.Rev, Stamp: previous.Stamp, Deleted: true}
		}
		kept = append(kept, c)
	}
	r.Changes = kept
	return found
}
