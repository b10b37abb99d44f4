package local

import (
	"bytes"
	"context"
	"runtime/debug"

	"kvsh/engine"
	"kvsh/engine/log"
	"kvsh/engine/manifest"
	"kvsh/engine/table"
	"kvsh/engine/vfs"
	"kvsh/engine/view"
)

// An eraser copies a database without the values of some keys, for Forget. It copies the tables
// first, where it sees all versions of a key together, and then makes the same changes to the
// records of the log. For each version of an erasable key, newest first, the first matching row
// applies:
//
//	a delete (tombstone)                        copied
//	a value written after upTo                  copied
//	the live value at upTo, with forgetEarlier  copied
//	a value older than a version in the copy    dropped, and recorded as an engine.Erasure
//	a value with an expiry                      replaced by a delete with the same revision
//	any other value                             dropped without a trace
//
// An erasure tells readers of old revisions that the value is unknown, not absent. None is recorded
// for the reserved families, which hold kvsh's own data.
type eraser struct {
	ctx      context.Context
	dir      *vfs.Dir // the directory of the copy
	opts     *Options
	identity manifest.Identity

	// The values that were written to erasable keys up to revision upTo are erased. The scope says
	// whether that includes the values that are current at upTo.
	isErasable func(family, key string) bool
	upTo       engine.Rev
	scope      forgetScope

	// copyTables makes these decisions, and copyRecords follows them. Both maps lead from an
	// internal key (the column family, NUL and the key) to the revision of a write.
	keptValues    map[string]engine.Rev // the current values that forgetEarlier keeps
	expiredWrites map[string]engine.Rev // the last writes that have an expiry, and become deletes

	// These findings go into the manifest of the copy.
	erasures       []engine.Erasure
	hasPlaceholder bool // whether a copied record is a placeholder for one that a repair lost
}

// copyDatabase copies the tables and the log of old to e.dir. It returns the manifest of the copy,
// which the caller must write.
func (e *eraser) copyDatabase(old *vfs.Dir) (man *manifest.Manifest, err error) {
	defer table.CatchFault(&err, debug.SetPanicOnFault(true))

	// Only the directory and the table cache of this DB are used. The cache is emptied at the end.
	from := &DB{dir: old}
	from.cache.Dir = old
	defer from.cache.Keep(func(uint64) bool { return false })
	base, end, err := view.Load(old, e.identity, e.opts.backupOptions().BootOf(old), nil, &from.cache)
	if err != nil {
		return nil, err
	}
	defer base.Release()

	if err := manifest.MakeFolders(e.dir, table.Dir, log.HistoryDir); err != nil {
		return nil, err
	}
	man = base.Man.Clone()
	man.Settings = man.SettingsFor(manifest.AfterErasure)
	man.Merge = nil
	man.Tables, err = e.copyTables(base, end.Rev)
	if err != nil {
		return nil, err
	}
	man.SetErasures(append(man.Erasures(), e.erasures...))

	// The tail of the old log is now in the tables. As in a flush, its commits must advance the
	// proven time (engine.Passed), by which retention measures age. Otherwise frequent forgets
	// could keep the history from ever aging.
	tail, err := from.readTail(e.ctx, man, end.Rev, nil)
	if err != nil {
		return nil, err
	}
	man.SetPassed(tail.provenTime)

	// The checksum of the last record is unknown (NoSum) until copyRecords has rewritten it.
	man.Flushed = log.Position{Rev: end.Rev, Stamp: end.Stamp, NoSum: true}
	if end.Rev >= man.HistoryFrom {
		err = e.copyRecords(from, man)
	}
	return man, err
}

// erases reports whether the value that revision at wrote to a key must be erased.
func (e *eraser) erases(ikey []byte, at engine.Rev) bool {
	family, key := table.SplitKey(ikey)
	isCovered := at <= e.upTo && e.isErasable(string(family), string(key))
	return isCovered && at != e.keptValues[string(ikey)]
}

// copyTables writes the versions in the old tables and in the tail of the log to one sorted run of
// tables, except for the erased values. at is the newest revision.
func (e *eraser) copyTables(base *view.Base, at engine.Rev) ([]manifest.TableLine, error) {
	sources, err := base.Sources(&table.Query{}, at)
	if err != nil {
		return nil, err
	}
	w := manifest.RunWriter{Dir: e.dir, Database: e.identity.ID, Kind: table.KindMerge, Created: e.opts.now(), Run: 1}
	defer w.Close()

	copier := versionCopier{eraser: e, out: &w}
	if err := table.Each(e.ctx, table.Merge(sources, false), copier.add); err != nil {
		return nil, err
	}
	if err := w.Rename(); err != nil {
		return nil, err
	}
	return w.Tables, nil
}

// A versionCopier copies the versions that an eraser does not erase. They must arrive in key order,
// and newest first within a key.
type versionCopier struct {
	*eraser
	out *manifest.RunWriter

	previousRev    engine.Rev // the revision of the version that arrived last
	lastCopiedKey  []byte     // the key of the version that was written last
	lastCurrentKey []byte     // the last key whose current version keepIfCurrent has seen
}

