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
