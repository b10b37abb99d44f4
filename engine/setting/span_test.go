package setting

import (
	"errors"
	"fmt"
	"testing"
	"time"

	"kvsh/engine"
	"kvsh/scripts/search"
)

// A time span is read as it was meant or refused.
func TestSpans(t *testing.T) {
	const day = 24 * time.Hour
	for text, want := range map[string]time.Duration{
		"0": 0, "90s": 90 * time.Second, "1.5h": 90 * time.Minute, "14w": 98 * day, "1w1d12h": 8*day + 12*time.Hour,
		"106751d": 106751 * day, "15250w": 106750 * day, "106751d23h": 106751*day + 23*time.Hour, "forever": Forever,
		"106752d": -1, "15251w": -1, "16000w": -1, "106751d24h": -1, "3000000h": -1, "18446744073709551617w": -1,
		"": -1, "d": -1, "5": -1, "-1h": -1, "+1h": -1, "1d-1h": -1, "1h1d": -1, "1d1w": -1, "ever": -1,
	} {
		got, err := ParseKeep(text)
		if want < 0 {
			if !errors.Is(err, engine.ErrInvalid) {
				t.Errorf("ParseKeep(%q) = %v, %v, want it refused", text, got, err)
			}
			continue
		}
		if got != want || err != nil {
			t.Errorf("ParseKeep(%q) = %v, %v, want %v", text, got, err, want)
		}
	}
	r := search.Rand(t)
	for range 1000 {
		text := []string{"forever", "7d", "1h"}[r.IntN(3)]
		if r.IntN(8) > 0 {
			text = fmt.Sprintf("%d%s%s", r.Uint64()>>(40+r.IntN(24)), []string{"w", "d", "h"}[r.IntN(3)], []string{"", "1d", "3h"}[r.IntN(3)])
		}
		keep, err := ParseKeep(text)
		stored, errStored := Stored(Keep, text)
		if (err == nil) != (errStored == nil) {
			t.Fatalf("%q: ParseKeep = %v, Stored = %v", text, err, errStored)
		}
		if err != nil {
			continue
		}
		if again, err := ParseKeep(Shown(Keep, stored)); again != keep || err != nil {
			t.Fatalf("%q is shown as %q, which reads as %v, %v", text, Shown(Keep, stored), again, err)
		}
	}
}
