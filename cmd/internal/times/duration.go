package times

import (
	"fmt"
	"strconv"
	"time"

	"kvsh/cmd/internal/exit"
	"kvsh/cmd/internal/quote"
	"kvsh/engine/setting"
	"kvsh/format"
)

// ParseDuration parses a duration such as 90s or 7d. The error includes a hint.
func ParseDuration(text string) (time.Duration, error) {
	bad := exit.Usagef("not a duration: %s", quote.Word(text))
	bad.Hint.Text = "use a duration such as 90s, 10m, 1h30m, 7d, 2w, 6mo or 1y, up to 106751d"
	if _, err := strconv.ParseUint(text, 10, 31); err == nil {
		bad.Hint.Text = fmt.Sprintf("add a unit: %ss for seconds, %sm for minutes, %sh for hours, %sd for days", text, text, text, text)
	}
	d, err := setting.ParseSpan(text)
	if err != nil {
		return 0, bad
	}
	return d, nil
}

// DurationText formats d, to the millisecond, in the syntax that ParseDuration accepts.
func DurationText(d time.Duration) string {
	d = d.Truncate(time.Millisecond)
	if d < 24*time.Hour {
		return d.String()
	}
	days := strconv.FormatInt(int64(d/(24*time.Hour)), 10) + "d"
	d %= 24 * time.Hour
	if d == 0 {
		return days
	}
	return days + d.String()
}

// Ago formats the age of t, as in "3h ago".
func Ago(now, t time.Time) string {
	if now.Sub(t) < time.Second { // includes future times from another clock
		return "just now"
	}
	return format.HumanAge(now, t) + " ago"
}
