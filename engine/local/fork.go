package local

import (
	"fmt"
	"os"

	"kvsh/engine"
	"kvsh/engine/disk/log"
	"kvsh/engine/disk/manifest"
	"kvsh/engine/history"
	"kvsh/engine/ospath"
	"kvsh/engine/vfs"
)

// This file writes and finds forks, the commits with which a restored database skips revisions; see
// engine.ForkAfter. tidwall/wal numbers the records of a segment consecutively, so a fork is alone
// in its segment, and is written without the library:
//
//	history/00000000000000000001  revisions 1 to 3
//	log/00000000000000000004      the fork, revision 1000412
//	log/00000000000001000413      later commits

var _ history.ForkLister = (*familyTx)(nil)

// forkIfPlanned commits the fork that a restore has planned, if it is due. stamp is the stamp that
// the caller's transaction would have had. The group then continues after the fork.
func (group *commitGroup) forkIfPlanned(db *DB, stamp engine.Stamp) (hasForked bool, err error) {
	if len(group.records) > 0 {
		return false, nil
	}
	rev, isDue := db.writer.man.ForkAfter(group.rev)
	if !isDue {
		return false, nil
	}

	fork := history.ForkCommit(group.rev, rev, stamp)
	return true, group.addFork(db, log.RecordOf(fork, db.identity.Copy))
}

// addFork commits a fork at once, and makes the group continue after it. The group must be empty.
func (group *commitGroup) addFork(db *DB, fork log.Record) error {
	if len(group.records) > 0 {
		return engine.Errorf(engine.ErrBusy, "another transaction of this process is being committed")
	}
	err := db.appendFork(fork)
	group.startAt(&db.writer.mark)
	return err
}

// appendFork writes a fork that follows the newest record, syncs it, and then writes MARK. The
// caller holds the write lock.
func (db *DB) appendFork(fork log.Record) error {
	w := &db.writer
	if err := w.clearLeftoversIfNeeded(db, fork.Rev); err != nil {
		return err
	}
	if err := db.endSegment(); err != nil {
		return fmt.Errorf("write the log: %w", db.dir.WithUserPaths(err))
	}
	w.closeLog()

	before, parityBefore := w.mark, *w.parity
	fork.Prev, fork.Flags = before.Pos.Sum, 0
	if before.Durable >= before.Pos.Rev {
		fork.Flags = log.FlagAllDurable
	}
	encoded, sum := fork.Encode()

	err := writeForkSegments(db.dir, before.Pos, fork.Rev, encoded)
	if err == nil {
		w.mark.Pos = log.Position{Rev: fork.Rev, Sum: sum, Stamp: fork.Stamp, Segment: fork.Rev + 1}
		if fork.DurableBefore() {
			w.mark.Durable, w.mark.SyncedAt = fork.Rev, db.opts.now().UnixMilli()
		}
		w.parity.Add(before.Pos, encoded, db.opts.sizes.segment)
		err = w.writeMark(db)
	}
	if err != nil {
		w.mark, *w.parity = before, parityBefore
		return w.rollBack(db, err)
	}
	return w.ensureLogOpen(db)
}

// writeForkSegments writes a fork to the empty segment at which the log ends. It first creates the
// segment that follows the fork, so that no crash can leave a fork in the last segment, where the
// next record would join it.
func writeForkSegments(dir *vfs.Dir, end log.Position, rev engine.Rev, encoded []byte) error {
	if err := vfs.WriteNew(dir, ospath.Join(log.Dir, log.SegmentName(rev+1)), nil); err != nil {
		return err
	}
	manifest.ShareSegments(dir, end.Segment)
	if err := log.SyncDirs(dir); err != nil {
		return err
	}

	f, err := dir.OpenFile(ospath.Join(log.Dir, log.SegmentName(end.Segment)), os.O_RDWR|vfs.NoFollow, 0)
	if err != nil {
		return err
	}
	_, err = f.WriteAt(log.AppendFrame(nil, encoded), 0)
	return vfs.Finish(f, err)
}

// NextRev returns the revision that the next commit after the state of t gets. Package syncer
// finds the method through an interface of its own.
func (t *familyTx) NextRev() (engine.Rev, error) {
	base, err := t.pinnedBase()
	if err != nil {
		return 0, err
	}
	fork, _ := base.Man.ForkAfter(t.Rev())
	return max(fork, t.Rev()) + 1, nil
}

// Forks implements history.ForkLister. It reads only the segments whose names show that they span
// enough revisions to hold a fork.
func (t *familyTx) Forks(after, upTo engine.Rev) (forks []engine.Commit, err error) {
	if t.db.isSnapshot() {
		return nil, nil
	}
	base, err := t.pinnedBase()
	if err != nil {
		return nil, err
	}
	firsts, err := log.AllSegments(t.db.dir)
	if err != nil {
		return nil, err
	}

	for i := 1; i < len(firsts); i++ {
		first, last := firsts[i-1], firsts[i]-1
		isInRange := last > after && first <= upTo
		if !isInRange || last-first+1 < engine.MinFork {
			continue
		}
		commit, err := base.Commit(t.db.dir, first)
		if err != nil {
			return nil, err
		}
		if commit.Skipped > 0 {
			forks = append(forks, commit)
		}
	}
	return forks, nil
}
