package engine

import (
	"cmp"
	"context"
	"fmt"
	"math"
	"slices"
	"sort"
	"time"
)

// A Timeline finds the revision that was current at a time, from the stamps of the commits.
//
// A clock that is wrong for a while jumps twice. The jump back shows as a step: a commit with an earlier time than the
// previous one. The jump forward, before or after it, looks like a pause that is at least as long as the step. The stamps
// do not say which side of a step was wrong, so a Timeline distrusts both: all commits from the nearest such pause before
// the step, or the beginning of history, to the nearest such pause after it, if there is one. A time has a result only if
// no distrusted commit lies between the trusted commits around it.
//
// The reader's clock is taken to be right, and counts as one more commit.
type Timeline struct {
	at, now int64 // in Unix milliseconds

	first, last Rev
	stamp       Stamp   // of last
	clock       reading // of last
	saturated   Rev     // the first commit whose stamp cannot count another step; 0: none

	runs    []run
	steps   []clockStep
	open    []int      // indexes of the steps that a pause may still close
	pauses  []pause    // those that are longer than all later ones
	undated []revRange // around stamps that older releases held without recording the clock
}

// A reading is the clock of a commit, in Unix milliseconds. It is exact unless the stamp is held. See Stamp.Next.
type reading struct{ earliest, latest int64 }

// A run is a sequence of commits without a step.
type run struct {
	before revRange // the commits up to the time that is searched for
	after  revRange // the commits after that time
	clock  int64    // of before.last
}

// A revRange is the revisions from first to last, inclusive. It is empty if first is 0.
type revRange struct {
	first, last Rev
	since       int64 // for distrusted commits, the clock of the commit before first; 0: not known
}

func (r *revRange) extend(rev Rev) { r.first, r.last = cmp.Or(r.first, rev), rev }

// NewTimeline starts a search for the time at, in a history that begins with the revision first and the stamp begin.
// summary is the result of Summary when the history was last trimmed, or empty.
func NewTimeline(at, now time.Time, first Rev, begin Stamp, summary string) *Timeline {
	t := &Timeline{at: at.UnixMilli(), now: now.UnixMilli(), first: first, runs: make([]run, 1)}
	t.place(first, begin, reading{begin.millis(), begin.millis()})
	t.loadSummary(summary)
	return t
}

// NewSummary returns a Timeline that only serves for Summary, which must not depend on the clock of the caller.
func NewSummary(first Rev, begin Stamp, summary string) *Timeline {
	end := time.UnixMilli(stampTime)
	return NewTimeline(end, end, first, begin, summary)
}

// Add tells t the stamp of a later commit. The commits since the previous call may be left out if Needs allows it.
func (t *Timeline) Add(rev Rev, stamp Stamp) {
	clock := reading{stamp.millis(), stamp.millis()}
	if rev == t.last+1 && t.last != 0 {
		if stamp.mayBeHeld() && t.stamp.isSaturated() {
			earliest, latest, known := stamp.clockRange(t.stamp)
			if known {
				clock = reading{earliest.millis(), latest.millis()}
			} else if stamp == t.stamp+1 {
				t.undated = append(t.undated, revRange{first: t.saturated, last: rev})
			}
		}
		t.advance(rev, clock)
	}
	t.place(rev, stamp, clock)
}

// advance records the step or the pause between the last commit and the next one.
func (t *Timeline) advance(rev Rev, clock reading) {
	switch previous := t.clock.earliest; {
	case previous-clock.latest >= clockSlack:
		t.addStep(newClockStep(rev, previous, clock.latest))
		t.runs = append(t.runs, run{})
	case clock.latest-previous >= clockSlack:
		t.addPause(pause{rev: rev, from: previous, to: clock.latest})
	}
}

// place makes a commit the last one, and records on which side of the time it lies.
func (t *Timeline) place(rev Rev, stamp Stamp, clock reading) {
	t.last, t.stamp, t.clock = rev, stamp, clock
	if t.saturated == 0 && stamp.isSaturated() {
		t.saturated = rev
	}
	switch r := &t.runs[len(t.runs)-1]; {
	case clock.latest <= t.at:
		r.before.extend(rev)
		r.clock = clock.earliest
	case clock.earliest > t.at:
		r.after.extend(rev)
	}
}

// Needs reports whether Add must be told of the commits between the last one and a later one with the stamp next. Pauses
// shorter than minPause are ignored. See ShortestStep.
func (t *Timeline) Needs(next Stamp, minPause time.Duration) bool {
	from, to := t.stamp.millis(), next.millis()
	return next.SetBackSince(t.stamp) || from <= t.at && t.at < to || to-from >= minPause.Milliseconds()
}

// ShortestStep returns the size of the smallest step, after all commits were added. Shorter pauses do not affect the
// result. ok is false if there is no step.
func (t *Timeline) ShortestStep() (size time.Duration, ok bool) {
	shortest := int64(math.MaxInt64)
	if ahead := t.clock.earliest - t.now; ahead >= clockSlack {
		shortest = ahead
	}
	for _, s := range t.steps {
		shortest = min(shortest, s.size())
	}
	return time.Duration(shortest) * time.Millisecond, shortest != math.MaxInt64
}

