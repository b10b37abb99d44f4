package engine

import (
	"math"
	"time"
)

// Rev is a revision: the number of a committed transaction. Revisions begin at 1 and have
// no gaps. Revision 0 is the empty state before the first commit.
type Rev uint64

// Newest selects the newest committed revision in ViewAt.
const Newest Rev = math.MaxUint64

// Stamp is the time of a commit in a hybrid logical clock (Kulkarni et al., "Logical Physical
// Clocks", 2014). It grows with every commit, even if the clock of the machine goes back. It also
// holds the time that the clock showed, which may have been wrong.
//
//	bits   content
//	6      how often the clock was set back by a minute or more
//	42     milliseconds since the Unix epoch, up to the year 2109
//	16     counter of the commits in the same millisecond
type Stamp uint64

const (
	counterBits = 16
	timeBits    = 42

	// stampTime is the latest time of a stamp, in milliseconds.
	stampTime = 1<<timeBits - 1

	// Adding stampSetBack to a stamp counts one more correction of the clock.
	stampSetBack   = Stamp(1) << (timeBits + counterBits)
	maxCorrections = 63
)

// millis returns the time of the stamp in Unix milliseconds.
func (s Stamp) millis() int64 { return int64(s>>counterBits) & stampTime }

// counter returns the lowest part of the stamp.
func (s Stamp) counter() uint16 { return uint16(s) }

// Time returns the time of the stamp with millisecond precision.
func (s Stamp) Time() time.Time { return time.UnixMilli(s.millis()) }

// Next returns the stamp of a commit at now if the previous commit has the stamp s. The result is
// greater than s, whatever the clock shows:
//
//	the clock is             corrections  time      counter
//	ahead of s               unchanged    now       0
//	under a minute behind s  unchanged    as in s   plus 1
//	further behind s         plus 1       now       0
//
// The count of corrections ends at 63. From then on, a stamp whose clock is not ahead is held: it
// keeps the time of s until the clock has caught up, and the step of its counter says how far
// behind the clock was.
func (s Stamp) Next(now time.Time) Stamp {
	ms := min(max(now.UnixMilli(), 0), stampTime)
	corrections := s &^ (stampSetBack - 1)
	switch lag := s.millis() - ms; {
	case lag < 0:
		return corrections | Stamp(ms)<<counterBits
	case s.isSaturated():
		return s.held(lag)
	case lag < time.Minute.Milliseconds():
		return s + 1
	}
	return (corrections + stampSetBack) | Stamp(ms)<<counterBits
}

// corrections returns how often the clock was set back, up to 63.
func (s Stamp) corrections() Stamp { return s / stampSetBack }

// isSaturated reports whether the stamp cannot count another correction of the clock.
func (s Stamp) isSaturated() bool { return s.corrections() == maxCorrections }

// mayBeHeld reports whether the time of the stamp may be much later than the clock of its commit.
func (s Stamp) mayBeHeld() bool { return s.isSaturated() && s.counter() != 0 }

// A held stamp cannot show the time of its clock. Instead, the step from the previous stamp encodes
// the lag, which is how far the clock was behind. The scale is logarithmic, so that a lag of
// decades fits into the counter:
//
//	step    lag
//	1       unknown, because the held stamps of older releases all have this step
//	2       less than a minute
//	4       1 minute
//	4 + 64  2 minutes
//	4 + n   2^(n/64) minutes
//
// A counter of 0 would look like the time of a clock, so a step that would end there is 1 greater.
// That is why the step 3 is not used for a longer lag.
const (
	stepOnTime       = 2
	stepOneMinute    = 4
	stepsPerDoubling = 64 // so a lag is known to about 1%
	maxStep          = 2048
)

// held returns the stamp after s for a clock that is lag milliseconds behind it.
func (s Stamp) held(lag int64) Stamp {
	next := s + stepOfLag(lag)
	if next.counter() == 0 {
		next++
	}
	return next
}

// stepOfLag encodes a lag in milliseconds, rounding down.
func stepOfLag(lag int64) Stamp {
	minutes := float64(lag) / float64(time.Minute.Milliseconds())
	if minutes < 1 {
		return stepOnTime
	}
	return stepOneMinute + Stamp(stepsPerDoubling*math.Log2(minutes))
}

// lagOfStep is the inverse of stepOfLag for lags of about a minute or more.
func lagOfStep(step Stamp) int64 {
	minutes := math.Exp2((float64(step) - stepOneMinute) / stepsPerDoubling)
	return int64(minutes * float64(time.Minute.Milliseconds()))
}

// clockRange returns bounds on the time that the clock showed when the held stamp s was made.
// previous is the stamp of the commit before s. known is false if s is not held, or if its step
// does not encode a lag.
func (s Stamp) clockRange(previous Stamp) (earliest, latest Stamp, known bool) {
	if !s.mayBeHeld() || !previous.isSaturated() {
		return 0, 0, false
	}
	step := s - previous
	if step < stepOnTime || step > maxStep {
		return 0, 0, false
	}
	if step < stepOneMinute {
		return s, s, true
	}

	// The exact step may be up to 1 greater, because it was rounded down, or 1 smaller, because held
	// has avoided a counter of 0.
	clockAt := func(step Stamp) Stamp {
		return Stamp(max(previous.millis()-lagOfStep(step), 0)) << counterBits
	}
	return clockAt(step + 1), clockAt(step - 1), true
}

// SetBackSince reports whether the clock may have been set back by a minute or more since an earlier commit. If not, the
// times of all commits between the two are in order.
func (s Stamp) SetBackSince(earlier Stamp) bool {
	return s.corrections() != earlier.corrections() || s.isSaturated()
}

// SeenAt returns the time of the stamp, or now if the stamp is in the future.
func (s Stamp) SeenAt(now time.Time) time.Time {
	if t := s.Time(); t.Before(now) {
		return t
	}
	return now
}

// Plausible reports whether s can be the real time of its commit: not in the future, and not before
// begin, the stamp of an earlier commit. It ignores a begin that is in the future.
func (s Stamp) Plausible(begin Stamp, now time.Time) bool {
	t, first := s.Time(), begin.Time()
	return !t.After(now) && (first.After(now) || !t.Before(first))
}
