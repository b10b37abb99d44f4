package store

import (
	"context"
	"maps"
	"slices"

	"kvsh/engine"
)

// lookupCost is about how many keys of two scans cost as much as reading one key by name.
const lookupCost = 4

// Compare implements history.Comparer. It returns engine.ErrUnsupported if scanning both states is cheaper.
func (t *tx) Compare(ctx context.Context, other engine.Tx, r engine.Range, f func(key string, before, now *engine.Entry) bool) error {
	from, ok := other.(*tx)
	isSameSpace := ok && from.store == t.store && from.family == t.family
	if !isSameSpace || from.indexer() == nil || t.indexer() == nil {
		return engine.ErrUnsupported
	}

	c := comparison{older: from, newer: t}
	if from.rev > t.rev {
		c.older, c.newer = t, from
	}
	if err := c.plan(&r); err != nil {
		return err
	}

	c.newer.startPrefetch(c.unknown)
	for _, ikey := range c.keys {
		if err := ctx.Err(); err != nil {
			return err
		}
		before, now, err := c.versions(ikey)
		if err != nil {
			return err
		}
		if c.older != from {
			before, now = now, before
		}
		if !f(ikey[len(t.family)+1:], from.ifLive(before), t.ifLive(now)) {
			break
		}
	}
	return nil
}

// A comparison finds the differences of two states without a scan. A key can differ only if it was written after the older
// revision, which the log shows, or if it has expired between the times of the states, which the server's index shows.
type comparison struct {
	older, newer *tx
	keys         []string // that may differ, in order
	unknown      []string // those whose newer version has yet to be read from the server
}

// plan chooses the keys.
func (c *comparison) plan(r *engine.Range) error {
	t := c.newer
	s := t.span(r)
	if s.From >= s.To {
		return nil
	}
	sample, err := t.store.backend.Scan(t.ctx, Scan{Span: s, KeysOnly: true, Limit: 1}) // It fails after an eviction.
	if err != nil {
		return err
	}

	after, upTo := c.older.now, c.newer.now
	if after.After(upTo) {
		after, upTo = upTo, after
	}
	ended, newest, err := t.indexer().Ended(t.ctx, after, upTo, sample.indexLimit())
	if err != nil {
		return indexError(err)
	}
	for _, state := range []*tx{c.older, c.newer} {
		if err := state.catchUp(newest); err != nil {
			return err
		}
	}

	c.keys = slices.DeleteFunc(slices.AppendSeq(ended, maps.Keys(c.older.snapshotVersions)), func(ikey string) bool {
		return !s.contains(ikey) || (r.Match != nil && !r.Match([]byte(ikey[len(t.family)+1:])))
	})
	slices.Sort(c.keys)
	c.keys = slices.Compact(c.keys)
	if r.Reverse {
		slices.Reverse(c.keys)
	}

	for _, ikey := range c.keys {
		_, isInLog := c.newer.snapshotVersions[ikey]
		if !isInLog && !c.older.hasEnded(ikey, c.newer.now) {
			c.unknown = append(c.unknown, ikey)
		}
	}
	if len(c.unknown) > max(sample.Left/lookupCost, minIndexKeys) {
		return engine.ErrUnsupported
	}
	return nil
}

// versions returns the two versions of the next key.
func (c *comparison) versions(ikey string) (older, newer engine.Entry, err error) {
	newer, isInLog := c.newer.snapshotVersions[ikey]
	switch {
	case len(c.unknown) > 0 && c.unknown[0] == ikey:
		c.unknown = c.unknown[1:]
		found, err := c.newer.versions([]string{ikey})
		if err != nil {
			return older, newer, err
		}
		newer = found[0]
		if newer.Rev == 0 { // The key was trimmed or evicted, and only a scan can tell which.
			return older, newer, engine.ErrUnsupported
		}
	case !isInLog:
		newer.Deleted = true
	}
	older, wasWritten := c.older.snapshotVersions[ikey]
	if !wasWritten {
		older = newer
	}
	return older, newer, nil
}

// ifLive returns a version for the caller, or nil if it is deleted or has expired.
func (t *tx) ifLive(e engine.Entry) *engine.Entry {
	if !e.Live(t.now) {
		return nil
	}
	return new(publicEntry(e, false))
}
