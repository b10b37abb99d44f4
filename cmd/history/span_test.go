package history

import (
	"testing"
	"time"
)

func TestSpanReachesNow(t *testing.T) {
	now := time.Date(2030, 6, 15, 12, 0, 0, 0, time.Local)
	for text, want := range map[string]bool{
		"3":                         false,
		"3..5":                      false,
		"3..":                       true,
		"1h":                        true,
		"2h..1h":                    false,
		"today":                     true,
		"yesterday":                 false,
		"2030-05":                   false,
		"2030-06":                   true,
		"2030-06-01..2031-01-01":    true,
		"2030-06-01T08:00:00Z":      true,
		"2030-06-01T08:00:00+05:30": true,
	} {
		for _, follows := range []bool{false, true} {
			if got := (spanQuery{text: text, follows: follows}).reaches(now); got != want {
				t.Errorf("with follows = %t, reaches(%q) = %t, want %t", follows, text, got, want)
			}
		}
	}
}
