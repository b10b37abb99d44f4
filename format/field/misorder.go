package field

import (
	"bytes"
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"
	"uuid"
)

// A value that is neither a number nor a time is ordered as text, byte by byte. That gives a wrong
// answer if the text holds numbers: $10 sorts before $9, and 1.10.0 before 1.9.0. This file finds
// the texts for which that can happen, so that a sort or a condition can fail. It does not change
// the order.
//
//   - Misorders recognizes a text that looks like a date, an amount or a version.
//   - digitsLineUp and WidthsDiffer check whether the numbers in two texts are aligned. If they
//     are, as in $10 and $25, the order as text is usually right. An Alignment checks many texts.
//   - areIDs recognizes hashes and similar IDs, which contain digits but are meant to sort as text.

// Misorders reports whether text looks like a date, an amount or a version whose order as text is
// not its real order: 1/10/2014, Mar 5 2026, 08:00 PM EST, 999,282, $50, 12% or v10.0.0. A date
// that begins with its year, or a time with a two-digit hour, is assumed to order well unless it
// has AM or PM.
func Misorders(text []byte) bool {
	text = unpadded(text)
	if startsWithMonth(text) {
		rest := bytes.TrimLeft(bytes.TrimLeftFunc(text, isLetter), " .-/")
		return digitsEnd(rest, 0) > 0
	}

	if len(text) > len("Mon ") && text[3] == ' ' && isWeekday(text[:3]) {
		return hasAMOrPM(text) // date(1) prints such times in the US.
	}

	// Find the first number, after any sign, currency symbol or version prefix such as v or ^.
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

	// Without a unit, the number must be followed by a separator and another number or a month.
	separator, size := utf8.DecodeRune(rest)
	nextPart := rest[size:]
	if len(nextPart) == 0 {
		return false
	}
	startsWithYear := digits == 4 && continuesDate(rest)
	startsWithHour := digits == 2 && separator == ':'
	if startsWithHour || startsWithYear {
		return hasAMOrPM(rest)
	}
	isSeparated := strings.ContainsRune(".,/-:'’ \u00a0\u202f", separator)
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

// digitsLineUp reports whether two texts have their digits in the same places, so that the numbers
// in them line up when they are compared byte by byte. One text may go on after the other ends, as
// 10:29:15 does after 09:00, but not within a number.
func digitsLineUp(a, b []byte) bool {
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

// WidthsDiffer reports whether the numbers in two texts fail to line up, as in $9 and $10, or 1.9.0 and 1.10.0. One text may
// have more numbers than the other, as $10.50 has beside $20, unless the next number could be a group of thousands.
func WidthsDiffer(a, b []byte) bool {
	for isFirst := true; ; isFirst = false {
		startA, widthA := nextNumber(a)
		startB, widthB := nextNumber(b)
		if widthA == 0 || widthB == 0 {
			// One text has no more numbers. Three more digits in the other may be a group of
			// thousands, as in $10 and $10,000.
			return !isFirst && max(widthA, widthB) == len("000")
		}
		if startA != startB || widthA != widthB {
			return true
		}
		a, b = a[startA+widthA:], b[startB+widthB:]
	}
}

// An Alignment finds out whether the numbers in many texts line up, so that the texts are in the
// order of their numbers. The zero Alignment has seen no texts, and is ready to use.
//
//	$10     $25.50   line up
//	$9      $10      do not: the widths differ
//	$2M     $9K      do not: the units differ
//	-$10    -$20     do not: negative numbers are in the reverse order
type Alignment struct {
	IsBroken bool // Some of the texts do not line up.

	// longest is the text whose last digit is furthest right, cut off after that digit. While all
	// texts line up, it has each number that any of them has, so it can stand for them all.
	longest []byte

	// prefix and unit surround the first figure of the first text that Misorders.
	hasAffixes   bool
	prefix, unit []byte
}

// Add compares a value with the earlier values.
func (a *Alignment) Add(v Value) {
	// Ignore a value whose first digit comes later than in a date. Its number is part of ordinary
	// text.
	const maxPrefix = len(`"September 1`)
	if a.IsBroken || !slices.ContainsFunc(v.Raw[:min(len(v.Raw), maxPrefix)], isDigit) {
		return
	}

	text := sortText(v.Text())
	a.IsBroken = WidthsDiffer(a.longest, text)
	if toLastDigit := bytes.TrimRightFunc(text, isNoDigit); len(toLastDigit) > len(a.longest) {
		a.longest = append(a.longest[:0], toLastDigit...)
	}
	if Misorders(text) {
		a.addAffixes(affixesOf(text))
	}
}

func (a *Alignment) addAffixes(prefix, unit []byte) {
	if !a.hasAffixes {
		a.hasAffixes, a.prefix, a.unit = true, bytes.Clone(prefix), bytes.Clone(unit)
	}
	isNegative := bytes.ContainsAny(prefix, "-(") // An accountant writes ($20) for -$20.
	if isNegative || !bytes.Equal(prefix, a.prefix) || !bytes.Equal(unit, a.unit) {
		a.IsBroken = true
	}
}

// affixesOf returns what precedes and follows the figure in a text with a digit, such as $ and K in
// $1,200.50K. The unit is empty unless it is one word that ends the text.
func affixesOf(text []byte) (prefix, unit []byte) {
	start, _ := nextNumber(text)
	unit = bytes.TrimSpace(bytes.TrimLeft(text[start:], "0123456789,."))
	if len(bytes.TrimFunc(unit, unicode.IsLetter)) > 0 {
		unit = nil
	}
	return text[:start], unit
}

// nextNumber finds the first run of digits in text. Its width is 0 if there is none.
func nextNumber(text []byte) (start, width int) {
	start = slices.IndexFunc(text, isDigit)
	if start < 0 {
		return 0, 0
	}
	return start, digitsEnd(text, start) - start
}

// An ID has at least minIDLength characters. From minLongIDLength on, a value is too long to be a
// counter, so it counts as an ID even beside a shorter operand, which may be a prefix of such IDs.
const (
	minIDLength     = 8
	minLongIDLength = 20
)

// areIDs reports whether a value and an operand could be ULIDs, UUIDs or hashes, which are meant to sort as text.
func areIDs(value, operand []byte) bool {
	if isUUID(value) && isUUID(operand) {
		return true
	}

	isAsLong := len(value) == len(operand) && len(value) >= minIDLength
	isLonger := len(value) > len(operand) && len(value) >= minLongIDLength
	if (!isAsLong && !isLonger) || !isAlphanumeric(operand) || !isAlphanumeric(value) {
		return false
	}

	// A hash can look like a size by chance, so it is enough that one of the two does not.
	return !hasOnlyWords(operand) || !hasOnlyWords(value)
}

// isUUID accepts only the usual form with hyphens, unlike uuid.Parse.
func isUUID(text []byte) bool {
	if len(text) != len("123e4567-e89b-12d3-a456-426614174000") {
		return false
	}
	_, err := uuid.Parse(string(text))
	return err == nil
}

func isAlphanumeric(text []byte) bool {
	return !slices.ContainsFunc(text, func(c byte) bool { return !isDigit(c) && !isLetter(rune(c)) })
}

// unitWords are the units that can be mistaken for hexadecimal digits, or that occur together in one amount.
var unitWords = []string{
	"b", "kb", "mb", "gb", "tb", "y", "mo", "w", "d", "h", "hr", "m", "min", "s", "sec", "ms", "year", "month", "week", "day", "hour", "minute", "second",
}

// hasOnlyWords reports whether the letters among the digits of text make it a date, a version or an amount, as in 15Dec2026,
// 1beta10, 900KiB or 1h30m.
func hasOnlyWords(text []byte) bool {
	words := bytes.FieldsFunc(text, func(r rune) bool { return !isLetter(r) })
	if len(words) == 1 && len(bytes.Trim(words[0], "abcdefABCDEF")) > 0 {
		// A single word that is not hexadecimal, such as beta or KiB, need not be in unitWords.
		return true
	}
	for _, word := range words {
		lower := strings.ToLower(string(word))
		isUnit := slices.Contains(unitWords, lower) || slices.Contains(unitWords, strings.TrimSuffix(lower, "s"))
		if !isUnit && !startsWithMonth(word) {
			return false
		}
	}
	return true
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
