package setting

import (
	"testing"
	"time"
)

func TestMonthsAndYears(t *testing.T) {
	for text, want := range map[string]time.Duration{
		"6m": 6 * time.Minute, "6mo": 180 * day, "1y": 365 * day, "100y": 36500 * day, "1y6mo1m": 545*day + time.Minute,
	} {
		if got, err := ParseKeep(text); got != want || err != nil {
			t.Errorf("ParseKeep(%q) = %v, %v, want %v", text, got, err, want)
		}
	}
	for _, text := range []string{"293y", "1mo1y", "mo", "1.5y", "-1y"} {
		if got, err := ParseKeep(text); err == nil {
			t.Errorf("ParseKeep(%q) = %v, want an error", text, got)
		}
	}
}

func TestHasEffectOf(t *testing.T) {
	for _, c := range []struct {
		a, b Setting
		want bool
	}{
		{Setting{Keep, "1y"}, Setting{Keep, "365d"}, true},
		{Setting{Keep, "10y"}, Setting{Keep, "87600h0m0s"}, true},
		{Setting{Keep, "10y"}, Setting{Keep, StoredFeedKeep}, false}, // Only a feed has a size limit.
		{Setting{Keep, "1y"}, Setting{Keep, "364d"}, false},
		{Setting{Keep, "bad"}, Setting{Keep, "worse"}, false},
		{Setting{Fsync, Always}, Setting{Fsync, Always}, true},
		{Setting{Fsync, "1s"}, Setting{Keep, "1s"}, false},
	} {
		if got := c.a.HasEffectOf(c.b); got != c.want {
			t.Errorf("%v.HasEffectOf(%v) = %v, want %v", c.a, c.b, got, c.want)
		}
	}
}
