package session

import (
	"fmt"
	"strconv"
	"time"

	"kvsh/engine/setting"
)

// ParseDuration reads a time span like 90s or 7d. Its error has a hint.
func ParseDuration(text string) (time.Duration, error) {
	bad := Usagef("not a duration: %s", Quoted(text))
	bad.Hint = "use a duration such as 90s, 10m, 1h30m, 7d, 2w, 6mo or 1y, up to 106751d"
	if _, err := strconv.ParseUint(text, 10, 31); err == nil {
		bad.Hint = fmt.Sprintf("add a unit: %ss for seconds, %sm for minutes, %sh for hours, %sd for days", text, text, text, text)
	}
	d, err := setting.ParseSpan(text)
	if err != nil {
		return 0, bad
	}
	return d, nil
}

// DurationText returns a time span in the form that ParseDuration reads, to the millisecond.
func DurationText(d time.Duration) string {
	d = d.Truncate(time.Millisecond)
	if d < 24*time.Hour {
		return d.String()
	}
	days := strconv.FormatInt(int64(d/(24*time.Hour)), 10) + "d"
	if d %= 24 * time.Hour; d == 0 {
		return days
	}
	return days + d.String()
}

// FlagParser returns the function of a flag whose value is the result of parse.
func FlagParser[T any](value *T, parse func(string) (T, error)) func(text string) error {
	return func(text string) (err error) {
		if text == "" { // most likely a variable of sh that is not set
			return Usagef("the value is empty")
		}
		*value, err = parse(text)
		return err
	}
}
