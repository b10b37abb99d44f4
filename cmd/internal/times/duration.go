package times

import (
	"fmt"
	"strconv"
	"strings"
	"time"

	"kvsh/cmd/internal/message/exit"
	"kvsh/cmd/internal/message/quote"
	"kvsh/engine/setting"
	"kvsh/format"
)

// ParseDuration parses a duration such as 90s or 7d. The error includes a hint.
func ParseDuration(text string) (time.Duration, error) {
	d, err := setting.ParseSpan(text)
	if err == nil {
		return d, nil
	}
	hint := "use a duration such as 90s, 10m, 1h30m, 7d, 2w, 6mo or 1y, up to 106751d"
	if isShortNumber(text) {
		hint = fmt.Sprintf("add a unit: %ss for seconds, %sm for minutes, %sh for hours, %sd for days", text, text, text, text)
	}
	return 0, exit.Usagef("not a duration: %s", quote.Word(text)).WithHint(hint)
}

// ParseTTL parses a time to live. That is a duration or, as in Redis and etcd, a number of seconds.
func ParseTTL(text string) (time.Duration, error) {
	if isShortNumber(text) {
		text += "s"
	}
	return ParseDuration(text)
}

// isShortNumber reports whether text has one to nine digits, and nothing else. A longer number is probably a Unix time.
func isShortNumber(text string) bool {
	return text != "" && len(text) <= 9 && strings.Trim(text, digits) == ""
}

const digits = "0123456789"

// parseAge parses a duration such as "2h", or an age as git and journalctl write it, such as "2
// hours ago", which it rewrites to "2h".
func parseAge(text string) (time.Duration, error) {
	age, hasAgo := strings.CutSuffix(text, " ago")
	word := strings.TrimLeft(age, digits+".") // the text after the number
	units := map[string]string{
		"sec": "s", "second": "s", "min": "m", "minute": "m", "hour": "h", "day": "d", "week": "w", "month": "mo", "year": "y",
	}
	if unit, ok := units[strings.TrimSuffix(strings.TrimSpace(word), "s")]; ok && hasAgo {
		age = strings.TrimSuffix(age, word) + unit
	}
	return setting.ParseSpan(age)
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
