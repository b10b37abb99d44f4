package view

import (
	"time"

	"kvsh/engine/disk/manifest"
	"kvsh/engine/disk/table"
)

// A Selection divides the tables of a Base into the inputs of a merge (compaction) and all others.
//
// The merge reads only the inputs, but the other tables decide what it may drop. For example, a
// tombstone must stay as long as another table has an older version of its key, which would
// otherwise reappear. Retention combines such rules with the beginning of history, the oldest
// revision whose state must stay readable (Manifest.FirstReadable).
type Selection struct {
	Runs   []*Run // the selected tables, grouped by sorted run
	others []*Run // all other tables
	base   *Base
}

// Select returns the tables for which selected returns true.
func (b *Base) Select(selected func(*manifest.TableLine) bool) *Selection {
	s := &Selection{base: b}
	for _, r := range b.Runs {
		in, out := &Run{ID: r.ID, MaxRev: r.MaxRev}, &Run{ID: r.ID, MaxRev: r.MaxRev}
		for _, l := range r.Tables {
			if selected(&l.Line) {
				in.Tables = append(in.Tables, l)
			} else {
				out.Tables = append(out.Tables, l)
			}
		}
		if len(in.Tables) > 0 {
			s.Runs = append(s.Runs, in)
		}
		if len(out.Tables) > 0 {
			s.others = append(s.others, out)
		}
	}
	return s
}

// SelectAll returns all tables.
func (b *Base) SelectAll() *Selection {
	return b.Select(func(*manifest.TableLine) bool { return true })
}

// Source yields all versions of a range in the selected tables.
func (s *Selection) Source(o table.Query) table.Source {
	return table.Merge(sourcesOf(s.Runs, &o), o.Reverse)
}

// Overlaps reports whether a selected table of another run has a key between the first and the last
// key of l. If a read fails, it returns true and the error.
func (s *Selection) Overlaps(l *LazyTable) (bool, error) {
	// Hi is exclusive, and appending a NUL gives the smallest key after Last.
	o := table.Query{Lo: []byte(l.Line.First), Hi: append([]byte(l.Line.Last), 0), KeysOnly: true}
	for _, r := range s.Runs {
		if r.ID == l.Line.Run {
			continue
		}
		src := r.source(&o)
		if src == nil {
			continue
		}
		found := src.Next()
		err := src.Err()
		src.Close()
		if found || err != nil {
			return true, err
		}
	}
	return false, nil
}

// Retention says which versions of the selected tables a merge must keep.
func (s *Selection) Retention(now time.Time) table.Retention {
	b := s.base
	historyStart := b.Man.HistoryStamp.SeenAt(now)
	r := table.Retention{
		Unnoted: b.isNeededBySync(historyStart),
		From:    b.Man.FirstReadable(),
		Before:  b.erasableExpiry(historyStart, now),
		Bottom:  s.isBottom,
	}

	// The merge can also drop a version that a table outside the selection has replaced. Finding
	// that out takes a lookup, which pays only for a key that has a table of its own.
	ownTables := make(map[string]bool)
	for _, run := range s.others {
		for _, l := range run.Tables {
			if l.Line.HasOneKey() {
				ownTables[l.Line.First] = true
			}
		}
	}
	if len(ownTables) > 0 {
		r.Replaced = func(v *table.Version) bool { return ownTables[string(v.Key)] && s.IsReplaced(v) }
	}
	return r
}

// erasableExpiry returns the latest expiry time, in Unix milliseconds, of the keys that a merge may
// erase. historyStart is the time of the commit at which the kept history begins, but at most now.
//
// The current time is not enough, because a clock that ran ahead for a while would erase live keys.
// So a key must also have expired by historyStart, and by engine.Passed, a lower bound on the real
// time that rests on two commits at least a day apart. Only the user can waive that, with a purge,
// which declares the clock to be right and erases what had expired by it.
func (b *Base) erasableExpiry(historyStart, now time.Time) int64 {
	provenTime := b.Man.Passed().Proven(now)
	surelyPast := min(historyStart.UnixMilli(), provenTime.UnixMilli())

	// purgeTime is the user's clock at the last purge, or 1970 if no purge covers the beginning of
	// history.
	purgeTime := b.Man.ExpiryTime(b.Man.FirstReadable(), time.UnixMilli(0))
	declaredPast := min(purgeTime.UnixMilli(), now.UnixMilli())

	return max(surelyPast, declaredPast)
}

// isBottom reports whether the other tables have no version of a key at or before the beginning of
// history. If so, the merge can drop a tombstone of that key without uncovering an older value.
func (s *Selection) isBottom(ikey []byte) bool {
	for _, r := range s.others {
		var v table.Version
		if found, err := r.get(ikey, s.base.Man.FirstReadable(), &v); found || err != nil {
			return false // if a read fails, drop nothing
		}
	}
	return true
}

// IsReplaced reports whether a table outside the selection has a version that had replaced v by the
// beginning of history. A table that cannot be read counts as having none.
func (s *Selection) IsReplaced(v *table.Version) bool {
	for _, r := range s.others {
		if r.MaxRev <= v.Rev {
			continue
		}
		var other table.Version
		found, err := r.get(v.Key, s.base.Man.FirstReadable(), &other)
		if err == nil && found && other.Rev > v.Rev {
			return true
		}
	}
	return false
}
