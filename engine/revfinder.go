package engine

import (
	"cmp"
	"context"
	"fmt"
	"time"
)

// All times in this file that are not a time.Time are in Unix milliseconds.
const (
	// clockSlack is how far a clock may go back unnoticed, as in Stamp.Next.
	clockSlack = 60 * 1000

	// unsetClock is the end of 1970. A clock that shows an earlier time has not been set since the machine booted.
	unsetClock = 365 * day
)

// A RevFinder finds the revision that a time selects: the last one that is dated at or before it. It does not try to work
// out which dates were true, so the answer can be off by as much as the clock was.
//
// Revisions that are dated before the database was created are skipped, such as those after a boot in 1970. Otherwise they
// would hide all earlier revisions.
//
// For example, this is a search for 10:30, in the evening of a day on which the clock was wrong twice:
//
//	rev  date   match  what Add does
//	1    10:00  1      replaceMatch takes each commit that is dated at or before 10:30.
//	2    11:00  1      addLaterCommit notes that the clock has passed 10:30.
//	3    10:20  3      The clock was set back, and shows 10:30 again. Revision 1 is kept as match.earlier.
//	4    10:40  3      addLaterCommit again.
//	5    1970   5      The machine has booted without a clock. skipPredating saves the match before it is replaced.
//	6    12:00  3      The clock has jumped forward again, so skipPredating brings the saved match back.
//
// Find returns 3, and reports that the time could mean any revision from 1 to 3.
type RevFinder struct {
	at, now int64
	created int64 // commits that are dated earlier predate the database

	last      Rev // the commit that was added last
	lastStamp Stamp
	lastDate  int64

	match   timeMatch
	stretch predatingStretch // zero unless the last commit predates the database

	// mayBeAt is the last commit whose held stamp is too imprecise to tell on which side of the time it lies.
	mayBeAt Rev
}

// A timeMatch is the result of a search among the commits so far.
type timeMatch struct {
	rev  Rev // the last commit that is dated at or before the time; 0: none
	date int64

	nextDate int64 // the earliest date of the commits after rev; 0: there is none yet

	earlier Rev // the match before the clock was set back and showed the time again; 0: none
	later   Rev // the commits after rev and up to this one may have been made before the time; 0: none
}

// A predatingStretch is a sequence of commits that predate the database.
type predatingStretch struct {
	setBack     int64 // how far the clock went back at its start
	matchBefore timeMatch
}

// NewRevFinder starts a search for the time at, in a history that begins with the revision first and the stamp begin. now is
// the clock of the reader.
func NewRevFinder(at, now time.Time, first Rev, begin Stamp) *RevFinder {
	// The beginning of history stands in for the creation, which a store need not remember. Its own date may be a little off.
	f := &RevFinder{at: at.UnixMilli(), now: now.UnixMilli(), created: max(begin.millis()-day, unsetClock)}
	f.Add(first, begin)
	return f
}

// Add tells f the stamp of a later commit. The commits since the previous call may be left out if Needs allows it.
func (f *RevFinder) Add(rev Rev, stamp Stamp) {
	date := stamp.millis()
	if rev == f.last+1 && stamp.mayBeHeld() && f.lastStamp.isSaturated() {
		earliest, latest, ok := stamp.clockRange(f.lastStamp)
		if ok {
			date = latest.millis()
		}
		if ok && earliest.millis() <= f.at && f.at < date {
			f.mayBeAt = rev
		}
	}
	f.skipPredating(date)
	if date <= f.at {
		f.replaceMatch(rev, date)
	} else {
		f.addLaterCommit(rev, date)
	}
	f.last, f.lastStamp, f.lastDate = rev, stamp, date
}

// Needs reports whether Add must be told of the commits between the last one and a later one with the stamp next.
func (f *RevFinder) Needs(next Stamp) bool {
	includesTime := f.lastDate <= f.at && f.at < next.millis()
	endsStretch := f.lastDate < f.created && next.millis() >= f.created
	return includesTime || endsStretch || next.SetBackSince(f.lastStamp)
}

