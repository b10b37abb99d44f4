package field

import (
	"testing"
	"time"
)

func TestParseTime(t *testing.T) {
	utc := time.Date(2026, 3, 5, 10, 0, 0, 0, time.UTC)
	local := time.Date(2026, 3, 5, 10, 0, 0, 0, time.Local)
	for text, want := range map[string]time.Time{
		"2026-03-05T10:00:00Z":                utc,
		"2026-03-05t10:00:00z":                utc,
		"2026-03-05T10:00Z":                   utc,
		"2026-03-05 10:00:00+00":              utc,
		"2026-03-05 15:30:00+05:30":           utc,
		"2026-03-05 10:53:28+00:53:28":        utc,
		"2026-03-05 02:00:00 -0800":           utc,
		"2026-03-05 10:00:00 UTC":             utc,
		"2026-03-05 11:00:00 +0100 CET":       utc,
		"Thu Mar 5 11:00:00 2026 +0100":       utc,
		"Thu Mar 05 10:00:00 +0000 2026":      utc,
		"Thu, 5 Mar 2026 11:00:00 +0100":      utc,
		"Thu, 05 Mar 2026 10:00:00 GMT":       utc,
		"2026-03-05 10:00:00.123456+00:00":    utc.Add(123456 * time.Microsecond),
		"2026-03-05T10:00:00.0000000019Z":     utc.Add(1),
		"2026-03-05 10:00:00,250":             local.Add(250 * time.Millisecond),
		"2026-03-05 10:00":                    local,
		"2026/03/05 10:00:00":                 local,
		"Thu Mar  5 10:00:00 2026":            local,
		"2026-03-05 10:00 AM":                 local,
		"2026-03-05 10am":                     local,
		"2026-03-05 1:10pm":                   local.Add(190 * time.Minute),
		"2026-03-05  1:10 PM":                 local.Add(190 * time.Minute),
		"2026-03-05 13:10 PM":                 local.Add(190 * time.Minute),
		"2026-03-05 01:10\u00a0PM":            local.Add(190 * time.Minute),
		"2026-03-05, 1:10:30\u202fp.m.":       local.Add(190*time.Minute + 30*time.Second),
		"2026-03-05 12:00 AM":                 local.Add(-10 * time.Hour),
		"2026-03-05 12:00 PM":                 local.Add(2 * time.Hour),
		"2026-03-05 03:30:00 PM +05:30":       utc,
		"2026-03-05 10:00 a.m. UTC":           utc,
		"2026-03-05 13:10 AM":                 {},
		"2026-03-05 10:00 AMT":                {},
		"2026-03-05 10":                       {},
		"1912-04-15":                          time.Date(1912, 4, 15, 0, 0, 0, 0, time.Local),
		"2024-02-29":                          time.Date(2024, 2, 29, 0, 0, 0, 0, time.Local),
		"2026-02-29":                          {},
		"2026-13":                             {},
		"2026-03-05 24:00":                    {},
		"2026-03-05 10:00:00 EST":             {},
		"2026-03-05 10:00:00+1":               {},
		"2026-03-05 10:00:00.":                {},
		"2026-03-05 10:00:00+01:00 and later": {},
		"2026-03-05-notes":                    {},
		"03/05/2026":                          {},
	} {
		got, _, ok := parseTime([]byte(text), time.Local)
		if ok == want.IsZero() || (ok && !got.Equal(want)) {
			t.Errorf("parseTime(%q) = %v, %v, want %v", text, got, ok, want)
		}
	}
}

func TestParseTimeToActOn(t *testing.T) {
	day := time.Date(2030, 1, 31, 0, 0, 0, 0, time.Local)
	instant := time.Unix(1900000000, 0)
	for text, want := range map[string][2]time.Time{
		"2030-01-31":                      {day, day.AddDate(0, 0, 1).Add(-time.Millisecond)},
		"2030/01":                         {day.AddDate(0, 0, -30), day.AddDate(0, 0, 1).Add(-time.Millisecond)},
		"Thu Jan 31 00:00:00 2030":        {day, day},
		"2030-03-17 17:46:40.0004+00":     {instant, instant},
		"Sun, 17 Mar 2030 17:46:40 +0000": {instant, instant},
		"1900000000":                      {instant, instant},
		"1900000000000":                   {instant, instant},
		"60":                              {},
		"2030":                            {},
		"203001310800":                    {},
		"1969-12-30":                      {},
	} {
		first, last, err := ParseTime(text)
		if !first.Equal(want[0]) || !last.Equal(want[1]) || (err != nil) != want[0].IsZero() {
			t.Errorf("ParseTime(%q) = %v, %v, %v, want %v", text, first, last, err, want)
		}
	}
}
