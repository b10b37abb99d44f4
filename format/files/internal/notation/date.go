package notation

import (
	"bytes"
	"strings"
	"time"
	"unicode"

	"kvsh/format/field"
)

// A date has three parts, and may be followed by a time. Only numbers that end in the year depend
// on the order. With the day first:
//
//	cell                     result
//	1/2/2027                 2027-02-01
//	15. 3. 2026.             2026-03-15
//	15.03.26, 9:30 Uhr       2026-03-15 09:30 Uhr
//	15-Mar-26 1:10 PM        2026-03-15 13:10
//	Sunday, March 15, 2026   2026-03-15
//	2026/3/15                2026-03-15

// appendDate appends a date as 2026-03-15, followed by its time.
func appendDate(dst, cell []byte, isDayFirst bool) (_ []byte, r reading) {
	first, rest := cutDatePart(withoutWeekday(cell))
	separator, rest := cutSeparator(rest)
	second, rest := cutDatePart(rest)
	secondSeparator, rest := cutSeparator(rest)
	third, rest := cutDatePart(rest)

	hasMonthName := first.isName || second.isName
	isNumeric := separator == secondSeparator && separator != ' ' && separator != ','
	if separator == 0 || secondSeparator == 0 || (!hasMonthName && !isNumeric) {
		return dst, reading{}
	}

	day, month, year := second, first, third
	switch {
	case first.digits == len("2026"):
		year, month, day = first, second, third
	case second.isName, isDayFirst && !first.isName:
		day, month = first, second
	}

	// Versions such as 1.2.10 and 2024.1.15 look like dates, but are not padded with zeros.
	mayBeVersion := !hasMonthName && separator != '/' && (year.digits == 2 || (separator == '.' && first.digits == 4))
	if mayBeVersion && (day.digits != 2 || month.digits != 2) {
		return dst, reading{}
	}
	if year.digits == 2 {
		year.value = fullYear(year.value)
		r.guessedYear = year.value
	}
	if !isDate(year, month, day) {
		return dst, reading{}
	}

	start := len(dst)
	dst = appendTwoDigits(appendTwoDigits(dst, year.value/100), year.value%100)
	dst = appendTwoDigits(append(dst, '-'), month.value)
	dst = appendTwoDigits(append(dst, '-'), day.value)
	dst, r.fits = appendTime(dst, bytes.TrimPrefix(rest, []byte{'.'}))
	r.isEvident = r.fits && !bytes.Equal(cell, dst[start:])
	r.isClear = r.isEvident && !mayBeVersion
	return dst, r
}

// withoutWeekday removes the English name of a day, as in "Sunday, " or "Sun ".
func withoutWeekday(cell []byte) []byte {
	if !isLetter(cell[0]) {
		return cell
	}
	word, rest, _ := bytes.Cut(cell, []byte{' '})
	word = bytes.TrimSuffix(word, []byte{','})
	for day := time.Sunday; day <= time.Saturday; day++ {
		if isShortFor(word, day.String()) {
			return rest
		}
	}
	return cell
}

// isShortFor reports whether word is a name, or at least its first three letters.
func isShortFor(word []byte, name string) bool {
	return len(word) >= len("Jan") && len(word) <= len(name) && strings.EqualFold(name[:len(word)], string(word))
}

// A datePart is a number, or the name of a month. The zero value is neither.
type datePart struct {
	value, digits int
	isName        bool
}

// cutDatePart reads up to four digits, or the English name of a month, which may be abbreviated.
func cutDatePart(text []byte) (part datePart, rest []byte) {
	for ; part.digits < min(len(text), 4) && isDigit(text[part.digits]); part.digits++ {
		part.value = 10*part.value + int(text[part.digits]-'0')
	}
	if part.digits > 0 {
		return part, text[part.digits:]
	}

	n := 0
	for n < len(text) && isLetter(text[n]) {
		n++
	}
	for month := time.January; month <= time.December && n > 0; month++ {
		if isShortFor(text[:n], month.String()) {
			return datePart{value: int(month), isName: true}, text[n:]
		}
	}
	return datePart{}, text
}

// cutSeparator reads the separator between two parts, and a space after it. It returns 0 for none.
func cutSeparator(text []byte) (separator byte, rest []byte) {
	if len(text) < 2 {
		return 0, text
	}
	switch separator, rest = text[0], text[1:]; separator {
	case '/', '.', '-', ',', ' ':
		if rest[0] == ' ' {
			rest = rest[1:]
		}
		return separator, rest
	}
	return 0, text
}

// maxYearsAhead is how far in the future a year of two digits may fall. A later one is refused,
// because it is as likely to be a birth in the previous century as a due date.
const maxYearsAhead = 20

// fullYear adds the century to a year, as strptime does for %y.
func fullYear(year int) int {
	if year < 69 {
		return 2000 + year
	}
	return 1900 + year
}

func isDate(year, month, day datePart) bool {
	hasParts := (year.digits == 2 || year.digits == 4) && month.digits <= 2 && (day.digits == 1 || day.digits == 2)
	if !hasParts || month.value < 1 || month.value > 12 || day.value < 1 {
		return false
	}
	// Every month has 28 days, so most dates avoid the cost of time.Date.
	return day.value <= 28 || time.Date(year.value, time.Month(month.value), day.value, 0, 0, 0, 0, time.UTC).Day() == day.value
}

// appendTime appends the text after a date, which must be empty or begin like 9:30, T09:30 or 9 PM.
// The hour gets two digits of the 24-hour clock, so that the text sorts in order as a key, and SQL
// reads it.
func appendTime(dst, text []byte) (_ []byte, ok bool) {
	if len(text) == 0 {
		return dst, true
	}
	separator, clock := byte(' '), bytes.TrimLeft(text, ", ")
	if text[0] == 'T' {
		separator, clock = 'T', text[1:]
	}
	hour, rest := cutDatePart(clock)
	if len(clock) == len(text) || hour.digits == 0 || hour.digits > 2 {
		return dst, false
	}

	minutes := []byte(":00")
	hasMinutes := len(rest) > 1 && rest[0] == ':' && isDigit(rest[1])
	if hasMinutes {
		afterMinutes := bytes.TrimLeft(rest, ":.0123456789")
		minutes, rest = rest[:len(rest)-len(afterMinutes)], afterMinutes
	}
	// Only a zone may follow AM or PM, because Amsterdam begins in the same way.
	zone, isPM, isTwelveHour := field.CutMeridiem(rest)
	isZone := len(zone) == 0 || (zone[0] == ' ' && !bytes.ContainsFunc(zone, unicode.IsLower))
	isTwelveHour = isTwelveHour && isZone && hour.value <= 12
	if isTwelveHour {
		rest = zone
		hour.value %= 12
		if isPM {
			hour.value += 12
		}
	}
	dst = appendTwoDigits(append(dst, separator), hour.value)
	return append(append(dst, minutes...), rest...), hasMinutes || isTwelveHour
}

func appendTwoDigits(dst []byte, n int) []byte { return append(dst, byte('0'+n/10), byte('0'+n%10)) }
