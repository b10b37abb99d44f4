package field

import (
	"bytes"
	"slices"
	"strings"
)

// Misorders reports whether text looks like a date, an amount or a version whose order as text is not its real order:
// 1/10/2014, Mar 5 2026, 08:00 PM, 999,282, $50, 12% or v10.0.0. Texts that begin with a year, or with a two-digit hour of
// the 24-hour clock, order well as they are.
func Misorders(text []byte) bool {
	if startsWithMonth(text) {
		rest := bytes.TrimLeft(bytes.TrimLeftFunc(text, isLetter), " .-/")
		return digitsEnd(rest, 0) > 0
	}
	number := bytes.TrimLeft(text, "+-($€£¥ vV^~")
	digits := digitsEnd(number, 0)
	if digits == 0 {
		return false
	}
	prefix, rest := text[:len(text)-len(number)], number[digits:]
	const units = "$€£¥%"
	hasUnit := bytes.ContainsAny(prefix, units) || bytes.IndexAny(bytes.TrimLeft(rest, " "), units) == 0
	if hasUnit {
		return true
	}
	if len(rest) < 2 {
		return false
	}
	separator, nextPart := rest[0], rest[1:]
	startsWithYear := digits == 4 && continuesDate(rest)
	startsWithHour := digits == 2 && separator == ':'
	if startsWithHour {
		return hasAMOrPM(rest)
	}
	if startsWithYear {
		return false
	}
	isSeparated := strings.IndexByte(".,/-:' ", separator) >= 0
	return isSeparated && (isDigit(nextPart[0]) || startsWithMonth(nextPart))
}

// continuesDate reports whether the text after four digits is the rest of a date. With dots, the month and the day need
// two digits each, which tells 2026.01.05 from the version 2026.1.5.
func continuesDate(rest []byte) bool {
	if rest[0] != '.' {
		return rest[0] == '-' || rest[0] == '/'
	}
	return digitsEnd(rest, 1) == len(".01") && bytes.HasPrefix(rest[len(".01"):], []byte(".")) && digitsEnd(rest, len(".01.")) == len(".01.05")
}

func hasAMOrPM(text []byte) bool {
	suffix := text[max(len(text)-len("AM"), 0):]
	return bytes.EqualFold(suffix, []byte("AM")) || bytes.EqualFold(suffix, []byte("PM"))
}

// sameShape reports whether two texts have their digits in the same places, so that the numbers in them line up when they
// are compared byte by byte. One text may go on after the other ends, as 10:29:15 does after 09:00, but not within a number.
func sameShape(a, b []byte) bool {
	if len(a) > len(b) {
		a, b = b, a
	}
	for i := range a {
		if isDigit(a[i]) != isDigit(b[i]) {
			return false
		}
	}
	continuesNumber := len(a) > 0 && len(b) > len(a) && isDigit(b[len(a)-1]) && isDigit(b[len(a)])
	return !continuesNumber
}

// looksLikeID reports whether text could be a ULID or a hash: it has at least eight ASCII letters and digits, and nothing else.
func looksLikeID(text []byte) bool {
	isOther := func(c byte) bool { return !isDigit(c) && !isLetter(rune(c)) }
	return len(text) >= 8 && !slices.ContainsFunc(text, isOther)
}

// isMonthAndDigits tells a date such as Dec052026 from a hash such as dec05f26.
func isMonthAndDigits(text []byte) bool {
	rest := bytes.TrimLeftFunc(text, isLetter)
	return startsWithMonth(text) && digitsEnd(rest, 0) == len(rest)
}

func isLetter(r rune) bool { return r|0x20 >= 'a' && r|0x20 <= 'z' }

// startsWithMonth reports whether the first word of text is the English name of a month, or an abbreviation of one.
func startsWithMonth(text []byte) bool {
	word := text[:len(text)-len(bytes.TrimLeftFunc(text, isLetter))]
	if len(word) < len("May") || len(word) > len("September") {
		return false
	}
	for _, month := range [...]string{
		"January", "February", "March", "April", "May", "June", "July", "August", "September", "October", "November", "December",
	} {
		if len(word) <= len(month) && word[0]|0x20 == month[0]|0x20 && strings.EqualFold(string(word), month[:len(word)]) {
			return true
		}
	}
	return false
}
