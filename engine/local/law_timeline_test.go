package local

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"sort"
	"testing"
	"time"

	"kvsh/engine"
	"kvsh/engine/internal/fixture"
	"kvsh/engine/manifest"
	"kvsh/scripts/search"
)

// A faultyLife is a database whose clock is wrong from time to time. It knows when each commit was really made.
type faultyLife struct {
	*life
	r      *rand.Rand
	real   time.Time
	pause  time.Duration // the longest ordinary pause between commits
	times  []time.Time   // the real time of each commit, from revision 1 on
	hidden []bool        // the commit had a wrong clock, and the stamps cannot show that
	script []string
}

// commit writes after a random pause, with a clock that is ahead by offset.
func (l *faultyLife) commit(offset time.Duration) {
	l.real = l.real.Add(l.pause/20 + time.Duration(l.r.Int64N(int64(l.pause-l.pause/20)))).Truncate(time.Millisecond)
	l.now = l.real.Add(offset)
	fixture.MustUpdate(l.t, l.db, map[string]*fixture.Cell{fixture.UserKey("a"): {Value: fmt.Sprint(len(l.times) + 1)}})
	l.times, l.hidden = append(l.times, l.real), append(l.hidden, false)
	l.script = append(l.script, fmt.Sprintf("%.1f%+.1f", l.real.Sub(l.times[0]).Hours(), offset.Hours()))
	if l.r.IntN(15) == 0 {
		l.compact(nil)
	}
}

// fault makes commits with a clock that is wrong by minutes to years. Afterwards the clock is right again.
func (l *faultyLife) fault() {
	offset := (2 * time.Minute << l.r.IntN(21)) * time.Duration(1-2*l.r.IntN(2))
	first := len(l.times)
	for range 1 + l.r.IntN(2)*l.r.IntN(40) {
		l.commit(offset)
	}
	last := len(l.times) - 1
	l.commit(0)

	// The step back is smaller than the offset by the real pause in which the clock was set back.
	step := offset - l.times[last+1].Sub(l.times[last])
	if offset < 0 {
		step = -offset - l.times[first].Sub(l.times[first-1])
	}
	isHidden := step < time.Minute || step < oneDay && l.times[last].Sub(l.times[first]) > 30*oneDay
	for i := first; i < last; i++ {
		isHidden = isHidden || l.times[i+1].Sub(l.times[i]) >= step
	}
	for i := first; i <= last; i++ {
		l.hidden[i] = isHidden
	}
}

// ask searches for a random time with a right clock, and reports whether it got a plain answer.
func (l *faultyLife) ask() bool {
	l.now = l.real.Add(time.Duration(l.r.Int64N(int64(l.pause))))
	near := l.times[max(len(l.times)-1-l.r.IntN(1+l.r.IntN(80)), 0)]
	at := near.Add(time.Duration(l.r.Int64N(int64(min(l.pause, l.now.Sub(near))) + 1)))
	want := engine.Rev(sort.Search(len(l.times), func(i int) bool { return l.times[i].After(at) }))

	var doubt *engine.AmbiguousTimeError
	got, err := l.db.RevAt(engine.OnDoubtfulTime(l.t.Context(), func(e *engine.AmbiguousTimeError) { doubt = e }), at)
	isExcused := l.hidden[want-1] || int(want) < len(l.hidden) && l.hidden[want]
	switch {
	case errors.Is(err, engine.ErrHistoryGone), isExcused:
	case doubt != nil || errors.As(err, &doubt):
		if want >= l.manifest().FirstReadable() && (want < doubt.First || want > doubt.Last) {
			l.t.Fatalf("RevAt(hour %.1f): %v, want %d\ncommits: %v", at.Sub(l.times[0]).Hours(), doubt, want, l.script)
		}
	case err != nil || got != want:
		l.t.Fatalf("RevAt(hour %.1f) = %d, %v, want %d\ncommits: %v", at.Sub(l.times[0]).Hours(), got, err, want, l.script)
	default:
		return true
	}
	return false
}