// add copies a version, drops it, or replaces it with a delete.
func (c *versionCopier) add(v *table.Version) error {
	newerRev := c.previousRev
	c.previousRev = v.Rev
	if c.scope == forgetEarlier {
		c.keepIfCurrent(v)
	}
	if v.Deleted || !c.erases(v.Key, v.Rev) {
		return c.write(v)
	}

	hasNewerVersion := bytes.Equal(v.Key, c.lastCopiedKey)
	if hasNewerVersion {
		c.recordErasure(v, newerRev)
		return nil
	}
	if v.Expires == 0 {
		// The caller has not deleted the key, so even its name is erased.
		return nil
	}

	// The key ends by expiry and not by a delete. Other copies of the database may have an earlier
	// value, so they must still learn that the key is gone. The delete keeps the revision and the
	// stamp of the write, because a delete with a new stamp would win over their later writes.
	c.expiredWrites[string(v.Key)] = v.Rev
	return c.write(&table.Version{Key: v.Key, Rev: v.Rev, Stamp: v.Stamp, Origin: v.Origin, Deleted: true})
}

func (c *versionCopier) write(v *table.Version) error {
	c.lastCopiedKey = append(c.lastCopiedKey[:0], v.Key...)
	return c.out.Add(v)
}

// keepIfCurrent adds v to keptValues if it is the version of an erasable key at upTo, and is live.
func (c *versionCopier) keepIfCurrent(v *table.Version) {
	isOlder := bytes.Equal(v.Key, c.lastCurrentKey)
	if isOlder || !c.erases(v.Key, v.Rev) {
		return
	}
	c.lastCurrentKey = append(c.lastCurrentKey[:0], v.Key...)
	if v.Live(c.opts.now().UnixMilli()) {
		c.keptValues[string(v.Key)] = v.Rev
	}
}

// maxErasures is how many erased values of a key are recorded one by one. The last entry also
// covers all earlier values.
const maxErasures = 8

// recordErasure adds an erased version to e.erasures. end is the revision of the next newer
// version.
func (e *eraser) recordErasure(v *table.Version, end engine.Rev) {
	family, key := table.SplitKey(v.Key)
	erasure := engine.Erasure{Family: string(family), Key: string(key), First: v.Rev, Last: v.Rev, End: end}
	if engine.IsReserved(erasure.Family) {
		return
	}

	// The erasures of a key are consecutive and newest first, so the last entry is its oldest.
	n := len(e.erasures)
	isKeyAtLimit := n >= maxErasures && e.erasures[n-maxErasures].Key == erasure.Key
	if isKeyAtLimit {
		e.erasures[n-1].First = v.Rev
	} else {
		e.erasures = append(e.erasures, erasure)
	}
}

// copyRecords copies the records of the history without the values of the forgotten keys, and
// stores their size and last checksum in man. A record may become empty, but it stays, because
// every revision needs one.
func (e *eraser) copyRecords(from *DB, man *manifest.Manifest) error {
	var (
		encoded []byte
		ops     []log.Operation
		lastSum uint32 // The first record gets 0, which means that the previous checksum is unknown.
	)
	man.HistoryBytes = 0
	w := log.HistoryWriter{Dir: e.dir}

	err := view.Records(e.ctx, from.dir, man.HistoryFrom, man.Flushed.Rev, func(r *log.Record) (err error) {
		e.hasPlaceholder = e.hasPlaceholder || r.IsPlaceholder()
		ops, err = e.appendSurvivors(ops[:0], r)
		if err != nil {
			return err
		}

		copied := *r
		copied.Prev = lastSum
		encoded, lastSum = log.AppendRecord(encoded[:0], &copied, ops)
		man.HistoryBytes += log.FrameSize(len(encoded))
		for i := range ops {
			// Tables that a record has added count as history too. Other operations have the size
			// 0.
			man.HistoryBytes += ops[i].Table.Size
		}
		return w.Add(r.Rev, encoded)
	})
	if err != nil {
		return err
	}

	man.Flushed.Sum, man.Flushed.NoSum = lastSum, false
	return w.Finish()
}

// appendSurvivors appends the operations of r to ops, without the erased values. A write in
// expiredWrites becomes a delete.
func (e *eraser) appendSurvivors(ops []log.Operation, r *log.Record) ([]log.Operation, error) {
	err := r.Each(func(op *log.Operation) error {
		ikey := table.AppendKey(nil, op.Family, op.Key)
		hasValue := op.Op != log.OpIngest && op.Op != log.OpDelete
		switch {
		case !hasValue || !e.erases(ikey, r.Rev):
			ops = append(ops, *op)
		case e.expiredWrites[string(ikey)] == r.Rev:
			ops = append(ops, log.Operation{Op: log.OpDelete, Family: op.Family, Key: op.Key})
		}
		return nil
	})
	return ops, err
}
