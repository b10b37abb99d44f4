package engine

import (
	"testing"
	"time"
)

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

func TestStampSeenAt(t *testing.T) {
	at := time.UnixMilli(2e12)
	stamp := Stamp(0).Next(at)
	if got := stamp.SeenAt(at.Add(time.Hour)); !got.Equal(at) {
		t.Errorf("SeenAt(an hour later) = %v, want the time of the stamp, %v", got, at)
	}
	if now := at.Add(-time.Hour); !stamp.SeenAt(now).Equal(now) {
		t.Errorf("SeenAt(an hour earlier) = %v, want %v", stamp.SeenAt(now), now)
	}
}

// The step to a held stamp encodes the lag of its clock, and never ends at a counter of 0.
func TestStepOfHeldStamp(t *testing.T) {
	ahead := time.UnixMilli(2e12)
	saturated := 63*stampSetBack | Stamp(0).Next(ahead)
	for _, test := range []struct {
		counter, step Stamp
		lag           time.Duration
	}{
		{0, 2, 0},
		{0, 2, 59 * time.Second},
		{0, 4, time.Minute},
		{0, 68, 2 * time.Minute},
		{65_534, 3, 0},
		{65_532, 5, time.Minute},
	} {
		previous := saturated | test.counter
		stamp := previous.Next(ahead.Add(-test.lag))
		if stamp-previous != test.step {
			t.Errorf("after the counter %d, a lag of %v is a step of %d, want %d", test.counter, test.lag, stamp-previous, test.step)
		}
		earliest, latest, known := stamp.clockRange(previous)
		isOnTime := earliest == stamp && latest == stamp
		if !known || isOnTime != (test.lag < time.Minute) {
			t.Errorf("clockRange for a lag of %v = %v, %v, %t", test.lag, earliest.Time(), latest.Time(), known)
		}
	}
	if _, _, known := (saturated + 1).clockRange(saturated); known {
		t.Error("the step of an older release tells a lag")
	}
}
