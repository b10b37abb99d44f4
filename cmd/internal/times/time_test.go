package times

import (
	"errors"
	"testing"
	"time"

	"kvsh/cmd/internal/message/exit"
)

func TestParseTime(t *testing.T) {
	local := func(h, m, s int) time.Time { return time.Date(2030, 1, 31, h, m, s, 0, time.Local) }
	for _, c := range []struct {
		text string
		want time.Time
		bad  bool
	}{
		{text: "2030-01-31T08:00:00Z", want: time.Date(2030, 1, 31, 8, 0, 0, 0, time.UTC)},
		{text: "2030-01-31T08:00:00.1239+02:00", want: time.Date(2030, 1, 31, 6, 0, 0, 123e6, time.UTC)},
		{text: "2030-01-31T08:00:00", want: local(8, 0, 0)},
		{text: "2030-01-31 08:01:02", want: local(8, 1, 2)},
		{text: "2030-01-31 08:01", want: local(8, 1, 0)},
		{text: "2030-01-31", want: local(0, 0, 0)},
		{text: "", bad: true},
		{text: "1h", bad: true},
		{text: "2030-02-31", bad: true},
		{text: "1969-12-30", bad: true},
		{text: "2030-01-31 08:00 x", bad: true},
	} {
		got, err := ParseTime(c.text)
		if !got.Equal(c.want) || (err != nil) != c.bad {
			t.Errorf("ParseTime(%q) = %v, %v, want %v", c.text, got, err, c.want)
		}
	}
}

// A time that the clocks here show twice or never is refused with what was meant, and a day begins with its first moment.
func TestLocalTime(t *testing.T) {
	defer func(local *time.Location) { time.Local = local }(time.Local)
	for _, c := range []struct{ zone, text, want string }{
		{"Europe/Berlin", "2027-10-31 01:59", "2027-10-31T01:59:00+02:00"},
		{"Europe/Berlin", "2027-10-31 02:00", "2027-10-31T02:00:00+02:00 or 2027-10-31T02:00:00+01:00"},
		{"Europe/Berlin", "2027-10-31T02:59:59", "2027-10-31T02:59:59+02:00 or 2027-10-31T02:59:59+01:00"},
		{"Europe/Berlin", "2027-10-31 03:00", "2027-10-31T03:00:00+01:00"},
		{"Europe/Berlin", "2027-03-28 01:59", "2027-03-28T01:59:00+01:00"},
		{"Europe/Berlin", "2027-03-28 02:30", "2027-03-28T03:00:00+02:00"},
		{"Europe/Berlin", "2027-03-28 03:00", "2027-03-28T03:00:00+02:00"},
		{"Europe/Berlin", "2027-10-31", "2027-10-31T00:00:00+02:00"},
		{"America/New_York", "2026-11-01 01:30", "2026-11-01T01:30:00-04:00 or 2026-11-01T01:30:00-05:00"},
		{"Pacific/Auckland", "2026-12-24 08:00", "2026-12-24T08:00:00+13:00"},
		{"Australia/Lord_Howe", "2026-04-05 01:45", "2026-04-05T01:45:00+11:00 or 2026-04-05T01:45:00+10:30"},
		{"America/Sao_Paulo", "2018-11-04", "2018-11-04T01:00:00-02:00"}, // it has no midnight
		{"America/Havana", "2026-11-01", "2026-11-01T00:00:00-04:00"},    // it has two
		{"Pacific/Apia", "2011-12-30 10:00", "2011-12-31T00:00:00+14:00"},
	} {
		zone, err := time.LoadLocation(c.zone)
		if err != nil {
			t.Skip("SKIP: no time zones on this machine: local times were not read")
		}
		time.Local = zone
		got, err := ParseTime(c.text)
		text := got.Format(time.RFC3339)
		var refused *exit.Error
		if errors.As(err, &refused) && errors.Is(err, ErrLocalTime) {
			text = refused.Hint.Text[len(refused.Hint.Text)-len(c.want):]
		} else if err != nil {
			t.Errorf("ParseTime(%q) in %s: %v", c.text, c.zone, err)
		}
		if text != c.want {
			t.Errorf("ParseTime(%q) in %s = %s, %v, want %s", c.text, c.zone, text, err, c.want)
		}
	}
}
