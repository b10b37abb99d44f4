package engine

import (
	"fmt"
	"time"
)

// A TimeSearch finds the newest commit at a time. Call Add for the commits in order, and then Err.
//
// A clock may have been wrong. If a commit has an earlier time than the one before it, the clock was ahead before, and was
// set right. But if two earlier commits a day apart say that its time had passed, its own clock was late. So it was if it is
// a day earlier than the first commit, since nothing is known from before that.
//
// A commit with a wrong clock was made at an unknown time between its neighbours. If it directly follows the result, it may
// have been made before At, and the search fails.
type TimeSearch struct {
	At    time.Time
	Now   time.Time
	Begin Stamp // of the first commit
	Found Rev   // 0: none yet

	passed   Passed
	previous Stamp // of the last call of Add
	found    Stamp // of Found
	foundAt  int64 // the clock of Found, in Unix milliseconds
	nextAt   int64 // the clock of the commit after Found; 0: there is none, or its clock was wrong
	unclear  Rev   // a commit after Found that may or may not have been made before At; 0: none

	// Consecutive commits that contradict passed are ignored. But if they go on for a day, they have as much proof as the
	// commits before them.
	lateSince int64 // the time of the first one, in Unix milliseconds; 0: the last commit was not late
	rival     Rev   // the last one between the time of Found and At; 0: none
}

// Add tells s the stamp of the next commit.
func (s *TimeSearch) Add(rev Rev, stamp Stamp) {
	previous := s.previous
	s.previous = stamp
	switch {
	case stamp.mayBeHeld() && stamp.Time().After(s.At) && previous.isSaturated():
		s.addHeld(rev, stamp, previous)
	case s.isBeforeBegin(stamp) || stamp.Time().After(s.Now.Add(clockSlack)):
		s.addUndated(rev)
	case stamp.Time().After(s.Now):
		s.addLater(rev, stamp)
	case s.passed.Contradicts(stamp):
		s.addLate(rev, stamp)
		s.addUndated(rev)
	default:
		s.lateSince, s.rival = 0, 0
		s.passed.Add(stamp)
		if stamp.Time().After(s.At) {
			s.addLater(rev, stamp)
		} else {
			s.accept(rev, stamp, stamp.millis())
		}
	}
}

// clockSlack is how far a clock may be off without counting as wrong, as in Stamp.Next.
const clockSlack = time.Minute

// accept makes a commit the result. clock is when it was made, in Unix milliseconds.
func (s *TimeSearch) accept(rev Rev, stamp Stamp, clock int64) {
	s.Found, s.found, s.foundAt, s.nextAt, s.unclear = rev, stamp, clock, 0, 0
}

// addLater handles a commit whose clock was after At.
func (s *TimeSearch) addLater(rev Rev, clock Stamp) {
	switch {
	case rev == s.Found+1:
		s.nextAt = clock.millis()
	case clock.millis() < s.nextAt-clockSlack.Milliseconds(): // the clock of the commit after Found was ahead
		s.doubtNext()
	}
}

// addUndated handles a commit whose clock was wrong.
func (s *TimeSearch) addUndated(rev Rev) {
	switch {
	case s.Found != 0 && s.Now.Sub(s.At) < time.Second: // every commit was made before the present
		s.accept(rev, s.found, s.foundAt)
	case rev == s.Found+1:
		s.doubtNext()
	}
}

// doubtNext records that the commit after Found may have been made before At. Stamps are only exact to clockSlack, so a
// time that close to Found still means Found.
func (s *TimeSearch) doubtNext() {
	if s.Found != 0 && s.unclear == 0 && s.At.UnixMilli()-s.foundAt >= clockSlack.Milliseconds() {
		s.unclear = s.Found + 1
	}
}

// isBeforeBegin reports whether a stamp is at least a day earlier than the first commit.
func (s *TimeSearch) isBeforeBegin(stamp Stamp) bool {
	return s.Begin.millis()-stamp.millis() >= day && !s.Begin.Time().After(s.Now)
}

// addLate handles a commit whose time had already passed according to earlier commits.
func (s *TimeSearch) addLate(rev Rev, stamp Stamp) {
	ms := stamp.millis()
	if s.lateSince == 0 || ms < s.lateSince {
		s.lateSince = ms
	}
	if ms > s.found.millis() && ms <= s.At.UnixMilli() {
		s.rival = rev
	}
	if s.rival != 0 && ms >= s.lateSince+day {
		s.unclear = s.rival
	}
}

// addHeld handles a commit whose stamp is after At, although its clock may have been before At. See Stamp.Next.
func (s *TimeSearch) addHeld(rev Rev, stamp, previous Stamp) {
	earliest, latest, known := stamp.clockRange(previous)
	switch {
	case !known:
		if s.found.isSaturated() { // otherwise At is before the first stamp that could be held
			s.unclear = rev
		}
	case s.isBeforeBegin(latest) || s.passed.Contradicts(latest):
		s.addUndated(rev)
	case earliest.Time().After(s.At):
		s.addLater(rev, latest)
	case latest.Time().After(s.At):
		s.unclear = rev
	default:
		s.accept(rev, stamp, earliest.millis())
	}
}

// Needs reports whether Add must be told of the commits between two to know which clocks were late. s knows the first of
// the two.
func (s *TimeSearch) Needs(from, to Stamp) bool {
	if to.isSaturated() && to.Time().After(s.At) {
		return true
	}
	return to.corrections() != from.corrections() || from.millis() < s.passed.Seen || to.millis() >= s.passed.Seen+day
}

// Err returns ErrAmbiguousTime if the stamps do not tell whether Found is the right commit.
func (s *TimeSearch) Err() error {
	if s.unclear == 0 {
		return nil
	}
	at := s.At.Local().Format(time.DateTime)
	return fmt.Errorf("%s: %w, and revision %d may be from before or after that time; use a revision instead", at, ErrAmbiguousTime, s.unclear)
}

type ambiguousTimeError struct{}

func (ambiguousTimeError) Error() string { return "the clock was set back" }
func (ambiguousTimeError) Unwrap() error { return ErrUnsupported }
