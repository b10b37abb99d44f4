package times

import (
	"testing"
	"time"

	"kvsh/cmd/internal/message/exit"
)

// Each form of a moment is read, and nothing that could be two things.
func TestParseMoment(t *testing.T) {
	now := time.Date(2026, 11, 21, 12, 30, 0, 0, time.Local)
	for text, want := range map[string]Moment{
		"913":                  {Rev: 913},
		"10m":                  {Time: now.Add(-10 * time.Minute)},
		"3d":                   {Time: now.Add(-72 * time.Hour)},
		"08:00":                {Time: time.Date(2026, 11, 21, 8, 0, 0, 0, time.Local)},
		"08:00:05":             {Time: time.Date(2026, 11, 21, 8, 0, 5, 0, time.Local)},
		"2026-11-20":           {Time: time.Date(2026, 11, 20, 0, 0, 0, 0, time.Local)},
		"2026-11-20 10:00":     {Time: time.Date(2026, 11, 20, 10, 0, 0, 0, time.Local)},
		"2026-11-20 10:00:05":  {Time: time.Date(2026, 11, 20, 10, 0, 5, 0, time.Local)},
		"2026-11-20T10:00:05Z": {Time: time.Date(2026, 11, 20, 10, 0, 5, 0, time.UTC)},
	} {
		if got, err := ParseMoment(text, now); err != nil || got.Rev != want.Rev || !got.Time.Equal(want.Time) {
			t.Errorf("ParseMoment(%q) = %+v, %v, want %+v", text, got, err, want)
		}
	}
	for _, text := range []string{"", "0", "-1", "yesterday", "24:61", "2026-13-01", "1.5", "99999999999999999999"} {
		if got, err := ParseMoment(text, now); exit.Status(err) != exit.Usage {
			t.Errorf("ParseMoment(%q) = %+v, %v, want a usage error", text, got, err)
		}
	}
}

func TestAgesInWords(t *testing.T) {
	for text, want := range map[string]time.Duration{
		"1 hour ago": time.Hour, "1.5 hours ago": 90 * time.Minute, "10 min ago": 10 * time.Minute, "5s ago": 5 * time.Second,
		"2 months ago": 60 * 24 * time.Hour, "5ms ago": 5 * time.Millisecond,
		"1 hour": 0, "hour ago": 0, "5 ago": 0, "-1 hour ago": 0,
	} {
		if got, err := parseAge(text); got != want || (err != nil) != (want == 0) {
			t.Errorf("parseAge(%q) = %v, %v, want %v", text, got, err, want)
		}
	}
}
