package store

import (
	"bytes"
	"context"
	"errors"
	"maps"
	"math"
	"slices"

	"kvsh/engine"
)

// Each commit in the server's log has the old version of the keys that it has written. So the
// versions of a key form a chain that leads back through the log. Following the chains one key
// after the other would read the same commits again and again. rewind makes a single backward pass
// instead, in which each key waits for the commit that it needs next.
//
// For example, with a written at the revisions 9, 5 and 2, b written at 8 and 5, and a floor of 3:
//
//	commit   visits                      waiting afterwards
//	9        a as written at 5           8: b, 5: a
//	8        b as written at 5           5: a, b
//	5        a as written at 2, and b    none
//	         as missing (Rev is 0)

// rewind follows the versions of many keys back through the log together. starts[i] is a key and
// the revision of one of its writes. rewind calls visit with i and each earlier version of that
// key, newest first, until visit returns false or has seen a version from the revision floor or
// before. It skips a start that is not after floor. If it needs more than limit bytes of the log,
// the error is engine.ErrHistoryGone.
func (t *tx) rewind(starts []keyAtRev, floor engine.Rev, limit int, visit func(i int, e engine.Entry) (wantsMore bool, err error)) error {
	waiting := make(map[engine.Rev][]int) // indexes of starts, by the commit that they need next
	newest, readBefore := floor, t.logBytesRead
	for i, start := range starts {
		if start.rev > floor {
			waiting[start.rev] = append(waiting[start.rev], i)
		}
		newest = max(newest, start.rev)
	}

	steps := 0
	for rev := newest; len(waiting) > 0 && rev > floor; rev-- {
		// A fork may skip billions of revisions. Once stepping has cost as much as a search for the
		// next commit would, jump there.
		if steps++; steps > len(waiting) {
			rev, steps = slices.Max(slices.Collect(maps.Keys(waiting))), 0
		}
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

// rewindFetched finds the snapshot's version of each fetched key that was written after the
// snapshot (t.rev), and caches it in t.fetched.rewound. This is only an optimization. If the cache
// fills up, or the log is trimmed or damaged, it stops without an error: the remaining keys may
// never be read, and a read that needs one looks it up by itself.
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
		// The original key and value would keep their whole commit in memory.
		e.Key, e.Value = starts[i].ikey, bytes.Clone(e.Value)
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

// HadValue reports for each key whether its current value, or an earlier one that the history still
// keeps, satisfies matches. Each element of keys is a {column family, key} pair.
func (s *Store) HadValue(ctx context.Context, keys [][2]string, matches func(value []byte) bool) ([]bool, error) {
	had := make([]bool, len(keys))
	err := s.view(ctx, func(t *tx, head Head) error {
		isMatch := func(e engine.Entry) bool { return head.retains(&e) && !e.Deleted && matches(e.Value) }
		ikeys := internalKeys(keys)
		t.startPrefetch(ikeys)

		// Check the current values first. A key that matches keeps a zero start, which rewind
		// skips.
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
