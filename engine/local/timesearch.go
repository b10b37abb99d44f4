package local

import (
	"context"
	"errors"
	"slices"
	"sort"
	"time"

	"kvsh/engine"
	"kvsh/engine/history"
	"kvsh/engine/log"
	"kvsh/engine/view"
)

// revAt is RevAt for the state that core reads.
func (db *DB) revAt(ctx context.Context, core *txCore, t time.Time) (engine.Rev, error) {
	first, begin, err := db.oldestReadable(core)
	if err != nil {
		return 0, err
	}
	if t.After(core.now) || first == 0 {
		return 0, history.NoStateAt(t, core.now, first, begin)
	}

	newest := log.Position{Rev: core.rev}
	newest.Stamp, err = db.stampOf(core.base, core.rev)
	if err != nil {
		return 0, err
	}
	finder := engine.NewRevFinder(t, core.now, first, begin)
	if err := db.searchTime(ctx, finder, t, log.Position{Rev: first, Stamp: begin}, newest); err != nil {
		return 0, err
	}

	found := finder.Find(ctx)
	if found != 0 || first == 1 {
		if err := core.checkTimeKnown(ctx, t, found); err != nil {
			return found, err
		}
	}
	if found == 0 {
		return 0, history.NoStateAt(t, core.now, first, begin)
	}
	return found, nil
}

// searchTime adds the commits after from and up to newest to a search for t. It reads the first record of each segment, and
// the other records only if the search needs them. If the clock was never set back, it finds the segment with t by binary
// search.
func (db *DB) searchTime(ctx context.Context, finder *engine.RevFinder, t time.Time, from, newest log.Position) error {
	if from.Rev == newest.Rev {
		return nil
	}

	firsts, err := log.AllSegments(db.dir)
	if err != nil {
		return err
	}
	firsts = slices.DeleteFunc(firsts, func(rev engine.Rev) bool { return rev <= from.Rev || rev >= newest.Rev })
	if !newest.Stamp.SetBackSince(from.Stamp) {
		later := sort.Search(len(firsts), func(i int) bool {
			stamp, e := db.firstStamp(firsts[i])
			err = errors.Join(err, e)
			return stamp.Time().After(t)
		})
		if err != nil {
			return err
		}
		firsts = firsts[max(later-1, 0):min(later+1, len(firsts))]
	}

	for _, rev := range append(firsts, newest.Rev) {
		next := newest
		if rev < newest.Rev {
			next.Rev = rev
			next.Stamp, err = db.firstStamp(rev)
			if err != nil {
				return err
			}
			if next.Stamp == 0 {
				continue
			}
		}

		if finder.Needs(next.Stamp) {
			err := view.Records(ctx, db.dir, from.Rev+1, next.Rev, func(r *log.Record) error {
				finder.Add(r.Rev, r.Stamp)
				return nil
			})
			if err != nil {
				return err
			}
		} else {
			finder.Add(next.Rev, next.Stamp)
		}
		from = next
	}
	return nil
}

// firstStamp returns the stamp of the first record of a segment. It returns 0, a stamp before all others, if the segment
// is no longer kept.
func (db *DB) firstStamp(first engine.Rev) (stamp engine.Stamp, err error) {
	in := view.RecordReader{Dir: db.dir, At: log.Position{Rev: first - 1, NoSum: true, Segment: first}}
	err = in.UpTo(context.Background(), first, func(r *log.Record) error {
		stamp = r.Stamp
		return nil
	})
	if errors.Is(err, engine.ErrHistoryGone) {
		err = nil
	}
	return stamp, err
}
