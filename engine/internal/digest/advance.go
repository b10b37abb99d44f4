package digest

import (
	"bytes"
	"context"
	"errors"
	"time"

	"kvsh/engine"
	"kvsh/engine/disk/table"
	"kvsh/engine/disk/view"
)

// This file brings a Digest up to a later revision without reading all keys. A digest is a sum of
// one hash for each key, so it is enough to add the new version of each changed key, and to
// subtract its old version.
//
// Finding an old version in the tables (a view.Base) may take a read from the disk. So the work has
// a deadline. It proceeds in key order, and a later call resumes at the key where it stopped. Here
// a digest advances from revision 10 to 20, and runs out of time at key m:
//
//	keys                a ......... l   m ......... z
//	Progress.Digest     revision 10     revision 10
//	Progress.partial    revision 20     revision 10
//	                                    ^ Progress.resumeKey

// A Progress holds a complete digest, and possibly a partly computed one for a later revision.
type Progress struct {
	Digest
	partial   Digest // zero if no work is left
	resumeKey string // the first internal key that partial still has at the old revision
}

func (p Progress) hasPartial() bool { return p.partial.Rev != 0 }

// maxCatchUp limits the work that Advance takes on if the digest is missing, or is far behind. If
// the tables with newer changes hold more versions than this, Advance does not begin, and the
// database gets its digest from a compaction.
const maxCatchUp = 1 << 20

var errDeadline = errors.New("the digest is out of time")

// Advance returns the digest of the target revision, or the progress toward it at the deadline. It
// begins with the progress that is stored in the manifest of tables. unflushed, if not nil, returns
// a source with the versions that are only in the log so far.
//
// If Advance cannot read what it needs, or the stored digest is too far behind (see maxCatchUp), it
// returns the newest complete digest that it has. That digest is still true of its own revision.
func Advance(
	ctx context.Context, tables *view.Base, target engine.Rev, unflushed func(table.Query) table.Source, deadline time.Time,
) Progress {
	progress := storedProgress(tables.Man)
	if !progress.hasPartial() && sizeOfTablesAfter(tables, progress.Rev) > maxCatchUp {
		return progress
	}

	// If an earlier call has left a partial digest, the first round finishes it, and a second round
	// continues from there to the target.
	a := advancer{tables: tables, unflushed: unflushed, deadline: deadline}
	for progress.Rev < target {
		if !progress.hasPartial() {
			progress.partial = Digest{Rev: target, Keys: progress.Keys, Sum: progress.Sum}
		}
		next, err := a.finishPartial(ctx, progress)
		if errors.Is(err, errDeadline) {
			return next
		}
		if err != nil {
			return Progress{Digest: progress.Digest}
		}
		progress = next
	}
	return progress
}

// sizeOfTablesAfter returns the number of versions in the tables that have changes after rev.
func sizeOfTablesAfter(tables *view.Base, rev engine.Rev) (versions int64) {
	for _, line := range tables.Man.Tables {
		if line.MaxRev > rev {
			versions += line.Ref.Entries
		}
	}
	return versions
}

// An advancer holds the arguments of one call of Advance.
type advancer struct {
	tables    *view.Base
	unflushed func(table.Query) table.Source
	deadline  time.Time
}

// finishPartial applies the remaining changes to p.partial, and returns it as the complete digest.
// If time runs out, it returns the progress so far together with errDeadline.
func (a *advancer) finishPartial(ctx context.Context, p Progress) (Progress, error) {
	oldRev, newRev := p.Rev, p.partial.Rev
	changes := a.changesAfter(oldRev, p.resumeKey)
	oldState := stateCursor{tables: tablesAfter(a.tables, 0), at: oldRev}
	defer oldState.close()

	var work workCounter
	var previousKey []byte
	err := table.Each(ctx, changes, func(v *table.Version) error {
		// The versions of a key come newest first, and only the newest one up to newRev counts.
		// table.Latest would do the same, but costs more for each key.
		if v.Rev > newRev || bytes.Equal(v.Key, previousKey) {
			return nil
		}
		previousKey = v.Key

		isClockCheckDue := work.addKey(oldState.blockReads)
		if isClockCheckDue && time.Now().After(a.deadline) {
			p.resumeKey = string(v.Key)
			return errDeadline
		}

		if v.Rev <= oldRev {
			// The key has not changed. It only shares a table with keys that have.
			return nil
		}
		old, err := oldState.find(v.Key)
		p.partial.replace(old, v)
		return err
	})
	if err != nil {
		return p, err
	}
	return Progress{Digest: p.partial}, nil
}

// changesAfter returns the versions after a revision, without their values, from firstKey on. The
// source may also have older versions.
func (a *advancer) changesAfter(rev engine.Rev, firstKey string) table.Source {
	query := table.Query{Lo: []byte(firstKey), KeysOnly: true}
	var sources []table.Source
	if a.unflushed != nil {
		sources = append(sources, a.unflushed(query))
	}

	// Leave out an empty source, because a merge of a single source costs nothing.
	flushed := tablesAfter(a.tables, rev)
	if len(flushed.Runs) > 0 {
		sources = append(sources, flushed.Source(query))
	}
	return table.Merge(sources, false)
}

// Advance ignores its deadline until it has done a minimum of work. So it makes progress on a busy
// machine, and never leaves the digest of a small database behind.
const (
	keysPerClockCheck = 1 << 16
	minBlockReads     = 32
)

// A workCounter decides when to look at the clock: once in keysPerClockCheck keys, and after each
// read of a block beyond the first minBlockReads.
type workCounter struct {
	keys       int
	blockReads int
}

// addKey counts a key, given the total number of block reads so far.
func (w *workCounter) addKey(blockReads int) (isClockCheckDue bool) {
	w.keys++
	isClockCheckDue = w.keys%keysPerClockCheck == 0 || blockReads > max(w.blockReads, minBlockReads)
	w.blockReads = blockReads
	return isClockCheckDue
}
