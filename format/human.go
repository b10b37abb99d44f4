package format

import (
	"fmt"
	"math"
	"strconv"
	"strings"
	"time"
)

// This file formats sizes, counts and durations for people. The library go-humanize would replace
// little of it, and adds to the startup of every command.

// HumanSize returns a number of bytes for people: "512 B", "1.2 KiB", "3.0 GiB".
func HumanSize(n int64) string {
	const units = "KMGTPE"
	if -1024 < n && n < 1024 {
		return strconv.FormatInt(n, 10) + " B"
	}
	f, unit := float64(n)/1024, 0
	// From 1023.95 on, a number would be printed as 1024.0, so it takes the next unit.
	for math.Abs(f) >= 1023.95 {
		f /= 1024
		unit++
	}
	return strconv.FormatFloat(f, 'f', 1, 64) + " " + units[unit:unit+1] + "iB"
}

// HumanCount returns a number for people, in groups of three digits: "1,500,000".
func HumanCount(n int64) string { return HumanNumber(strconv.FormatInt(n, 10)) }

// HumanNumber is HumanCount for the text of a number, which may have a fraction. A number with an
// exponent is returned unchanged.
func HumanNumber(text string) string {
	whole, rest, _ := strings.Cut(text, ".")
	if strings.ContainsAny(text, "eE") {
		return text
	}
	for i := len(whole) - 3; i > 0 && whole[i-1] != '-'; i -= 3 {
		whole = whole[:i] + "," + whole[i:]
	}
	if rest != "" {
		whole += "." + rest
	}
	return whole
}

// barWidth is the width of a bar for 100%, in columns of a terminal.
const barWidth = 20

// bar draws a share, given in millionths, as a bar. The length is rounded to an eighth of a column,
// but any positive share gets at least one eighth.
func bar(share int64) string {
	const eighths = " ▏▎▍▌▋▊▉"
	n := (share*barWidth*8 + 500_000) / 1_000_000
	if n == 0 && share > 0 {
		n = 1
	}
	s := strings.Repeat("█", int(n/8))
	if n%8 > 0 {
		s += string([]rune(eighths)[n%8])
	}
	return s
}

// HumanDuration returns a duration for people, in its largest unit and the next smaller one: "0s",
// "250ms", "59s", "2h 5m", "3d", "1y 40d". It rounds down, so a key whose TTL is shown as "1h"
// lives at least that long. A year has 365 days.
func HumanDuration(d time.Duration) string {
	if d < 0 {
		// Negating math.MinInt64 overflows, so max prevents an endless recursion.
		return "-" + HumanDuration(max(-d, 0))
	}
	if d < time.Second {
		if d < time.Millisecond {
			return "0s"
		}
		return strconv.FormatInt(d.Milliseconds(), 10) + "ms"
	}

	const day = 24 * time.Hour
	units := [...]struct {
		size time.Duration
		name string
	}{{365 * day, "y"}, {day, "d"}, {time.Hour, "h"}, {time.Minute, "m"}, {time.Second, "s"}}
	for i, u := range units {
		if d < u.size {
			continue
		}
		s := strconv.FormatInt(int64(d/u.size), 10) + u.name
		if i+1 < len(units) {
			if rest := d % u.size / units[i+1].size; rest > 0 {
				s += " " + strconv.FormatInt(int64(rest), 10) + units[i+1].name
			}
		}
		return s
	}
	return "0s"
}

// HumanAge returns how long before now t was, in one unit: "now", "3m", "2d". A time in the future,
// such as a timestamp from a clock that is ahead, is shown as "in 3m".
func HumanAge(now, t time.Time) string {
	d := now.Sub(t)
	switch {
	case d == math.MinInt64:
		// Sub has saturated. A Duration ends at 292 years, but an expiry can be further away.
		const secondsPerYear = 365 * 24 * 60 * 60
		return fmt.Sprintf("in %dy", (t.Unix()-now.Unix())/secondsPerYear)
	case d <= -time.Second:
		return "in " + oneUnit(-d)
	case d < time.Second:
		return "now"
	}
	return oneUnit(d)
}

// oneUnit formats d, which is at least a second, in its largest unit.
func oneUnit(d time.Duration) string {
	first, _, _ := strings.Cut(HumanDuration(d), " ")
	return first
}

// Plural returns a number and a noun, such as "1 key", "2 keys" or "2 entries". Apart from -ry,
// which becomes -ries, it only adds an s.
func Plural(n int64, noun string) string {
	if n == 1 {
		return "1 " + noun
	}
	if stem, ok := strings.CutSuffix(noun, "ry"); ok {
		noun = stem + "rie"
	}
	return fmt.Sprintf("%d %ss", n, noun)
}

// HumanPlural is Plural with the digits in groups of three, for people who read the number and do not copy it.
func HumanPlural(n int64, noun string) string {
	return HumanCount(n) + strings.TrimPrefix(Plural(n, noun), strconv.FormatInt(n, 10))
}

// SpelledDuration returns a duration in words, so that nobody can misread its units: "6 minutes", "1 day 12 hours". A
// year has 365 days.
func SpelledDuration(d time.Duration) string {
	const day = 24 * time.Hour
	var parts []string
	for _, unit := range [...]struct {
		size time.Duration
		name string
	}{{365 * day, "year"}, {day, "day"}, {time.Hour, "hour"}, {time.Minute, "minute"}, {time.Second, "second"}, {time.Millisecond, "millisecond"}} {
		if d >= unit.size {
			parts = append(parts, Plural(int64(d/unit.size), unit.name))
			d %= unit.size
		}
	}
	if len(parts) == 0 {
		return "0 seconds"
	}
	return strings.Join(parts, " ")
}
