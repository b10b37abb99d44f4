package local

import (
	"context"
	"errors"
	"iter"

	"kvsh/engine"
	"kvsh/engine/disk/log"
	"kvsh/engine/disk/table"
	"kvsh/engine/disk/view"
)

// A version is what one commit wrote to one key: a value or a delete. This file lists the versions
// of a key, and looks up the version at a revision.
//
// The history begins at the oldest revision that can still be read. Trimming the history only moves
// that beginning, so older versions stay in the files until a merge drops them or their segment of
// the log is deleted. Versions hides them, and StoredVersions shows them.

// A versionScope says how far back a list of versions goes.
type versionScope int

const (
	versionsInHistory versionScope = iota // to the beginning of history
	versionsOnDisk                        // as far as the files have versions
)

// Versions implements history.Store. Of the versions from before the beginning of history, it
// yields only the version that was current at the beginning, and only if it was a live value then.
// The files may still have others, but which ones depends on earlier merges.
func (db *DB) Versions(ctx context.Context, family, key string) iter.Seq2[engine.Entry, error] {
	return db.versions(ctx, family, key, versionsInHistory)
}

// StoredVersions is like Versions but yields every version that the files still have, including
// versions from before the beginning of history.
func (db *DB) StoredVersions(ctx context.Context, family, key string) iter.Seq2[engine.Entry, error] {
	return db.versions(ctx, family, key, versionsOnDisk)
}

func (db *DB) versions(ctx context.Context, family, key string, scope versionScope) iter.Seq2[engine.Entry, error] {
	return func(yield func(engine.Entry, error) bool) {
		stopped := false
		visit := func(v *table.Version) bool {
			// The last argument leaves the value of a delete nil.
			entry := entryOf(key, v, v.Deleted)
			entry.Deleted = v.Deleted
			stopped = !yield(entry, nil)
			return !stopped
		}

		err := db.viewHistoryFrom(ctx, 0, func(core *txCore) error {
			if err := engine.CheckFamily(family); err != nil {
				return err
			}
			if err := engine.CheckKey(key); err != nil {
				return err
			}

			cursor := newVersionCursor(core, table.AppendKey(nil, family, key), scope)
			return core.retryIfTableVanished(func() error { return cursor.visitRest(ctx, visit) })
		})
		if err != nil && !stopped {
			yield(engine.Entry{}, err)
		}
	}
}

// A versionCursor reads the versions of one key, newest first. It keeps its position, so that it
// can continue in other tables after a merge has deleted a table.
type versionCursor struct {
	core  *txCore
	query table.Query
	scope versionScope

	// Only the versions below this revision remain to be visited.
	below engine.Rev
}

func newVersionCursor(core *txCore, ikey []byte, scope versionScope) versionCursor {
	onlyKey := table.Query{Lo: ikey, Hi: keyAfter(ikey)}
	return versionCursor{core: core, query: onlyKey, scope: scope, below: core.rev + 1}
}

// visitRest calls visit with the remaining versions, until it returns false.
func (c *versionCursor) visitRest(ctx context.Context, visit func(*table.Version) bool) error {
	src, err := c.open(ctx)
	if err != nil {
		return err
	}
	defer src.Close()

	man := c.core.base.Man
	beginning := man.FirstReadable()
	for src.Next() {
		if err := ctx.Err(); err != nil {
			return err
		}
		v := src.Cur()
		if v.Rev >= c.below {
			continue
		}
		c.below = v.Rev

		if c.scope == versionsInHistory && v.Rev <= beginning {
			// This version was current at the beginning of history, so the list ends with it. It is
			// included only if it was a live value then. SeenAt returns the time of the stamp, or
			// now if that is earlier.
			if v.Live(man.HistoryStamp.SeenAt(c.core.now).UnixMilli()) {
				visit(v)
			}
			return nil
		}
		if !visit(v) {
			return nil
		}
	}
	return src.Err()
}

// open returns the versions of the key, including any that were visited before.
func (c *versionCursor) open(ctx context.Context) (table.Source, error) {
	const reverse = false
	sources, err := c.core.base.Sources(&c.query, c.core.rev)
	if err != nil {
		return nil, err
	}

	if c.scope == versionsOnDisk {
		trimmed, err := c.core.trimmedVersions(ctx, &c.query)
		if err != nil {
			table.Merge(sources, reverse).Close()
			return nil, err
		}
		sources = append(sources, table.FromSlice(trimmed, reverse))
	}
	return table.Merge(sources, reverse), nil
}

// trimmedVersions returns the sorted versions of a range in the records that are no longer part of
// the history. Such records stay on the disk until their whole segment is removed, which may be
// after a merge has dropped their versions from the tables.
func (c *txCore) trimmedVersions(ctx context.Context, query *table.Query) (found []table.Version, err error) {
	lastTrimmed := c.base.Man.FirstReadable()
	if lastTrimmed == 0 || c.db.isSnapshot() {
		return nil, nil
	}
	firsts, err := log.AllSegments(c.db.dir)
	if err != nil {
		return nil, err
	}

	var ikey []byte
	collect := func(r *log.Record) error {
		return r.Each(func(op *log.Operation) error {
			ikey = table.AppendKey(ikey[:0], op.Family, op.Key)
			if op.Op != log.OpIngest && query.Has(ikey) {
				found = append(found, view.CopyVersion(view.VersionOf(r, op)))
			}
			return nil
		})
	}

	// Read each segment by itself, because some of them may have been removed.
	for i, first := range firsts {
		end := lastTrimmed
		if i+1 < len(firsts) {
			end = min(lastTrimmed, firsts[i+1]-1)
		}
		err := view.Records(ctx, c.db.dir, first, end, collect)
		if err != nil && !errors.Is(err, engine.ErrHistoryGone) {
			return nil, err
		}
	}
	table.Sort(found)
	return found, nil
}

// VersionAt implements history.Tx. It returns the version of a key at a revision, even if that is a
// delete or has expired.
func (t *familyTx) VersionAt(family, key string, at engine.Rev) (engine.Entry, error) {
	v, err := t.versionAt(table.AppendKey(nil, family, key), at)

	// The value is a copy already, so entryOf need not copy it.
	const keysOnly = true
	e := entryOf(key, &v, keysOnly)
	e.Value, e.Deleted = v.Value, v.Deleted
	return e, err
}

// versionAt returns a copy of the version of a key that was current at a revision. If there is
// none, it returns a delete.
func (c *txCore) versionAt(ikey []byte, at engine.Rev) (table.Version, error) {
	var v table.Version
	ok, err := c.lookupInSequence(ikey, at, &v)
	if err != nil || !ok {
		return table.Version{Deleted: true}, err
	}
	return view.CopyVersion(v), nil
}
