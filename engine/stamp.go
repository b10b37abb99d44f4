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
	stampTime    = 1<<42 - 1 // the latest time of a stamp, in milliseconds
	stampSetBack = Stamp(1) << 58
)

// millis returns the time of the stamp in Unix milliseconds.
func (s Stamp) millis() int64 { return int64(s>>16) & stampTime }

// Time returns the time of the stamp with millisecond precision.
func (s Stamp) Time() time.Time { return time.UnixMilli(s.millis()) }

// Next returns the stamp of a commit at now if the previous commit has the stamp s. If the clock was set
// back by less than a minute, the new stamp keeps the time of s. Otherwise it has the new time, and counts
// that the clock was set back.
//
// That count ends at 63. From then on a stamp is held: it keeps the time of s until the clock has caught up, and the
// step of its counter says how far behind the clock was.
func (s Stamp) Next(now time.Time) Stamp {
	ms := min(max(now.UnixMilli(), 0), stampTime)
	times := s &^ (stampSetBack - 1)
	switch back := s.millis() - ms; {
	case back < 0:
		return times | Stamp(ms)<<16
	case s.isSaturated():
		return s.held(back)
	case back < time.Minute.Milliseconds():
		return s + 1
	}
	return (times + stampSetBack) | Stamp(ms)<<16
}

// corrections returns how often the clock was set back, up to 63.
func (s Stamp) corrections() Stamp { return s / stampSetBack }

// isSaturated reports whether the stamp cannot count another correction of the clock.
func (s Stamp) isSaturated() bool { return s.corrections() == 63 }

// mayBeHeld reports whether the time of the stamp may be much later than the clock of its commit.
func (s Stamp) mayBeHeld() bool { return s.isSaturated() && uint16(s) != 0 }

// The step from a saturated stamp to the next one in the same millisecond says how far the clock was behind. Older releases
// always use a step of 1, which says nothing.
const (
	stepOnTime       = 2  // less than a minute; the step of a longer lag is greater
	stepsPerDoubling = 64 // so a lag is known to about 1%
	maxStep          = 2048
)

// held returns the stamp after s for a clock that is lag milliseconds behind it.
func (s Stamp) held(lag int64) Stamp {
	step := Stamp(stepOnTime)
	if minutes := float64(lag) / float64(time.Minute.Milliseconds()); minutes >= 1 {
		step += 2 + Stamp(stepsPerDoubling*math.Log2(minutes))
	}
	if uint16(s+step) == 0 { // that would look like the time of a clock
		step++
	}
	return s + step
}

// clockRange returns between which times the clock was for a stamp that may be held. previous is the stamp of the commit
// before it.
func (s Stamp) clockRange(previous Stamp) (earliest, latest Stamp, known bool) {
	step := s - previous
	if step < stepOnTime || step > maxStep {
		return 0, 0, false
	}
	if step <= stepOnTime+1 {
		return s, s, true
	}
	behind := func(steps float64) Stamp {
		lag := math.Exp2(steps/stepsPerDoubling) * float64(time.Minute.Milliseconds())
		return Stamp(max(previous.millis()-int64(lag), 0)) << 16
	}
	steps := float64(step - stepOnTime - 2)
	return behind(steps + 1), behind(steps - 1), true // held may have added a step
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
