package engine

import (
	"errors"
	"testing"
	"time"
)

// searchStamps returns the result of a search among commits with the revisions 1, 2 and so on.
func searchStamps(stamps []Stamp, at, now time.Time) (Rev, error) {
	s := TimeSearch{At: at, Now: now, Begin: stamps[0]}
	for i, stamp := range stamps {
		s.Add(Rev(i+1), stamp)
	}
	return s.Found, s.Err()
}

// A held stamp says where the clock was, to within 3% of its lag.
func TestHeldStamp(t *testing.T) {
	ahead := time.UnixMilli(2e12)
	for lag := time.Minute; lag < 50*365*24*time.Hour; lag += lag / 7 {
		for _, counter := range []Stamp{0, 1, 65_000, 65_535} {
			previous := 63*stampSetBack | Stamp(0).Next(ahead) | counter
			clock := ahead.Add(-lag)
			stamp := previous.Next(clock)
			earliest, latest, known := stamp.clockRange(previous)
			from, to := earliest.Time(), latest.Time()
			if !stamp.mayBeHeld() || !known || from.After(clock) || to.Before(clock.Truncate(time.Millisecond)) || to.Sub(from) > lag/100*3 {
				t.Fatalf("a clock at %v is said to be from %v to %v, %t", clock, from, to, known)
			}
		}
	}
}

// Older releases held stamps without saying where the clock was. A time that depends on that is refused.
func TestTimeSearchRefusesOldHeldStamps(t *testing.T) {
	start := time.UnixMilli(1e12)
	first := 63*stampSetBack | Stamp(0).Next(start)
	ahead := first.Next(start.Add(3 * time.Hour))
	stamps := []Stamp{first, ahead, ahead + 1}
	if rev, err := searchStamps(stamps, start.Add(2*time.Hour), start.Add(5*time.Hour)); !errors.Is(err, ErrAmbiguousTime) {
		t.Errorf("a time before the held stamp = %d, %v, want ErrAmbiguousTime", rev, err)
	}
	if rev, err := searchStamps(stamps, start.Add(4*time.Hour), start.Add(5*time.Hour)); err != nil || rev != 3 {
		t.Errorf("a time after the held stamp = %d, %v, want 3", rev, err)
	}
}

// If a clock was ahead for days, the days after its correction cannot be told from a clock that was late. They are refused.
func TestTimeSearchRefusesRivalDays(t *testing.T) {
	day := func(n float64) time.Time { return time.UnixMilli(1e12).Add(time.Duration(n * float64(24*time.Hour))) }
	var stamps []Stamp
	last := Stamp(0)
	for _, n := range []float64{0, 10, 12, 3, 4, 5, 13} {
		last = last.Next(day(n))
		stamps = append(stamps, last)
	}
	if rev, err := searchStamps(stamps, day(3.5), day(20)); !errors.Is(err, ErrAmbiguousTime) {
		t.Errorf("day 3.5 = %d, %v, want ErrAmbiguousTime", rev, err)
	}
	for n, want := range map[float64]Rev{1: 1, 14: 7} {
		if rev, err := searchStamps(stamps, day(n), day(20)); err != nil || rev != want {
			t.Errorf("day %v = %d, %v, want %d", n, rev, err, want)
		}
	}
}

// A bound that the newest commit contradicts proves nothing. A clock that is late at each start does not hold the bound back.
func TestPassedInDoubt(t *testing.T) {
	var p Passed
	now := time.UnixMilli(1e12)
	for i := range 20 {
		now = now.Add(12 * time.Hour)
		if i > 4 {
			p.Add(Stamp(0).Next(time.UnixMilli(5000)))
			if got := p.Proven(now); got.UnixMilli() != 0 {
				t.Fatalf("Proven after a contradiction = %v, want nothing", got)
			}
		}
		p.Add(Stamp(0).Next(now))
	}
	if got := p.Proven(now); now.Sub(got) > 48*time.Hour {
		t.Errorf("Proven = %v at %v, want at most two days earlier", got, now)
	}
}

// A commit with a wrong clock may have been made at any time between its neighbours. Those times are refused.
func TestTimeSearchRefusesUndatedCommits(t *testing.T) {
	const refused = 0
	hour := func(n float64) time.Time { return time.UnixMilli(1e12).Add(time.Duration(n * float64(time.Hour))) }
	for _, test := range []struct {
		name   string
		clocks []float64       // of the commits, in hours; the present is 200
		want   map[float64]Rev // for each hour
	}{
		{"before the first commit", []float64{100, -9000}, map[float64]Rev{100: 1, 101: refused, 199: refused, 200: 2}},
		{"corrected since", []float64{100, -9000, 150}, map[float64]Rev{149: refused, 150: 3, 199: 3}},
		{"late", []float64{0, 50, 100, 10, 150}, map[float64]Rev{20: 1, 99: 2, 120: refused, 160: 5}},
		{"in the future", []float64{0, 100, 9000}, map[float64]Rev{99: 1, 199: refused, 200: 3}},
		{"ahead, and overtaken since", []float64{0, 20, 5}, map[float64]Rev{3: refused, 6: 3, 30: 3}},
		{"seconds ahead", []float64{0, 200.01}, map[float64]Rev{199: 1}},
	} {
		var stamps []Stamp
		last := Stamp(0)
		for _, n := range test.clocks {
			last = last.Next(hour(n))
			stamps = append(stamps, last)
		}
		for n, want := range test.want {
			rev, err := searchStamps(stamps, hour(n), hour(200))
			if errors.Is(err, ErrAmbiguousTime) {
				rev, err = refused, nil
			}
			if err != nil || rev != want {
				t.Errorf("%s: hour %v = %d, %v, want %d (0 is a refusal)", test.name, n, rev, err, want)
			}
		}
	}
}
