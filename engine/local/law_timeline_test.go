package local

import (
	"fmt"
	"math/rand/v2"
	"testing"
	"time"

	"kvsh/engine"
	"kvsh/engine/disk/manifest"
	"kvsh/engine/internal/fixture"
	"kvsh/scripts/search"
)

// Whatever the clock does, a time selects the last revision that is dated at or before it. That includes dates that are up to
// a day before the beginning of history; see TestRevFinder in package engine for the earlier ones.
func TestLawTimeSelectsByDate(t *testing.T) {
	search.Rounds(t, 12, func(t *testing.T, r *rand.Rand) {
		l := newLife(t)
		l.setKeep("forever")
		start, hour := l.now, 24
		hours := []int{0}
		for range 100 {
			hour += 1 + r.IntN(5)
			offset := 0
			if r.IntN(10) == 0 {
				offset = r.IntN(hour+500) - hour
			}
			hours = append(hours, hour+offset)
		}
		l.writeAtHours(start, hours...)
		l.now = start.Add(time.Duration(hour+1) * time.Hour)
		for at := range hour + 1 {
			want := engine.Rev(len(hours))
			for hours[want-1] > at {
				want--
			}
			got, err := l.db.RevAt(t.Context(), start.Add(time.Duration(at)*time.Hour))
			if got != want || err != nil {
				t.Fatalf("RevAt(hour %d) = %d, %v, want %d\ncommits: %v", at, got, err, want, hours)
			}
		}
	})
}

// writeAtHours commits once at each of some hours after start.
func (l *life) writeAtHours(start time.Time, hours ...int) {
	for _, h := range hours {
		l.now = start.Add(time.Duration(h) * time.Hour)
		fixture.MustUpdate(l.t, l.db, map[string]*fixture.Cell{fixture.UserKey("a"): {Value: fmt.Sprint(h)}})
	}
}

// A database with the setting clock.steps of release 0.3.0 works as any other.
func TestClockStepsAreIgnored(t *testing.T) {
	l := newLife(t)
	start := l.now
	l.writeAtHours(start, 0)
	err := l.db.changeManifest(t.Context(), func(next *manifest.Manifest) error {
		next.Set("clock.steps", "405885288300871680,1 1795000000000 1794000000000 9223372036854775807 0 false")
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
	l.writeAtHours(start, 10, 20)
	if rev, err := l.db.RevAt(t.Context(), start.Add(15*time.Hour)); rev != 2 || err != nil {
		t.Errorf("RevAt = %d, %v, want 2", rev, err)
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

// A commit with a fast clock can delay the trimming of later history, until its date has become old. A commit with a slow
// clock never makes the commits before it count as old.
func TestTrimAfterJump(t *testing.T) {
	for _, test := range []struct {
		name  string
		hours []int
		first engine.Rev // the first readable revision at the end
	}{
		{"ahead once", []int{0, 25, 50, 531, 160, 161, 190, 670, 725}, 3},
		{"ahead once, a week later", []int{0, 25, 50, 531, 160, 161, 190, 670, 725, 750}, 4},
		{"a year ahead once", []int{0, 25, 50, 9000, 60, 85, 110, 300, 325}, 7},
		{"a year ahead just now", []int{0, 25, 50, 9000}, 0},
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
