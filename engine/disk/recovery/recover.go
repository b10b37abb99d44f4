package recovery

import (
	"fmt"
	"time"

	"kvsh/engine"
	"kvsh/engine/disk/log"
	"kvsh/engine/disk/manifest"
	"kvsh/engine/disk/table"
	"kvsh/engine/vfs"
)

// Kept ends every notice that says that bytes were moved to quarantine/.
const Kept = "kept in " + manifest.QuarantineDir + "/"

// Recover repairs the end of the log so that a writer can append to it, and returns that end. It
// removes a torn tail, rewrites a stale manifest file, and finishes the syncs that a crash may have
// prevented. It calls notify for the bytes that it removes and for lost transactions. If the log is
// damaged, it returns the error of [Inspect].
//
// boot identifies the current boot of the machine, and now dates the lines of repair.log. The
// caller holds the write lock. Before it appends more than one record, it must also call
// [ClearLeftovers].
func Recover(dir *vfs.Dir, boot vfs.BootID, now time.Time, notify func(engine.Notice)) (*LogEnd, error) {
	if err := manifest.MakeFolders(dir, log.HistoryDir, table.Dir); err != nil {
		return nil, err
	}
	if err := UnshareFiles(dir); err != nil {
		return nil, err
	}

	e, err := Inspect(dir, boot)
	if err != nil {
		return nil, err
	}

	// Clean up after a crash, or after an older copy was put over the database.
	if e.Stale != nil {
		if err := manifest.Write(dir, e.Man); err != nil {
			return nil, err
		}
		_ = dir.Remove(manifest.UnfinishedFile) // A crash may have left this file.
	}
	if e.mayHaveLeftovers(dir) {
		if err := ClearLeftovers(dir, e.Man, e.End, now, notify); err != nil {
			return nil, err
		}
	}
	if e.Torn != nil {
		if err := e.cutTornTail(dir, now, notify); err != nil {
			return nil, fmt.Errorf("cut the torn tail: %w", err)
		}
	}

	e.warnOfLosses(notify)
	if err := e.syncLog(dir); err != nil {
		return nil, err
	}
	if err := e.syncNames(dir); err != nil {
		return nil, err
	}
	return e, nil
}

// warnOfLosses reports the transactions that are lost, or may be. Recovery cannot bring them back.
func (e *LogEnd) warnOfLosses(notify func(engine.Notice)) {
	if e.Lost > e.End.Rev {
		text := fmt.Sprintf("revisions %d to %d were lost in a power failure, because fsync was not \"always\"",
			e.End.Rev+1, e.Lost)
		notify(engine.Notice{Kind: engine.NoticeWarning, Text: text})
	}
	if !e.hasMark() {
		text := fmt.Sprintf("MARK: %s: rewritten from the log, which ends at revision %d; "+
			"if there were later transactions, they are lost", e.MarkBad, e.End.Rev)
		notify(engine.Notice{Kind: engine.NoticeWarning, Text: text})
	}
}

// syncLog finishes the syncs of the log that a crash may have prevented, because the next commit
// builds on this state.
func (e *LogEnd) syncLog(dir *vfs.Dir) error {
	if !e.Current {
		// MARK is not exact, so any record after the last one that is known to be durable may be
		// only in the page cache.
		durable := e.Man.Flushed.Rev
		if e.hasMark() {
			durable = max(durable, e.Mark.Durable)
		}
		return MakeDurable(dir, durable, e.End)
	}

	// The writer that created the last segment may have died before it synced the folder.
	isSegmentEmpty := e.End.Offset == 0
	if isSegmentEmpty || e.Torn != nil {
		return log.SyncDirs(dir)
	}
	return nil
}

// syncNames syncs the directory of the database if MANIFEST may be new, or if a repair may have
// written MARK. The process that wrote the file may have been killed before it synced the
// directory, and a power failure could then undo the change.
func (e *LogEnd) syncNames(dir *vfs.Dir) error {
	hasCommitSinceFlush := e.End.Rev != e.Man.Flushed.Rev
	if e.Current && hasCommitSinceFlush {
		return nil
	}
	if err := dir.SyncDir("."); err != nil {
		return err
	}

	// If this database has just replaced another, its own name may not be durable either.
	// Errors are ignored, because a writer may have no access to the parent.
	_ = dir.SyncDir("..")
	return nil
}
