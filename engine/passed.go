package engine

import "time"

// Passed is a lower bound on the real time: a time that has certainly passed. Old history and
// expired values are normally erased by this bound, and not by the clock, because erasing cannot be
// undone. One clock cannot give such a bound, because it may be wrong. It takes two commits whose
// clocks are at least a day apart. For example:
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
	Until int64 // the bound, in Unix milliseconds; 0 if there is none yet
	Seen  int64 // the time of a commit, which becomes the bound once another commit is a day later

	// Doubt is 0 unless the latest commit contradicts the bound. It is then the earliest time among
	// the commits since the last one that agreed with the bound.
	Doubt int64
}

const day = 24 * 60 * 60 * 1000 // in milliseconds

// Add updates p with the stamp of the next commit. Call it for the commits in order.
func (p *Passed) Add(s Stamp) {
	ms := s.millis()
	if p.contradicts(s) {
		switch {
		case p.Doubt == 0 || ms < p.Doubt:
			// Suspend the bound. A Doubt of 0 would mean that there is no contradiction.
			p.Doubt = max(ms, 1)
		case ms >= p.Doubt+day:
			// The commits have contradicted the bound for a day, so the bound was wrong.
			*p = Passed{Until: p.Doubt, Seen: ms}
		}
		return
	}

	p.Doubt = 0
	switch {
	case ms >= p.Seen+day:
		p.Until, p.Seen = max(p.Until, p.Seen), ms
	case ms < p.Seen:
		// Either this clock or the clock that gave Seen was wrong. The earlier time is safer.
		p.Seen = ms
	}
}

// contradicts reports whether a commit with the stamp s is dated before the bound. If so, either
// the clock of that commit was slow, or the bound is wrong.
func (p *Passed) contradicts(s Stamp) bool { return s.millis() < p.Until }

// Proven returns the time before which data may be erased. If the last commit or now contradicts
// the bound, Proven returns the start of 1970, so that nothing is erased by age.
func (p Passed) Proven(now time.Time) time.Time {
	if p.Doubt != 0 || p.Until > now.UnixMilli() {
		return time.UnixMilli(0)
	}
	return time.UnixMilli(p.Until)
}
