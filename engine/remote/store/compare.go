package store

import (
	"context"
	"maps"
	"slices"
	"time"

	"kvsh/engine"
)

// This file compares two states of a database without scanning them. Each state is the snapshot of
// a tx (a transaction). A key can differ between them for only two reasons:
//
//   - It was written after the older state. The log shows that.
//   - It has expired between the times of the two states. The server's Indexer shows that.
//
// The log has the old version of every write. tx.catchUp reads it, and collects in
// tx.snapshotVersions the version that the snapshot has of each key that was written later. So most
// versions of these keys are known without a read:
//
//	the key was written   its older version       its newer version
//	after both states     from the log            from the log
//	only between them     from the log            from the server, unless the key has ended
//	before both states    the same as the newer   from the server
//
// A key has ended if it was deleted or has expired. An internal key (ikey) is the name of the
// column family, NUL, and the key.

// lookupCost is the cost of reading one key by name, relative to the cost of a key in the scans of
// both states. It is an estimate.
const lookupCost = 4

// A comparison is a pair of states in the same column family, ordered by revision.
type comparison struct{ older, newer *tx }

// A keyToCompare is a key that may differ between the states.
type keyToCompare struct {
	ikey      string
	needsRead bool // its newer version must be read from the server
}

// Compare implements history.Comparer. It calls visit for each key of the range that may differ,
// with its entry in other and its entry in t. It returns engine.ErrUnsupported if the caller has to
// scan both states instead, for example because that is cheaper. It may have visited some keys by
// then.
func (t *tx) Compare(ctx context.Context, other engine.Tx, r engine.Range, visit func(key string, before, now *engine.Entry) bool) error {
	from, ok := other.(*tx)
	isSameFamily := ok && from.store == t.store && from.family == t.family
	if !isSameFamily || from.indexer() == nil || t.indexer() == nil {
		return engine.ErrUnsupported
	}

	c := comparison{older: from, newer: t}
	goesBackInTime := from.rev > t.rev
	if goesBackInTime {
		c = comparison{older: t, newer: from}
	}
	keys, err := c.keysToCompare(&r)
	if err != nil {
		return err
	}
	c.newer.startPrefetch(keysToRead(keys))

	for _, key := range keys {
		if err := ctx.Err(); err != nil {
			return err
		}
		before, now, err := c.versionsOf(key)
		if err != nil {
			return err
		}
		if goesBackInTime {
			before, now = now, before
		}
		if !visit(t.userKey(key.ikey), from.liveEntry(before), t.liveEntry(now)) {
			break
		}
	}
	return nil
}

// keysToCompare returns the keys of a range that may differ, in the order of the range. It returns
// engine.ErrUnsupported if two scans would cost less than looking at these keys.
func (c comparison) keysToCompare(r *engine.Range) ([]keyToCompare, error) {
	newer := c.newer
	span := newer.span(r)
	if span.From >= span.To {
		return nil, nil
	}

	// A scan of one key shows what a whole scan would cost. It also fails if Redis has evicted a
	// part of the database.
	sample, err := newer.store.backend.Scan(newer.ctx, Scan{Span: span, KeysOnly: true, Limit: 1})
	if err != nil {
		return nil, err
	}
	ikeys, err := c.writtenOrEndedKeys(sample.indexLimit())
	if err != nil {
		return nil, err
	}

	ikeys = slices.DeleteFunc(ikeys, func(ikey string) bool {
		isInRange := span.contains(ikey) && (r.Match == nil || r.Match([]byte(newer.userKey(ikey))))
		return !isInRange
	})
	slices.Sort(ikeys)
	ikeys = slices.Compact(ikeys)
	if r.Reverse {
		slices.Reverse(ikeys)
	}

	keys := make([]keyToCompare, len(ikeys))
	for i, ikey := range ikeys {
		keys[i] = keyToCompare{ikey: ikey, needsRead: !c.logHasNewerVersion(ikey)}
	}
	affordableReads := max(sample.Left/lookupCost, minIndexKeys)
	if len(keysToRead(keys)) > affordableReads {
		return nil, engine.ErrUnsupported
	}
	return keys, nil
}

// writtenOrEndedKeys returns the internal keys that were written after the older state, or have
// ended between the times of the states. They are in no order, and may be repeated. It fills the
// snapshotVersions of both transactions. The index may look at indexLimit keys at most.
func (c comparison) writtenOrEndedKeys(indexLimit int) ([]string, error) {
	earlier, later := inOrder(c.older.now, c.newer.now)
	ended, newest, err := c.newer.indexer().Ended(c.newer.ctx, earlier, later, indexLimit)
	if err != nil {
		return nil, indexError(err)
	}

	// The index describes the newest revision, so the log must be read that far.
	if err := c.older.catchUp(newest); err != nil {
		return nil, err
	}
	if err := c.newer.catchUp(newest); err != nil {
		return nil, err
	}
	return slices.AppendSeq(ended, maps.Keys(c.older.snapshotVersions)), nil
}

func inOrder(a, b time.Time) (earlier, later time.Time) {
	if a.After(b) {
		return b, a
	}
	return a, b
}

// logHasNewerVersion reports whether the log alone determines the version of a key in the newer
// state: either a later write has overwritten that version, or the key has ended by the time of
// that state.
func (c comparison) logHasNewerVersion(ikey string) bool {
	_, wasWrittenLater := c.newer.snapshotVersions[ikey]
	return wasWrittenLater || c.older.hasEnded(ikey, c.newer.now)
}

func keysToRead(keys []keyToCompare) (ikeys []string) {
	for _, key := range keys {
		if key.needsRead {
			ikeys = append(ikeys, key.ikey)
		}
	}
	return ikeys
}

// versionsOf returns the versions of a key in both states.
func (c comparison) versionsOf(key keyToCompare) (older, newer engine.Entry, err error) {
	newer, err = c.newerVersion(key)
	if err != nil {
		return engine.Entry{}, engine.Entry{}, err
	}
	older, wasWritten := c.older.snapshotVersions[key.ikey]
	if !wasWritten {
		return newer, newer, nil
	}
	return older, newer, nil
}

// newerVersion returns the version of a key in the newer state.
func (c comparison) newerVersion(key keyToCompare) (engine.Entry, error) {
	if !key.needsRead {
		if version, wasWrittenLater := c.newer.snapshotVersions[key.ikey]; wasWrittenLater {
			return version, nil
		}
		// The key has ended.
		return engine.Entry{Deleted: true}, nil
	}

	versions, err := c.newer.versions([]string{key.ikey})
	if err != nil {
		return engine.Entry{}, err
	}
	hasVersion := versions[0].Rev != 0
	if !hasVersion {
		// The key was trimmed or evicted, and only a scan can tell which.
		return engine.Entry{}, engine.ErrUnsupported
	}
	return versions[0], nil
}

// userKey removes the transaction's column family from an internal key.
func (t *tx) userKey(ikey string) string { return ikey[len(t.family)+1:] }

// liveEntry returns a version as the caller sees it, or nil if it is deleted or has expired.
func (t *tx) liveEntry(version engine.Entry) *engine.Entry {
	if !version.Live(t.now) {
		return nil
	}
	return new(publicEntry(version, false))
}
