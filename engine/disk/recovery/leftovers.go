package recovery

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"time"

	"kvsh/engine"
	"kvsh/engine/disk/log"
	"kvsh/engine/disk/manifest"
	"kvsh/engine/disk/table"
	"kvsh/engine/vfs"
)

// The log is a series of segment files, each named after its first revision. They are written in
// log/, and move to history/ once they are flushed to the tables.
//
// If somebody copies an older state of a database over a newer one, with cp for example, the files
// that only the newer state had stay behind. Such a segment in history/ is a leftover. It holds
// revisions that the log will assign again, under a name that the log may need again, so a writer
// moves it to quarantine/.

// LeftoverReason is the explanation that messages and repair.log give for leftover records.
const LeftoverReason = "left over from a newer state that was overwritten with an older copy"

// Leftovers returns the first revision of each leftover in history/.
//
// A segment belongs in history/ if the tables have all of its records. The name of the next segment
// usually shows that. If it does not, the segment may be a leftover, or the file after it may be
// missing. isLeftover tells the two apart.
func (e *LogEnd) Leftovers(dir *vfs.Dir) (leftovers []engine.Rev, err error) {
	history, err := log.ListHistory(dir)
	if err != nil {
		return nil, err
	}
	all := slices.Concat(history, e.Firsts)
	slices.Sort(all)

	for _, first := range history {
		// A segment ends before the next one begins, so the next segment's name bounds its last
		// revision without reading it.
		next, _ := slices.BinarySearch(all, first+1)
		isKnownFlushed := next < len(all) && all[next] <= e.Man.Flushed.Rev+1
		if isKnownFlushed {
			continue
		}
		isLeftover, err := e.isLeftover(dir, first)
		if err != nil {
			return nil, err
		}
		if isLeftover {
			leftovers = append(leftovers, first)
		}
	}
	return leftovers, nil
}

// isLeftover decides by the last revision in a segment of history/. The segment is a leftover if
// that revision is past the end of the log, or is also in a current segment of log/. Otherwise it
// may be the only file with some committed transactions, so it must stay where it is:
//
//	                  history/   log/
//	past the end      [11..20]   [1..7]            leftover
//	also in log/      [1..5]     [1..7]            leftover
//	before a gap      [1..5]     [11..17]          kept: the file with 6..10 is missing
//	inside a gap      [6..10]    [1..5] [11..17]   kept: it was put back into the wrong folder
func (e *LogEnd) isLeftover(dir *vfs.Dir, first engine.Rev) (bool, error) {
	if first > e.End.Rev {
		return true, nil
	}
	last, err := log.LastRev(context.Background(), dir, &log.Segment{Folder: log.HistoryDir, First: first})
	if err != nil {
		return false, err
	}
	last = max(last, first) // If no record can be read, only the name is known.
	if last > e.End.Rev {
		return true, nil
	}

	// Only the last segment of log/ that begins at or before that revision can have it.
	later, _ := slices.BinarySearch(e.Firsts, last+1)
	if later == 0 {
		return false, nil
	}
	inLog := &log.Segment{Folder: log.Dir, First: e.Firsts[later-1]}
	lastInLog, err := log.LastRev(context.Background(), dir, inLog)
	if err != nil {
		return false, err
	}

	// An interrupted move, or a copy that rsync has updated, leaves flushed segments in log/ too.
	// So the segment in log/ counts only if it has unflushed records, or if the log ends in it.
	isCurrent := lastInLog > e.Man.Flushed.Rev || inLog.First == e.End.Segment
	return isCurrent && lastInLog >= last, nil
}

// mayHaveLeftovers reports whether history/ must be listed before the next record is appended.
// Listing it takes longer than a commit if it has thousands of segments.
//
// A newer state usually leaves other traces when an older one is copied over it: its last segment
// is still in log/, after the end in MARK, or history/ has segments of the older log/. Without such
// traces, a leftover is harmless until the log reaches its first revision, so it is enough to look
// for the names that the next record and the segment after it could have.
func (e *LogEnd) mayHaveLeftovers(dir *vfs.Dir) bool {
	markMatchesFiles := e.Current &&
		e.Mark.Generation == e.Man.Generation &&
		e.Mark.Pos.Segment == slices.Max(e.Firsts)
	needsCleanup := e.Torn != nil || e.Stale != nil
	if !markMatchesFiles || needsCleanup {
		return true
	}

	firsts := append(slices.Clone(e.Firsts), e.End.Rev+1, e.End.Rev+2)
	return slices.ContainsFunc(firsts, func(first engine.Rev) bool {
		_, err := dir.Stat(segmentPath(log.HistoryDir, first))
		return !errors.Is(err, fs.ErrNotExist)
	})
}

// ClearLeftovers moves the leftovers in history/ and tables/ to quarantine/, and calls notify for
// each. The caller holds the write lock, man is the current manifest, and the log ends at end.
func ClearLeftovers(dir *vfs.Dir, man *manifest.Manifest, end log.Position, now time.Time, notify func(engine.Notice)) error {
	if err := quarantineLeftovers(dir, man, end, now, notify); err != nil {
		return fmt.Errorf("clear %s: %w", log.HistoryDir, err)
	}
	if err := QuarantineTables(dir, man, man, end, now, notify); err != nil {
		return fmt.Errorf("clear %s: %w", table.Dir, err)
	}
	return nil
}

func quarantineLeftovers(dir *vfs.Dir, man *manifest.Manifest, end log.Position, now time.Time, notify func(engine.Notice)) error {
	firsts, _, err := log.ListSegments(dir, log.Dir)
	if err != nil {
		return err
	}
	e := LogEnd{Man: man, Firsts: firsts, End: end}
	leftovers, err := e.Leftovers(dir)
	if err != nil {
		return err
	}

	for _, first := range leftovers {
		path := segmentPath(log.HistoryDir, first)
		data, err := log.ReadSegmentFrom(dir, path, 0)
		if err != nil {
			return err
		}
		if err := manifest.Quarantine(dir, path, 0, data, LeftoverReason, now); err != nil {
			return err
		}
		if err := dir.Remove(path); err != nil {
			return err
		}
		text := fmt.Sprintf("%s: %s: %s", path, LeftoverReason, Kept)
		notify(engine.Notice{Kind: engine.NoticeQuarantined, Text: text})
	}
	return nil
}
