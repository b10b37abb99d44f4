package engine

import (
	"cmp"
	"time"
)

// This file answers the question "which revision was current at 10:30?" although clocks can be
// wrong. Each commit has a Stamp, which holds its date: the time that the writer's clock showed.
// All dates and durations that are plain integers are in milliseconds, and dates count from 1970.

// A RevFinder finds the revision that a time selects: the last one that is dated at or before it.
// It does not try to work out which dates were true, so the answer can be off by as much as the
// clock was. But it reports which other revisions could be meant if the clock was set back.
//
// Call Add for the commits in order, and then Find. These are searches for 10:30:
//
//	dates of revisions 1, 2, ...  result  candidates  why
//	10:00  11:00                  1       1           The dates are in order.
//	10:00  11:00  10:20           3       1 to 3      The clock has shown 10:30 twice.
//	10:00  10:45  10:35           1       1 to 2      The clock was 10 minutes fast or more, so
//	                                                  revision 2 may be from before 10:30.
//	10:00  12:10  12:00           1       1           10 minutes cannot bring 12:00 near 10:30.
//	10:00  11:00  1970   12:00    1       1           Revision 3 predates the database.
//
// Revisions that are dated before the database was created are skipped, such as those after a boot
// without a clock. Otherwise they would hide all earlier revisions.
type RevFinder struct {
	at      int64 // the time that is searched for
	now     int64 // the clock of the reader
	created int64 // commits with an earlier date predate the database

	// These describe the commit that was added last.
	last      Rev
	lastStamp Stamp
	lastDate  int64

	match timeMatch

	// predating is set while the added commits predate the database.
	predating predatingCommits

	// undecided is the last commit whose date is known only as a range that includes the time (see
	// dateRange), or 0 if there is none.
	undecided Rev
}

// A timeMatch is the result of a search among the commits so far. A revision of 0 means none.
type timeMatch struct {
	// rev is the last commit that is dated at or before the time, and date is its date.
	rev  Rev
	date int64

	// nextDate is the date at which the clock is taken to have passed the time, or noDate if no
	// commit has followed rev yet. It is the date of the commit after rev, unless a later commit
	// has shown that date to be too late; see castsDoubtOnEarlierDates.
	nextDate int64

	// firstCandidate is the match from before the clock was set back and showed the time again.
	firstCandidate Rev

	// lastCandidate is the last commit that may have been made before the time, whatever its date.
	lastCandidate Rev
}

const noDate = 0

// predatingCommits are consecutive commits that predate the database.
type predatingCommits struct {
	setBack     int64     // how far the clock went back before the first of them
	matchBefore timeMatch // the match at that point
}

// NewRevFinder starts a search for the time at, in a history that begins with the revision first
// and the stamp begin. now is the clock of the reader.
func NewRevFinder(at, now time.Time, first Rev, begin Stamp) *RevFinder {
	// The beginning of history stands in for the creation, which a store need not remember. Its own
	// date may be a little off. A clock that shows 1970 has not been set since the machine booted.
	const endOf1970 = 365 * day
	created := max(begin.millis()-day, endOf1970)

	f := &RevFinder{at: at.UnixMilli(), now: now.UnixMilli(), created: created}
	f.Add(first, begin)
	return f
}

// Add tells f the stamp of a later commit. The commits since the previous call may be left out if
// Needs allows it.
func (f *RevFinder) Add(rev Rev, stamp Stamp) {
	earliestDate, date := f.dateRange(rev, stamp)
	if f.isTimeBetween(earliestDate, date) {
		f.undecided = rev
	}

	f.skipPredating(date)
	if date <= f.at {
		f.replaceMatch(rev, date)
	} else {
		f.addLaterCommit(date)
	}
	f.last, f.lastStamp, f.lastDate = rev, stamp, date
}

// Needs reports whether the search needs the commits between the one added last and a later commit
// with the stamp next. If it returns false, the caller may skip them, and add that later commit
// directly.
func (f *RevFinder) Needs(next Stamp) bool {
	includesTime := f.isTimeBetween(f.lastDate, next.millis())
	endsPredating := f.predates(f.lastDate) && !f.predates(next.millis())
	return includesTime || endsPredating || next.SetBackSince(f.lastStamp)
}

