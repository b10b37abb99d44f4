package engine

import (
	"context"
	"math"
	"time"
)

// The types in this file keep an older API working. They are thin wrappers around RevFinder, which
// answers the question "which revision was current at this time?". The arguments and methods that
// RevFinder has no use for are ignored, or return constants.

// A Timeline finds the revision that a time selects.
//
// Deprecated: Use [RevFinder].
type Timeline struct{ finder *RevFinder }

// NewTimeline is like [NewRevFinder]. It ignores summary.
//
// Deprecated: Use [NewRevFinder].
func NewTimeline(at, now time.Time, first Rev, begin Stamp, summary string) *Timeline {
	return &Timeline{NewRevFinder(at, now, first, begin)}
}

// NewSummary returns a Timeline that only serves for Summary.
//
// Deprecated: A store need not remember anything about the history that it trims.
func NewSummary(first Rev, begin Stamp, summary string) *Timeline {
	return NewTimeline(begin.Time(), begin.Time(), first, begin, summary)
}

// Add calls [RevFinder.Add].
func (t *Timeline) Add(rev Rev, stamp Stamp) { t.finder.Add(rev, stamp) }

// Needs calls [RevFinder.Needs]. It ignores minPause.
func (t *Timeline) Needs(next Stamp, minPause time.Duration) bool { return t.finder.Needs(next) }

// Find calls [RevFinder.Find]. The error is always nil.
func (t *Timeline) Find(ctx context.Context) (Rev, error) { return t.finder.Find(ctx), nil }

// ShortestStep always returns false, which means that no second pass over the commits is needed.
func (t *Timeline) ShortestStep() (size time.Duration, ok bool) { return math.MaxInt64, false }

// Summary returns the empty string.
func (t *Timeline) Summary() string { return "" }

// A TimeSearch finds the revision that a time selects. Call Add for the commits in order.
//
// Deprecated: Use [RevFinder].
type TimeSearch struct {
	At    time.Time // the time to search for
	Now   time.Time // the clock of the reader
	Begin Stamp     // ignored; the first call of Add supplies the first stamp
	Found Rev       // the result for the commits added so far; 0: none yet

	finder RevFinder
}

// Add tells s the stamp of the next commit.
func (s *TimeSearch) Add(rev Rev, stamp Stamp) {
	if s.finder.last == 0 {
		s.finder = *NewRevFinder(s.At, s.Now, rev, stamp)
	} else {
		s.finder.Add(rev, stamp)
	}
	s.Found = s.finder.finalMatch().rev
}

// Needs calls [RevFinder.Needs] with to. It ignores from, which is taken to be the stamp of the
// commit that was added last.
func (s *TimeSearch) Needs(from, to Stamp) bool { return s.finder.Needs(to) }