// Find returns the revision at the time, or 0 if the time is before the beginning of history. Call it once, after the
// newest commit was added. If several revisions are possible, it returns an *AmbiguousTimeError.
//
// In two cases, Find returns the likely revision instead, and reports the doubt to the function set by OnDoubtfulTime. The
// first is a step that no earlier pause accounts for, such as one boot in 1970, which would make all earlier times
// ambiguous. The second is a time within a minute after a trusted commit.
func (t *Timeline) Find(ctx context.Context) (Rev, error) {
	t.advance(t.last+1, reading{t.now, t.now})
	likely, possible := t.distrusted()
	first, last, clock := t.candidates(likely)
	earliest, latest, _ := t.candidates(append(possible, likely...))
	doubt := &AmbiguousTimeError{At: time.UnixMilli(t.at), First: min(first, earliest), Last: max(last, latest)}
	switch {
	case doubt.First == doubt.Last, last == 0:
		return first, nil
	case last == t.last && t.isPresent():
		return last, nil
	case first != last && t.at-clock >= clockSlack:
		return 0, doubt
	}
	if report, ok := ctx.Value(doubtKey{}).(func(*AmbiguousTimeError)); ok {
		report(doubt)
	}
	return first, nil
}

// isPresent reports whether the search is for the present, which is after every commit whatever its stamp says. A held
// stamp that may lie in the last second rules that out.
func (t *Timeline) isPresent() bool {
	return t.now-t.at < time.Second.Milliseconds() && (t.clock.latest <= t.at || t.clock.earliest > t.at)
}

// distrusted returns the commits whose clocks may have been wrong. See Find for the difference between the results.
func (t *Timeline) distrusted() (likely, possible []revRange) {
	likely = t.undated
	var newestBefore Rev // the last commit whose clock was not after the time
	for _, r := range t.runs {
		newestBefore = max(newestBefore, r.before.last)
	}
	for _, s := range t.steps {
		switch {
		case s.before.first == 0, s.size() < day && t.at < s.from-stepReach:
		case s.unlikely && s.closedAt != 0:
			possible = append(possible, s.before)
		default:
			likely = append(likely, s.before)
		}
		switch {
		case s.closedAt != 0:
			likely = append(likely, revRange{first: s.rev, last: s.closedAt - 1, since: s.from})
		case !s.paired && s.rev <= newestBefore && t.at <= min(s.from, s.to+stepReach):
			// No single pause accounts for the step, so the clock may have been wrong on both sides.
			possible = append(possible, revRange{first: s.rev, last: newestBefore})
		}
	}
	return likely, possible
}

// candidates returns the first and the last revision that may have been current at the time, if all but some commits are
// trusted. 0 stands for a state before the beginning of history. clock is the time of first, or 0 if it is not known.
func (t *Timeline) candidates(distrusted []revRange) (first, last Rev, clock int64) {
	distrusted = union(distrusted)
	var before Rev      // the last trusted commit up to the time
	after := t.last + 1 // the first trusted commit after the time
	for _, r := range t.runs {
		rev, revClock := r.before.last, r.clock
		if d, ok := rangeWith(distrusted, rev); ok {
			rev, revClock = d.first-1, d.since
		}
		if r.before.first != 0 && rev >= r.before.first {
			before, clock = rev, revClock
		}
		rev = r.after.first
		if d, ok := rangeWith(distrusted, rev); ok {
			rev = d.last + 1
		}
		if r.after.first != 0 && rev <= r.after.last {
			after = min(after, rev)
		}
	}
	if after == t.first {
		after = 1
	}
	if after <= before { // the trusted commits are out of order
		return after - 1, before, 0
	}
	return before, after - 1, clock
}

// union returns the same revisions as sorted ranges that neither overlap nor touch.
func union(ranges []revRange) (merged []revRange) {
	for _, r := range slices.SortedFunc(slices.Values(ranges), func(a, b revRange) int { return cmp.Compare(a.first, b.first) }) {
		if n := len(merged); n > 0 && r.first <= merged[n-1].last+1 {
			merged[n-1].last = max(merged[n-1].last, r.last)
		} else {
			merged = append(merged, r)
		}
	}
	return merged
}

// rangeWith returns the range that contains a revision, among the results of union.
func rangeWith(ranges []revRange, rev Rev) (revRange, bool) {
	i := sort.Search(len(ranges), func(i int) bool { return ranges[i].last >= rev })
	if i == len(ranges) || ranges[i].first > rev {
		return revRange{}, false
	}
	return ranges[i], true
}

// An AmbiguousTimeError means that several revisions may have been current at a time, because the clock was set back.
type AmbiguousTimeError struct {
	At          time.Time
	First, Last Rev // the candidates, inclusive; First is 0 if the time may be before the beginning of history
}

func (e *AmbiguousTimeError) Error() string {
	candidates := fmt.Sprintf("any revision from %d to %d", e.First, e.Last)
	switch e.First {
	case 0:
		candidates = fmt.Sprintf("any revision up to %d, or a time before the history begins", e.Last)
	case e.Last - 1:
		candidates = fmt.Sprintf("revision %d or %d", e.First, e.Last)
	}
	return fmt.Sprintf("%s: %v, so that time could mean %s", e.At.Local().Format(time.DateTime), ErrAmbiguousTime, candidates)
}

// Unwrap returns ErrAmbiguousTime.
func (e *AmbiguousTimeError) Unwrap() error { return ErrAmbiguousTime }

type ambiguousTimeError struct{}

func (ambiguousTimeError) Error() string { return "the clock was set back" }
func (ambiguousTimeError) Unwrap() error { return ErrUnsupported }

type doubtKey struct{}

// OnDoubtfulTime returns a context in which a search by time calls report if its result is likely but not certain. A caller
// that is about to write should then give up. See Timeline.Find.
func OnDoubtfulTime(ctx context.Context, report func(*AmbiguousTimeError)) context.Context {
	return context.WithValue(ctx, doubtKey{}, report)
}
