package format

import (
	"testing"
	"time"
)

func TestPlural(t *testing.T) {
	for _, c := range []struct {
		n          int64
		noun, want string
	}{{0, "key", "0 keys"}, {1, "key", "1 key"}, {2, "table entry", "2 table entries"}, {1, "table entry", "1 table entry"}} {
		if got := Plural(c.n, c.noun); got != c.want {
			t.Errorf("Plural(%d, %q) = %q, want %q", c.n, c.noun, got, c.want)
		}
	}
}

func TestHumanAgeOfFarExpiry(t *testing.T) {
	now := time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC)
	for years, want := range map[int]string{292: "in 292y", 293: "in 293y", 50000: "in 50000y"} {
		if got := HumanAge(now, now.AddDate(0, 0, 365*years)); got != want {
			t.Errorf("HumanAge(%d years ahead) = %q, want %q", years, got, want)
		}
	}
}
