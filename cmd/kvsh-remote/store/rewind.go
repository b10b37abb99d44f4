package store

import (
	"bytes"
	"context"
	"errors"
	"math"
	"slices"

	"kvsh/engine"
)

// rewind follows the versions of many keys back through the log together, so that it reads no
// transaction twice. It calls visit with each version before starts[i], newest first, until visit
// wants no more of that key or the version is not after floor. If it needs more than limit bytes of
// the log, the error is engine.ErrHistoryGone.
func (t *tx) rewind(starts []keyAtRev, floor engine.Rev, limit int, visit func(i int, e engine.Entry) (wantsMore bool, err error)) error {
	waiting := make(map[engine.Rev][]int) // indexes of starts, by the transaction that they need next
	newest, readBefore := floor, t.logBytesRead
	for i, start := range starts {
		if start.rev > floor {
			waiting[start.rev] = append(waiting[start.rev], i)
		}
		newest = max(newest, start.rev)
	}
	for rev := newest; len(waiting) > 0 && rev > floor; rev-- {
		if t.logBytesRead-readBefore > limit {
			return engine.ErrHistoryGone
		}
		for _, i := range waiting[rev] {
			e, err := t.versionBefore(starts[i].ikey, rev, floor)
			if err != nil {
				return err
			}
			wantsMore, err := visit(i, e)
			if err != nil {
				return err
			}
			if wantsMore && e.Rev > floor {
				waiting[e.Rev] = append(waiting[e.Rev], i)
			}
		}
		delete(waiting, rev)
	}
	return nil
}

var errCacheFull = errors.New("the cache is full")

// rewindFetched finds the versions that the transaction sees of all fetched keys that were written later. If memory runs out or
// the log is unreadable, it leaves the remaining keys to their own reads, which may never happen.
func (t *tx) rewindFetched() error {
	c := &t.fetched
	starts := slices.DeleteFunc(c.tooNew, func(m keyAtRev) bool {
		_, isKnown := t.snapshotVersions[m.ikey]
		return isKnown
	})
	c.tooNew = nil
	err := t.rewind(starts, t.rev, math.MaxInt, func(i int, e engine.Entry) (bool, error) {
		if e.Rev > t.rev {
			return true, nil
		}
		if c.isFull() {
			return false, errCacheFull
		}
		e.Key, e.Value = starts[i].ikey, bytes.Clone(e.Value) // The originals would keep the whole transaction in memory.
		c.rewound[e.Key] = e
		c.size += e.Size + entryCost
		return false, nil
	})
	isAboutKeys := err == errCacheFull || errors.Is(err, engine.ErrHistoryGone) || !isAboutServer(err)
	if isAboutKeys {
		return nil
	}
	return err
}

// HadValue reports for each key whether Versions would yield a value that matches. A key is a family and a key in it.
func (s *Store) HadValue(ctx context.Context, keys [][2]string, matches func(value []byte) bool) ([]bool, error) {
	had := make([]bool, len(keys))
	err := s.view(ctx, func(t *tx, head Head) error {
		isMatch := func(e engine.Entry) bool { return head.retains(&e) && !e.Deleted && matches(e.Value) }
		ikeys := internalKeys(keys)
		t.startPrefetch(ikeys)
		starts := make([]keyAtRev, len(keys))
		for i, ikey := range ikeys {
			current, err := t.versions([]string{ikey})
			if err != nil {
				return err
			}
			had[i] = isMatch(current[0])
			if !had[i] {
				starts[i] = keyAtRev{ikey, current[0].Rev}
			}
		}
		return t.rewind(starts, head.First, math.MaxInt, func(i int, e engine.Entry) (bool, error) {
			had[i] = isMatch(e)
			return !had[i], nil
		})
	})
	return had, err
}