// Find returns the revision at the time, or 0 if the time is before the beginning of history. Call
// it after the newest commit was added. If the clock was set back near the time, so that another
// revision may be meant, ambiguity lists the candidates. Otherwise it is nil. A caller that is
// about to discard the revisions after the result should give up if some of them are candidates.
func (f *RevFinder) Find() (rev Rev, ambiguity *AmbiguousTimeError) {
	match := f.finalMatch()
	firstCandidate := cmp.Or(match.firstCandidate, match.rev)
	lastCandidate := max(match.rev, match.lastCandidate, f.undecided)

	// The present is after every commit, even after one that is dated in the future.
	isPresent := f.now-f.at < time.Second.Milliseconds()
	isNewestCandidate := lastCandidate == f.last && f.undecided != f.last
	if isPresent && isNewestCandidate {
		return f.last, nil
	}

	if match.rev != 0 && firstCandidate != lastCandidate {
		ambiguity = &AmbiguousTimeError{At: time.UnixMilli(f.at), First: firstCandidate, Last: lastCandidate}
	}
	return match.rev, ambiguity
}

// finalMatch returns the match after treating the reader's clock as one more commit, made after the
// time. That reveals a clock that was set back after the newest commit. It does not change f.
func (f *RevFinder) finalMatch() timeMatch {
	end := *f
	end.skipPredating(f.now)
	end.addLaterCommit(f.now)
	return end.match
}

func (f *RevFinder) isTimeBetween(from, before int64) bool { return from <= f.at && f.at < before }

func (f *RevFinder) predates(date int64) bool { return date < f.created }

// dateRange returns what the clock showed at a commit. Normally that is simply the time of its
// stamp. But once the clock has been set back 63 times, stamps stop going back with it. Only the
// difference from the stamp of the previous revision then tells the date, and only roughly.
func (f *RevFinder) dateRange(rev Rev, stamp Stamp) (earliest, latest int64) {
	if rev == f.last+1 {
		if from, to, ok := stamp.clockRange(f.lastStamp); ok {
			return from.millis(), to.millis()
		}
	}
	return stamp.millis(), stamp.millis()
}

// skipPredating takes back the matches among commits that predate the database, once the clock has
// jumped forward at least as far as it went back. If the clock instead runs on until it reaches the
// date of creation, that date was wrong, and the commits count.
func (f *RevFinder) skipPredating(date int64) {
	isPredating, wasPredating := f.predates(date), f.predates(f.lastDate)
	switch {
	case isPredating && !wasPredating:
		f.predating = predatingCommits{setBack: f.lastDate - date, matchBefore: f.match}
	case wasPredating && !isPredating:
		setBack, jump := f.predating.setBack, date-f.lastDate
		if setBack > 0 && jump >= setBack {
			f.match = f.predating.matchBefore
		}
		f.predating = predatingCommits{}
	}
}

// replaceMatch handles a commit that is dated at or before the time.
func (f *RevFinder) replaceMatch(rev Rev, date int64) {
	old := f.match
	f.match = timeMatch{rev: rev, date: date, firstCandidate: old.firstCandidate}
	if old.nextDate == noDate {
		return
	}

	// The clock had already passed the time, so it has shown it twice, and the old match remains a
	// candidate. A date in the reader's future is plainly wrong and proves nothing, unless the
	// clock has also gone back past the old match.
	wasPlausible := old.nextDate <= f.now
	isBeforeOldMatch := date < old.date
	if wasPlausible || isBeforeOldMatch {
		f.match.firstCandidate = cmp.Or(old.firstCandidate, old.rev)
	}
}

// addLaterCommit handles a commit that is dated after the time. If it changes the match, Needs has
// asked for the commit before it, so that is f.last.
func (f *RevFinder) addLaterCommit(date int64) {
	isFirstAfterMatch := f.match.nextDate == noDate
	if isFirstAfterMatch || f.castsDoubtOnEarlierDates(date) {
		f.match.nextDate, f.match.lastCandidate = date, f.last
	}
}

// castsDoubtOnEarlierDates reports whether the date of a commit shows that the commits between the
// match and it may have been made before the time. The third and the fourth example at RevFinder
// show both outcomes.
func (f *RevFinder) castsDoubtOnEarlierDates(date int64) bool {
	// Those commits came first, so if their dates are later, their clock was fast. Stamps ignore
	// differences of up to a minute, and so does the search.
	const tolerance = 60 * 1000
	wereDatedTooLate := date+tolerance < f.match.nextDate

	// The size of the correction is the only measure of the error. Without this limit, a small
	// correction after a pause of a month would make that whole month ambiguous.
	correction := f.lastDate - date
	isNearCorrection := date-f.at <= correction
	return wereDatedTooLate && isNearCorrection
}
