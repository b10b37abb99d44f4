package field

import (
	"slices"
	"strconv"
	"strings"
	"unicode"
)

// In a condition such as at>-7d, the operand shows that the numbers in the field are Unix times.
// "stats --by at" has no operand, and 1796500000 could as well be an ID, a phone number or an
// amount. So numbers are grouped into periods only if the name and all values of the field agree.

// instantWords end the names of fields that hold a point in time. They may be followed by
// instantQualifiers, as in created_on or time_ms.
var (
	instantWords = []string{
		"at", "t", "ts", "dt", "time", "timestamp", "date", "datetime", "epoch", "unix", "unixtime", "when",
		"mtime", "ctime", "atime", "created", "updated", "modified", "published", "started", "finished",
		"seen", "due", "deadline", "expires", "expiry", "expiration", "exp", "iat", "stamp",
		"added", "changed", "closed", "logged", "measured", "opened", "posted", "since", "until",
	}
	instantQualifiers = []string{"on", "utc", "s", "sec", "secs", "seconds", "ms", "millis"}
)

// namesInstant reports whether the name of a field says that it holds a point in time. Only the last
// word counts, so created_by, date_id and candidate do not.
func namesInstant(name string) bool {
	for _, word := range slices.Backward(wordsOf(name)) {
		if !slices.Contains(instantQualifiers, word) {
			return slices.Contains(instantWords, word)
		}
	}
	return false
}

// wordsOf splits a name such as order.createdAt into words in lower case.
func wordsOf(name string) []string {
	var spaced []rune
	var previous rune
	for _, r := range name {
		if unicode.IsUpper(r) && unicode.IsLower(previous) {
			spaced = append(spaced, ' ')
		}
		spaced, previous = append(spaced, unicode.ToLower(r)), r
	}
	return strings.FieldsFunc(string(spaced), func(r rune) bool { return !unicode.IsLetter(r) })
}

// addUnixTime adds a number to the times of a survey, if it is a Unix time from September 2001 to
// the year 2100.
func (s *Summary) addUnixTime(d *decimal) {
	t, ok := unixTime(d)
	if ok && looksLikeUnixTime(d) && isUnixYear(t.Year()) && !d.isIdentifier {
		s.Times.add(float64(t.UnixMilli()))
	}
}

// holdsUnixTimes reports whether a survey has found numbers, and has taken all values for times.
func (s *Summary) holdsUnixTimes() bool {
	areDatesWithHours := isDateAndHour(s.Numbers.Min) && isDateAndHour(s.Numbers.Max)
	return s.Numbers.N > 0 && s.Times.N == s.Values() && !areDatesWithHours
}

// isDateAndHour reports whether a number reads as a date and an hour, as 2026030512 does.
func isDateAndHour(x float64) bool {
	const minutes = "00"
	return IsCompactDate([]byte(strconv.FormatFloat(x, 'f', -1, 64) + minutes))
}
