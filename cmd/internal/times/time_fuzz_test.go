package times

import (
	"testing"
	"time"
)

// FuzzDuration compares durations with package time, and with their own printed form.
func FuzzDuration(f *testing.F) {
	for _, text := range []string{"1y2mo3w4d5h", "1.5h", "90", "1m0.5s", "106751d"} {
		f.Add(text)
	}
	f.Fuzz(func(t *testing.T, text string) {
		got, err := ParseTTL(text)
		if err != nil {
			return
		}
		if want, err := time.ParseDuration(text); err == nil && got != want {
			t.Fatalf("ParseTTL(%q) = %v, want %v", text, got, want)
		}
		printed, want := DurationText(got), got.Truncate(time.Millisecond)
		if again, err := ParseDuration(printed); err != nil || again != want {
			t.Fatalf("ParseDuration(%q) = %v, %v, want %v", printed, again, err, want)
		}
	})
}

// FuzzTime compares times with package time, wherever both accept a text.
func FuzzTime(f *testing.F) {
	for _, text := range []string{
		"2 hours ago", "2026-03-05T10:00:00.5+01:00", "Thu, 05 Mar 2026 11:00:00 +0100",
		"Thu Mar  5 11:00:00 2026", "2026/03/05 10:00 UTC", "1772668800", "08:00",
	} {
		f.Add(text)
	}
	f.Fuzz(func(t *testing.T, text string) {
		_, _ = MomentBeforeNow(text)
		got, err := ParseTime(text)
		if err != nil {
			return
		}
		for _, layout := range []string{time.RFC3339Nano, time.RFC1123Z, time.DateTime, time.DateOnly, time.ANSIC} {
			if want, err := time.ParseInLocation(layout, text, time.Local); err == nil && !got.Equal(want) {
				t.Fatalf("ParseTime(%q) = %v, want %v", text, got, want)
			}
		}
	})
}
