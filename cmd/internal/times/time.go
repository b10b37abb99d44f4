// Package times reads and writes the times that users type: dates, durations, and moments in the history of a database.
package times

import (
	"errors"
	"time"

	"kvsh/cmd/internal/message/exit"
	"kvsh/cmd/internal/message/notice"
	"kvsh/cmd/internal/message/quote"
	"kvsh/format"
	"kvsh/format/field"
)

// ParseTime parses a time in any form that field.ParseTime accepts. A day or month stands for its first instant. It returns
// ErrLocalTime for a local time that a daylight saving change repeats or skips.
func ParseTime(text string) (time.Time, error) {
	t, _, err := field.ParseTime(text)
	if local, ok := errors.AsType[*field.LocalTimeError](err); ok {
		return t, &exit.Error{Code: exit.Usage, Err: ErrLocalTime, Msg: local.Reason, Hint: notice.Hint(local.Advice)}
	}
	if err != nil {
		return t, exit.Usagef("%v: %s", err, quote.Word(text)).
			WithHint("use a time such as 2030-01-31T08:00:00Z, '2030-01-31 08:00' or 2030-01-31")
	}
	return t, nil
}

// ParseExpiry is like ParseTime, but also accepts an expiry after the year 9999 as kvsh prints it.
func ParseExpiry(text string) (time.Time, error) {
	if t, ok := format.ParseFarTime(text); ok {
		return t, nil
	}
	return ParseTime(text)
}

// ErrLocalTime is returned for a local time that does not identify exactly one instant.
var ErrLocalTime = errors.New("no certain local time")
