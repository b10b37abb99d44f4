package engine

import "time"

// Passed is a lower bound on the real time: a time that has certainly passed. Old history and
// expired values are erased by this bound, and not by the clock, because erasing cannot be undone.
// One clock cannot give such a bound, because it may be wrong. It takes two commits whose clocks
// are at least a day apart. For example:
//
//	commit at       Until          Seen
//	Monday 9:00     none           Monday 9:00
//	Monday 17:00    none           Monday 9:00
//	Tuesday 10:00   Monday 9:00    Tuesday 10:00
//	the year 2099   Tuesday 10:00  the year 2099   (one wrong clock does no harm)
//
// A clock that is ahead for more than a day proves a time that has not come yet. So the bound is
// suspended as soon as a commit contradicts it, and replaced if all commits contradict it for a
// day.
type Passed struct {
	Until int64 // the bound, in Unix milliseconds; 0: there is none
	Seen  int64 // the time of a commit, which becomes the bound when another commit is a day later
	Doubt int64 // the earliest time of the commits since the last one that agreed with Until; 0: the last commit agreed
}

const day = 24 * 60 * 60 * 1000 // in milliseconds

// Add tells p the stamp of the next commit.
func (p *Passed) Add(s Stamp) {
	ms := s.millis()
	if p.Contradicts(s) {
		switch {
		case p.Doubt == 0 || ms < p.Doubt:
			p.Doubt = max(ms, 1)
		case ms >= p.Doubt+day:
			*p = Passed{Until: p.Doubt, Seen: ms}
		}
		return
	}
	p.Doubt = 0
	switch {
	case ms >= p.Seen+day:
		p.Until, p.Seen = max(p.Until, p.Seen), ms
	case ms < p.Seen: // one of the two clocks was wrong
		p.Seen = ms
	}
}

// Contradicts reports whether a commit with the stamp s is earlier than the bound. Either its clock was late, or the bound
// is wrong.
func (p *Passed) Contradicts(s Stamp) bool { return s.millis() < p.Until }

// Proven returns the time before which data may be erased. That is the start of 1970 if the last commit or the clock
// contradicts the bound.
func (p Passed) Proven(now time.Time) time.Time {
	if p.Doubt != 0 || p.Until > now.UnixMilli() {
		return time.UnixMilli(0)
	}
	return time.UnixMilli(p.Until)
}
