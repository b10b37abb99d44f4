package setting

import (
	"testing"
	"time"
)

// Months and years are stored in units that version 0.1.0 reads as the same span.
func TestMonthsAndYears(t *testing.T) {
	for text, want := range map[string]time.Duration{
		"6m": 6 * time.Minute, "6mo": 180 * day, "1y": 365 * day, "100y": 36500 * day, "1y6mo1m": 545*day + time.Minute,
	} {
		if got, err := ParseKeep(text); got != want || err != nil {
			t.Errorf("ParseKeep(%q) = %v, %v, want %v", text, got, err, want)
		}
		stored, err := Stored(Keep, text)
		if err != nil {
			t.Fatal(err)
		}
		if got, err := keepOf010(stored); got != want || err != nil {
			t.Errorf("%q is stored as %q, which version 0.1.0 reads as %v, %v, want %v", text, stored, got, err, want)
		}
	}
	for _, text := range []string{"293y", "1mo1y", "mo", "1.5y", "-1y"} {
		if got, err := ParseKeep(text); err == nil {
			t.Errorf("ParseKeep(%q) = %v, want an error", text, got)
		}
	}
}
