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
	first, begin, err := db.beginning(core)
	if err != nil {
		return 0, err
	}
	if t.After(core.now) || first == 0 {
		return 0, history.NoStateAt(t, core.now, first, begin)
	}
	from, newest := log.Position{Rev: first, Stamp: begin}, log.Position{Rev: core.rev}
	if newest.Stamp, err = db.stampOf(core.base, core.rev); err != nil {
		return 0, err
	}
	s := engine.TimeSearch{At: t, Now: core.now, Begin: begin}
	s.Add(first, begin)
	if first < core.rev {
		err = db.searchTime(ctx, &s, from, newest)
	}
	if err == nil {
		err = s.Err()
	}
	if err == nil && (s.Found != 0 || first == 1) {
		err = core.checkTimeKnown(ctx, t, s.Found)
	}
	if err == nil && s.Found == 0 {
		err = history.NoStateAt(t, core.now, first, begin)
	}
	return s.Found, err
}

// searchTime passes the commits after from and up to newest to s. It leaves out those that cannot matter. If the clock was
// never set back, it reads the first records of a few segments to find the right one, and then that segment. Otherwise it
// reads the first record of each segment, and all of one segment a day.
func (db *DB) searchTime(ctx context.Context, s *engine.TimeSearch, from, newest log.Position) error {
	firsts, err := log.AllSegments(db.dir)
	if err != nil {
		return err
	}
	firsts = slices.DeleteFunc(firsts, func(rev engine.Rev) bool { return rev <= from.Rev || rev >= newest.Rev })
	setBack := newest.Stamp.SetBackSince(from.Stamp)
	if !setBack {
		later := sort.Search(len(firsts), func(i int) bool {
			stamp, e := db.firstStamp(firsts[i])
			err = errors.Join(err, e)
			return stamp.Time().After(s.At)
		})
		if err != nil {
			return err
		}
		if later > 0 {
			from.Rev = firsts[later-1] - 1
		}
		firsts = firsts[later:min(later+1, len(firsts))]
	}
	for _, rev := range append(firsts, newest.Rev) {
		next := newest
		if rev < newest.Rev {
			next.Rev = rev
			if next.Stamp, err = db.firstStamp(rev); err != nil {
				return err
			}
			if next.Stamp == 0 {
				continue
			}
		}
		within := !from.Stamp.Time().After(s.At) && next.Stamp.Time().After(s.At)
		if within || setBack && s.Needs(from.Stamp, next.Stamp) {
			err := view.Records(ctx, db.dir, from.Rev+1, next.Rev, func(r *log.Record) error {
				s.Add(r.Rev, r.Stamp)
				return nil
			})
			if err != nil {
				return err
			}
		} else {
			s.Add(next.Rev, next.Stamp)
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
