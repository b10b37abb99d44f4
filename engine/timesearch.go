package engine

import "time"

// A TimeSearch finds the newest commit at a time. Call Add for the commits in order. If the clock was set back, it guesses
// which commits had the right time, and its result may be wrong.
//
// Deprecated: Use [Timeline], which reports when the result is uncertain.
type TimeSearch struct {
	At    time.Time
	Now   time.Time
	Begin Stamp // of the first commit
	Found Rev   // 0: none yet

	passed Passed
}

// Add tells s the stamp of the next commit.
func (s *TimeSearch) Add(rev Rev, stamp Stamp) {
	late := s.Begin.millis()-stamp.millis() >= day && !s.Begin.Time().After(s.Now)
	if late || stamp.Time().After(s.Now) || s.passed.Contradicts(stamp) {
		return
	}
	s.passed.Add(stamp)
	if !stamp.Time().After(s.At) {
		s.Found = rev
	}
}

// Needs reports whether Add must be told of the commits between two to know which clocks were late. s knows the first of
// the two.
func (s *TimeSearch) Needs(from, to Stamp) bool {
	return to.SetBackSince(from) || from.millis() < s.passed.Seen || to.millis() >= s.passed.Seen+day
}
