package notation

import (
	"bytes"
	"strings"
	"time"
)

// A date has three parts, and may be followed by a time. Only numbers that end in the year depend
// on the order. With the day first:
//
//	cell                   result
//	1/2/2027               2027-02-01
//	15. 3. 2026.           2026-03-15
//	15.03.26, 9:30 Uhr     2026-03-15 9:30 Uhr
//	15-Mar-26              2026-03-15
//	March 15, 2026         2026-03-15
//	2026/3/15              2026-03-15

// appendDate appends a date as 2026-03-15, followed by its time.
func appendDate(dst, cell []byte, isDayFirst bool) (_ []byte, r reading) {
	first, rest := cutDatePart(cell)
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
	}
	clock, isTime := cutTime(bytes.TrimPrefix(rest, []byte{'.'}))
	if !isTime || !isDate(year, month, day) {
		return dst, reading{}
	}

	start := len(dst)
	dst = appendTwoDigits(appendTwoDigits(dst, year.value/100), year.value%100)
	dst = appendTwoDigits(append(dst, '-'), month.value)
	dst = appendTwoDigits(append(dst, '-'), day.value)
	isRespelled := !bytes.HasPrefix(cell, dst[start:])
	if len(clock) > 0 && clock[0] != 'T' {
		dst = append(dst, ' ')
	}
	return append(dst, clock...), reading{fits: true, isEvident: isRespelled}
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
	for month := time.January; month <= time.December && n >= len("Jan"); month++ {
		if name := month.String(); n <= len(name) && strings.EqualFold(name[:n], string(text[:n])) {
			return datePart{value: int(month), isName: true}, text[n:]
		}
	}
	return datePart{}, text
}

// cutSeparator reads the separator between two parts, and a space after it. It returns 0 for none.
func cutSeparator(text []byte) (separator byte, rest []byte) {
	if len(text) == 0 || strings.IndexByte("/.-, ", text[0]) < 0 {
		return 0, text
	}
	return text[0], bytes.TrimPrefix(text[1:], []byte{' '})
}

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

// cutTime returns the text after a date without the comma and spaces before it. ok is false unless
// it is empty, or begins like 9:30, T09:30 or 9 PM.
func cutTime(text []byte) (clock []byte, ok bool) {
	if len(text) == 0 {
		return nil, true
	}
	clock = bytes.TrimLeft(text, ", ")
	fromHour := bytes.TrimPrefix(clock, []byte{'T'})
	n := countDigits(fromHour)
	if len(fromHour) == len(text) || n == 0 || n > 2 {
		return nil, false
	}
	afterHour := bytes.TrimSpace(fromHour[n:])
	hasMinutes := len(afterHour) > 1 && afterHour[0] == ':' && isDigit(afterHour[1])
	return clock, hasMinutes || bytes.EqualFold(afterHour, []byte("AM")) || bytes.EqualFold(afterHour, []byte("PM"))
}

func appendTwoDigits(dst []byte, n int) []byte { return append(dst, byte('0'+n/10), byte('0'+n%10)) }