// Whatever the clock does, a search by time finds the revision that was really current, or reports that it cannot tell.
// The only exception is a time next to a commit of a fault that the stamps do not show: see faultyLife.fault.
func TestLawTimeIsTrueOrRefused(t *testing.T) {
	asked, answered := 0, 0
	search.Rounds(t, 12, func(t *testing.T, r *rand.Rand) {
		l := &faultyLife{life: newLife(t), r: r, pause: []time.Duration{time.Hour, 8 * time.Hour, 30 * time.Hour}[r.IntN(3)]}
		l.real = l.now
		l.setKeep([]string{"24h", "168h", "720h", "forever"}[r.IntN(4)])
		l.commit(0)
		for range 60 {
			if r.IntN(15) == 0 {
				l.fault()
			} else {
				l.commit(0)
			}
			for range 3 {
				asked++
				if l.ask() {
					answered++
				}
			}
		}
	})
	if answered < asked/5 {
		t.Errorf("only %d of %d searches had a plain answer", answered, asked)
	}
}

// writeAtHours commits once at each of some hours after start.
func (l *life) writeAtHours(start time.Time, hours ...int) {
	for _, h := range hours {
		l.now = start.Add(time.Duration(h) * time.Hour)
		fixture.MustUpdate(l.t, l.db, map[string]*fixture.Cell{fixture.UserKey("a"): {Value: fmt.Sprint(h)}})
	}
}

// A step of the clock still counts after its commits were trimmed, even if the trim left no summary, as in older releases.
func TestTrimmedStepIsRemembered(t *testing.T) {
	for _, test := range []struct {
		behind       int // hours
		dropsSummary bool
	}{{40, false}, {5000, false}, {5000, true}} {
		l := newLife(t)
		start := l.now
		l.setKeep("24h")
		l.writeAtHours(start, 5000)
		for h := 5001; h < 5150; h += 4 {
			l.writeAtHours(start, h-test.behind)
		}
		l.writeAtHours(start, 5150)
		man := l.manifest()
		if man.FirstReadable() <= 2 {
			t.Fatalf("history begins at revision %d, want it after the step", man.FirstReadable())
		}
		if test.dropsSummary {
			err := l.db.changeManifest(t.Context(), func(next *manifest.Manifest) error {
				next.Set("clock.steps", "")
				return nil
			})
			if err != nil {
				t.Fatal(err)
			}
		}
		if rev, err := l.db.RevAt(t.Context(), start.Add(5140*time.Hour)); !errors.Is(err, engine.ErrAmbiguousTime) {
			t.Errorf("%+v: RevAt = %d, %v, want ErrAmbiguousTime", test, rev, err)
		}
	}
}

// The keys of a revision do not depend on the clock of the reader.
func TestRevisionIgnoresReaderClock(t *testing.T) {
	l := newLife(t)
	l.set("brief", l.value(1, time.Hour))
	l.tick(10 * time.Hour)
	l.now = l.now.Add(-60 * time.Hour)
	got, _, err := fixture.Dump(l.db, 2)
	if _, found := got[fixture.UserKey("brief")]; found || err != nil {
		t.Errorf("revision 2 has %v, %v, want it without the expired key", got, err)
	}
}

// One commit with a fast clock does not delay the trimming of later history. But a commit is not taken to be fast only
// because a slow clock follows it.
func TestTrimAfterJump(t *testing.T) {
	for _, test := range []struct {
		name  string
		hours []int
		first engine.Rev // the first readable revision at the end
	}{
		{"ahead once", []int{0, 25, 50, 531, 160, 161, 190, 670, 725}, 7},
		{"behind once", []int{0, 25, 50, 531, 160, 560, 585, 610}, 3},
		{"behind for less than a day", []int{0, 25, 50, 531, 167, 169, 560, 585, 610}, 3},
		{"behind the previous commit", []int{0, 300, 531, 260, 290, 340, 560, 585, 610}, 2},
		{"behind after a day", []int{0, 25, 50, 531, 556, 160, 190, 560, 585, 610}, 3},
	} {
		l := newLife(t)
		l.writeAtHours(l.now, test.hours...)
		if first := l.manifest().FirstReadable(); first != test.first {
			t.Errorf("%s: history begins at revision %d, want %d", test.name, first, test.first)
		}
	}
}
