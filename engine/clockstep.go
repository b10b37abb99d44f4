package engine

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"strings"
)

// All times in this file are in Unix milliseconds.
const (
	// clockSlack is how far a clock may go back without counting as a step, as in Stamp.Next.
	clockSlack = 60 * 1000

	// stepReach is how long a clock is assumed to stay wrong by less than a day. Without this limit, a database that is
	// written to every minute would distrust years of history because of one correction.
	stepReach = 30 * day

	// unknownStep is the size assumed for a step that was trimmed from the history without a summary.
	unknownStep = 2 * day

	// maxOpenSteps limits the size of a summary.
	maxOpenSteps = 32
)

// A clockStep is a commit whose clock was earlier than the clock of the previous commit.
type clockStep struct {
	rev      Rev
	from, to int64 // the clocks of the previous commit and of rev
	deadline int64 // a pause that begins later does not close the step
	closedAt Rev   // the commit after the later pause that may have corrected the clock; 0: the step is open
	paired   bool  // an earlier pause may have put the clock ahead

	before   revRange // the commits that were wrong if the clock was ahead; empty if they were trimmed
	unlikely bool     // no earlier pause is left to account for that
}

func newClockStep(rev Rev, from, to int64) clockStep {
	s := clockStep{rev: rev, from: from, to: to, deadline: math.MaxInt64}
	if s.size() < day {
		s.deadline = to + stepReach
	}
	return s
}

func (s *clockStep) size() int64 { return s.from - s.to }

// A pause is the time between two consecutive commits. A jump of the clock into the future looks the same.
type pause struct {
	rev      Rev   // the commit after the pause
	from, to int64 // the clocks of the previous commit and of rev
	used     bool  // the pause has closed a step
}

func (p pause) length() int64 { return p.to - p.from }

// mayPrecede reports whether the pause may be the jump that a later step has corrected.
func (p pause) mayPrecede(s *clockStep) bool {
	return p.length() >= s.size() && p.from <= s.to+clockSlack
}

// mayCorrect reports whether the pause may be the jump that has corrected an earlier step.
func (p pause) mayCorrect(s *clockStep, now int64) bool {
	return p.length() >= s.size() && p.to >= s.from && p.to <= now+clockSlack && p.from <= s.deadline
}

// addStep records a step and pairs it with the nearest earlier pause that is long enough.
func (t *Timeline) addStep(s clockStep) {
	s.before, s.unlikely = revRange{first: t.first, last: s.rev - 1}, true
	for _, p := range slices.Backward(t.pauses) {
		if p.mayPrecede(&s) {
			s.before.first, s.before.since = p.rev, p.from
			s.paired, s.unlikely = true, p.used
			break
		}
	}
	t.openStep(s)
}

// openStep adds a step that waits for a later pause. If too many are waiting, the smallest one stops waiting.
func (t *Timeline) openStep(s clockStep) {
	t.open = append(t.open, len(t.steps))
	t.steps = append(t.steps, s)
	if len(t.open) > maxOpenSteps {
		smallest := slices.MinFunc(t.open, func(a, b int) int { return cmp.Compare(t.steps[a].size(), t.steps[b].size()) })
		t.open = slices.DeleteFunc(t.open, func(i int) bool { return i == smallest })
	}
}

// addPause closes the open steps that a pause may have corrected, and remembers it for later steps.
func (t *Timeline) addPause(p pause) {
	t.open = slices.DeleteFunc(t.open, func(i int) bool {
		s := &t.steps[i]
		if p.mayCorrect(s, t.now) {
			s.closedAt, p.used = p.rev, true
			return true
		}
		return p.to <= t.now && p.from > s.deadline
	})
	for len(t.pauses) > 0 && t.pauses[len(t.pauses)-1].length() <= p.length() {
		t.pauses = t.pauses[:len(t.pauses)-1]
	}
	t.pauses = append(t.pauses, p)
}

// Summary returns what a store must keep about the added commits when it trims them from its history. It is valid for a
// history that then begins at any of them. It is empty if the clock was never set back.
//
// The format is the stamp of the last added commit, followed by ",REV FROM TO DEADLINE CLOSED PAIRED" for each step.
func (t *Timeline) Summary() string {
	if t.stamp.corrections() == 0 {
		return ""
	}
	text := fmt.Appendf(nil, "%d", t.stamp)
	for i, s := range t.steps {
		if s.closedAt != 0 || slices.Contains(t.open, i) && t.clock.earliest <= s.deadline {
			text = fmt.Appendf(text, ",%d %d %d %d %d %t", s.rev, s.from, s.to, s.deadline, s.closedAt, s.paired)
		}
	}
	return string(text)
}

// loadSummary restores the steps that were still open at the first commit.
func (t *Timeline) loadSummary(summary string) {
	fields := strings.Split(summary, ",")
	var covered Stamp
	_, _ = fmt.Sscanf(fields[0], "%d", &covered) // if that fails, the summary covers nothing
	for _, field := range fields[1:] {
		var s clockStep
		_, err := fmt.Sscanf(field, "%d %d %d %d %d %t", &s.rev, &s.from, &s.to, &s.deadline, &s.closedAt, &s.paired)
		if err == nil && s.rev <= t.first && (s.closedAt == 0 || s.closedAt > t.first) {
			s.closedAt = 0
			t.openStep(s)
		}
	}
	// Older releases, snapshots and repairs drop history without a summary. The stamp still counts the steps.
	if t.first > 1 && t.stamp > covered && t.stamp.SetBackSince(covered) {
		begin := t.stamp.millis()
		t.openStep(clockStep{rev: t.first, from: begin + unknownStep, to: begin, deadline: begin + stepReach, paired: true})
	}
}