// skipPredating takes back the matches among commits that predate the database, once the clock has jumped forward again. If
// the clock instead runs on until it reaches the date of creation, that date was wrong, and the commits count.
func (f *RevFinder) skipPredating(date int64) {
	predates, didPredate := date < f.created, f.lastDate < f.created
	switch {
	case predates && !didPredate:
		f.stretch = predatingStretch{setBack: f.lastDate - date, matchBefore: f.match}
	case didPredate && !predates:
		if f.stretch.setBack > 0 && date-f.lastDate >= f.stretch.setBack {
			f.match = f.stretch.matchBefore
		}
		f.stretch = predatingStretch{}
	}
}

// replaceMatch makes a commit the match. If a commit before it is dated after the time, the clock has shown that time twice.
// Dates in the future do not count, unless the clock has also gone back past the previous match.
func (f *RevFinder) replaceMatch(rev Rev, date int64) {
	m := &f.match
	earlier := m.earlier
	hasLaterDate := m.nextDate != 0
	if hasLaterDate && (m.nextDate <= f.now || date < m.date) {
		earlier = cmp.Or(earlier, m.rev)
	}
	*m = timeMatch{rev: rev, date: date, earlier: earlier}
}

// addLaterCommit handles a commit that is dated after the time. If it is the one that follows the time most closely, but
// other commits lie between it and the match, their dates are wrong, and they may have been made before the time.
func (f *RevFinder) addLaterCommit(rev Rev, date int64) {
	m := &f.match
	isFirst := m.nextDate == 0
	isCloser := date+clockSlack < m.nextDate
	isNearSetBack := date-f.at <= f.lastDate-date
	if isFirst || (isCloser && isNearSetBack) {
		m.nextDate, m.later = date, rev-1
	}
}

// Find returns the revision at the time, or 0 if the time is before the beginning of history. Call it after the newest
// commit was added. If the clock was set back near the time, so that another revision may be meant, Find also calls the
// function that was set by OnDoubtfulTime.
func (f *RevFinder) Find(ctx context.Context) Rev {
	m := f.finalMatch()
	first, last := cmp.Or(m.earlier, m.rev), max(m.rev, m.later, f.mayBeAt)
	isPresent := f.now-f.at < time.Second.Milliseconds()
	if isPresent && last == f.last && f.mayBeAt != f.last {
		return f.last // the present is after every commit, whatever its date
	}
	if m.rev == 0 || first == last {
		return m.rev
	}
	if report, ok := ctx.Value(ambiguousTimeKey{}).(func(*AmbiguousTimeError)); ok {
		report(&AmbiguousTimeError{At: time.UnixMilli(f.at), First: first, Last: last})
	}
	return m.rev
}

// finalMatch returns the match if the clock of the reader counts as one more commit, which is after the time.
func (f *RevFinder) finalMatch() timeMatch {
	end := *f
	end.skipPredating(f.now)
	end.addLaterCommit(f.last+1, f.now)
	return end.match
}

// An AmbiguousTimeError means that a time may mean several revisions, because the clock was set back near it.
type AmbiguousTimeError struct {
	At          time.Time
	First, Last Rev // the candidates, inclusive
}

func (e *AmbiguousTimeError) Error() string {
	candidates := fmt.Sprintf("any revision from %d to %d", e.First, e.Last)
	if e.First+1 == e.Last {
		candidates = fmt.Sprintf("revision %d or %d", e.First, e.Last)
	}
	return fmt.Sprintf("%s: %v, so that time could mean %s", e.At.Local().Format(time.DateTime), ErrAmbiguousTime, candidates)
}

// Unwrap returns ErrAmbiguousTime.
func (e *AmbiguousTimeError) Unwrap() error { return ErrAmbiguousTime }

type ambiguousTimeError struct{}

func (ambiguousTimeError) Error() string { return "the clock was set back" }
func (ambiguousTimeError) Unwrap() error { return ErrUnsupported }

type ambiguousTimeKey struct{}

// OnDoubtfulTime returns a context in which a search by time calls report if the time may also mean another revision than
// the result. A caller that is about to discard the revisions after the result should give up if some of them are candidates.
func OnDoubtfulTime(ctx context.Context, report func(*AmbiguousTimeError)) context.Context {
	return context.WithValue(ctx, ambiguousTimeKey{}, report)
}
