package local

import (
	"context"
	"errors"
	"slices"
	"sort"
	"time"

	"kvsh/engine"
	"kvsh/engine/disk/log"
	"kvsh/engine/disk/view"
	"kvsh/engine/history"
)

// This file finds the revision that was current at a time. An engine.RevFinder decides that from
// the stamps (commit times), which it gets in the order of the revisions. The code here reads as
// few of them from the log as the finder needs.
//
// The log is a series of segments, each named after its first revision. Normally the stamps ascend,
// so a binary search over the first records of the segments finds the right segment. If the clock
// was set back, the time may occur more than once, and the first record of every segment is read.

// revAt returns the last revision that is dated at or before t, among the revisions that core can
// read. It also returns the other candidates, as engine.RevFinder.Find does.
func (db *DB) revAt(ctx context.Context, core *txCore, t time.Time) (engine.Rev, *engine.AmbiguousTimeError, error) {
	first, begin, err := db.oldestReadable(core)
	if err != nil {
		return 0, nil, err
	}
	hasNoCommit := first == 0
	if t.After(core.now) || hasNoCommit {
		return 0, nil, history.NoStateAt(t, core.now, first, begin)
	}

	newest := log.Position{Rev: core.rev}
	newest.Stamp, err = db.stampOf(core.base, core.rev)
	if err != nil {
		return 0, nil, err
	}
	finder := engine.NewRevFinder(t, core.now, first, begin)
	if err := db.searchTime(ctx, finder, t, log.Position{Rev: first, Stamp: begin}, newest); err != nil {
		return 0, nil, err
	}

	found, ambiguity := finder.Find()
	isBeforeHistory := found == 0

	// A repair may have made up the stamps around the result. That is irrelevant only if the time
	// lies in history that was trimmed.
	isInTrimmedHistory := isBeforeHistory && first > 1
	if !isInTrimmedHistory {
		if err := core.checkTimeKnown(ctx, t, found); err != nil {
			return found, nil, err
		}
	}
	if isBeforeHistory {
		return 0, nil, history.NoStateAt(t, core.now, first, begin)
	}
	return found, ambiguity, nil
}

// searchTime passes the commits after from and up to newest to a finder that searches for t. It
// goes from the first record of one segment to the first record of the next, and reads the records
// between them only if the finder needs them.
func (db *DB) searchTime(ctx context.Context, finder *engine.RevFinder, t time.Time, from, newest log.Position) error {
	if from.Rev == newest.Rev {
		return nil
	}

	segments, err := log.AllSegments(db.dir)
	if err != nil {
		return err
	}
	segments = slices.DeleteFunc(segments, func(first engine.Rev) bool { return first <= from.Rev || first >= newest.Rev })
	areTimesInOrder := !newest.Stamp.SetBackSince(from.Stamp)
	if areTimesInOrder {
		segments, err = db.segmentsAround(t, segments)
		if err != nil {
			return err
		}
	}

	for _, first := range segments {
		stamp, err := db.firstStamp(first)
		if err != nil {
			return err
		}
		if stamp == trimmedStamp {
			continue
		}
		if err := db.addCommits(ctx, finder, from.Rev, first, stamp); err != nil {
			return err
		}
		from.Rev = first
	}
	return db.addCommits(ctx, finder, from.Rev, newest.Rev, newest.Stamp)
}

// segmentsAround returns the last of the segments that begins at or before t, and the first that
// begins after t, as far as they exist. It uses binary search, so their times must be in order.
func (db *DB) segmentsAround(t time.Time, segments []engine.Rev) ([]engine.Rev, error) {
	// sort.Search cannot fail, so the errors are collected and checked afterwards.
	var errs []error
	firstLater := sort.Search(len(segments), func(i int) bool {
		stamp, err := db.firstStamp(segments[i])
		errs = append(errs, err)
		return stamp.Time().After(t)
	})
	if err := errors.Join(errs...); err != nil {
		return nil, err
	}

	start := max(firstLater-1, 0)
	end := min(firstLater+1, len(segments))
	return segments[start:end], nil
}

// addCommits advances the finder from revision after to revision last, whose stamp is lastStamp. It
// reads the commits between them only if the finder needs them.
func (db *DB) addCommits(ctx context.Context, finder *engine.RevFinder, after, last engine.Rev, lastStamp engine.Stamp) error {
	if !finder.Needs(lastStamp) {
		finder.Add(last, lastStamp)
		return nil
	}
	return view.Records(ctx, db.dir, after+1, last, func(r *log.Record) error {
		finder.Add(r.Rev, r.Stamp)
		return nil
	})
}

// trimmedStamp stands for the stamp of a record that is no longer kept. It is before all others.
const trimmedStamp engine.Stamp = 0

// firstStamp returns the stamp of the first record of a segment, or trimmedStamp.
func (db *DB) firstStamp(first engine.Rev) (stamp engine.Stamp, err error) {
	start := view.AfterRev(first - 1)
	start.Segment = first
	in := view.RecordReader{Dir: db.dir, At: start}
	err = in.UpTo(context.Background(), first, func(r *log.Record) error {
		stamp = r.Stamp
		return nil
	})
	if errors.Is(err, engine.ErrHistoryGone) {
		err = nil
	}
	return stamp, err
}
