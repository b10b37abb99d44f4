package store

import (
	"context"
	"errors"
	"strings"

	"kvsh/engine"
	"kvsh/engine/history"
	"kvsh/engine/syncer"
)

// EachValue calls f with every value of some keys that the server has, and returns their number. That includes old values and
// the losing values of conflicts.
func (s *Store) EachValue(ctx context.Context, family string, keys []string, f func(value []byte)) (int64, error) {
	values := make(map[keyAtRev]bool)
	count := func(e *engine.Entry) {
		isRecord := strings.HasPrefix(e.Key, history.ConflictFamily+"\x00"+history.ConflictRecordPrefix)
		if e.Rev > 0 && !e.Deleted && !isRecord && !values[keyAtRev{e.Key, e.Rev}] {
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

	isErasable := erasable(family, keys)
	err = s.eachRecord(ctx, func(r *Record) {
		for _, c := range r.Changes {
			if isErasable(c.New.Key) {
				count(&c.Old)
				count(&c.New)
			}
		}
	})
	return int64(len(values)), err
}

// Forget deletes some keys and their conflicts, and erases their earlier values from the log. Values that others write after
// the delete stay. If Forget is interrupted, calling it again finishes the job.
func (s *Store) Forget(ctx context.Context, family string, keys []string) error {
	return s.forget(ctx, family, keys, false)
}

// ForgetEarlier is like Forget, but keeps the current value of each key.
func (s *Store) ForgetEarlier(ctx context.Context, family string, keys []string) error {
	return s.forget(ctx, family, keys, true)
}

func (s *Store) forget(ctx context.Context, family string, keys []string, keepCurrent bool) error {
	var upTo engine.Rev
	var kept map[keyAtRev]bool
	err := s.update(ctx, func(t *tx) error {
		t.OnCommit(func(rev engine.Rev) { upTo = rev })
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
	if err != nil {
		return err
	}

	isErasable := erasable(family, keys)
	isErased := func(e *engine.Entry) bool {
		return e.Rev > 0 && e.Rev <= upTo && !e.Deleted && isErasable(e.Key) && !kept[keyAtRev{e.Key, e.Rev}]
	}

	for { // until a pass finds nothing, because another Forget may put back an older text of a transaction
		var rewritten []Record
		var erasures []engine.Erasure
		tombstones := make(map[string]engine.Entry)
		err := s.eachRecord(ctx, func(r *Record) {
			erasures = append(erasures, r.erasures(isErased)...)
			if r.erase(isErased, tombstones) {
				rewritten = append(rewritten, *r)
			}
		})
		if err != nil || len(rewritten) == 0 {
			return err
		}

		// The gaps are recorded first, because after an interrupted rewrite the log no longer shows them.
		if err := s.updateErasures(ctx, erasures, 0); err != nil {
			return err
		}
		if err := s.backend.Rewrite(ctx, rewritten); err != nil {
			return err
		}
	}
}

// erasable is history.Erasable for internal keys.
func erasable(family string, keys []string) func(ikey string) bool {
	isErasable := history.Erasable(family, keys)
	return func(ikey string) bool {
		storedFamily, key, _ := strings.Cut(ikey, "\x00")
		return isErasable(storedFamily, key)
	}
}

// currentValues returns the newest versions of some keys and of their conflicts, unless they are deletes. That includes values
// that have expired.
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
		ikeys = append(ikeys, family+"\x00"+key)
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
			records, err := s.backend.Log(ctx, next, head.Newest, true)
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

// erase removes the erased versions from a transaction, as if they had never been written. It reports whether there were any.
// tombstones collects the last delete before the erased values of each key. That delete takes their place, so that the history of
// the key still leads to it, as in a directory.
func (r *Record) erase(isErased func(*engine.Entry) bool, tombstones map[string]engine.Entry) bool {
	var kept []Change
	found := false
	for _, c := range r.Changes {
		if isErased(&c.New) {
			found = true
			if c.Old.Deleted {
				tombstones[c.Old.Key] = c.Old
			}
			continue
		}
		if isErased(&c.Old) {
			found = true
			previous := tombstones[c.Old.Key]
			c.Old = engine.Entry{Key: c.Old.Key, Rev: previous.Rev, Stamp: previous.Stamp, Deleted: true}
		}
		kept = append(kept, c)
	}
	r.Changes = kept
	return found
}

// EncodeChanges returns the changes of a transaction as DecodeChanges reads them.
func EncodeChanges(changes []Change) string {
	var text strings.Builder
	for _, c := range changes {
		old := ""
		if c.Old.Rev > 0 {
			old = EncodeVersion(&c.Old)
		}
		text.WriteString(EncodeChange(c.New.Key, old, EncodeVersion(&c.New)))
	}
	return text.String()
}
