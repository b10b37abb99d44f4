package notation

import (
	"bytes"
	"net/netip"
	"slices"
	"unicode"
	"unicode/utf8"

	"kvsh/format/field"
)

// An amount is a figure with a sign and a unit around it. With the decimal mark ".":
//
//	cell           plain number   unit
//	1,204,350.25   1204350.25
//	1 200          1200
//	12,04,350      1204350                (India)
//	($1,200.00)    -1200.00       $
//	1'200.- CHF    1200           CHF
//	80.50-         -80.50
//	12.5%          12.5           %
//
// With the mark ",", the point and the comma change roles.

// appendAmount appends the plain number that a cell with a digit stands for.
func appendAmount(dst, cell []byte, mark byte) (_ []byte, r reading) {
	start, end := 0, len(cell)
	for !isDigit(cell[start]) {
		start++
	}
	for !isDigit(cell[end-1]) {
		end--
	}
	if start > 0 && cell[start-1] == mark && !endsInLetter(cell[:start-1]) {
		start-- // The figure has only decimals, as in $.50.
	}
	prefix, figure, suffix := cell[:start], cell[start:end], cell[end:]

	var sign byte
	if len(figure) < len(cell) {
		var ok bool
		sign, r.unit, ok = parseAffixes(prefix, suffix, mark)
		if !ok {
			return dst, reading{}
		}
	}
	if sign == '-' {
		dst = append(dst, '-')
	}

	markAt := slices.Index(figure, mark) // A figure is too short for bytes.IndexByte to pay.
	dst, r.fits = appendFigure(dst, figure, markAt)
	hasDecimals := markAt >= 0 || hasDashForCents(suffix, mark)
	isSpacedInteger := !hasDecimals && r.unit == nil && bytes.IndexByte(figure, ' ') > 0
	if !r.fits || (isSpacedInteger && sign == '+') { // That would be a phone number.
		return dst, reading{}
	}

	r.isSigned = sign == '-' && !bytes.HasPrefix(cell, []byte{'-'})
	isRespelled := !bytes.HasSuffix(dst, figure) || hasDashForCents(suffix, mark)
	switch {
	case !hasDecimals && isIPAddress(cell): // An address is no reason to convert its column.
	case isSpacedInteger && mark == '.': // Where the point is the mark, 110 001 is more often a code.
	case isRespelled, hasDecimals && (r.isSigned || r.unit != nil):
		r.isEvident = true
	case r.unit != nil: // RM 101 and CAD-100 may be a room and an order.
		isCurrencyCode := len(r.unit) == len("CHF") && bytes.HasSuffix(prefix, []byte{' '})
		r.isEvident = len(prefix) == 0 || !isLetter(r.unit[len(r.unit)-1]) || isCurrencyCode
	}
	r.isClear = r.isEvident && (hasDecimals || r.unit != nil)
	return dst, r
}

// isAccountingZero reports whether a cell is "$ -", as a spreadsheet shows zero among amounts with
// that unit.
func isAccountingZero(cell, unit []byte) bool {
	before, after, ok := bytes.Cut(cell, unit)
	rest := string(bytes.TrimSpace(before)) + string(bytes.TrimSpace(after))
	return ok && unit != nil && rest == "-"
}

// parseAffixes reads the text before and after a figure. sign is '+', '-' or 0.
func parseAffixes(prefix, suffix []byte, mark byte) (sign byte, unit []byte, ok bool) {
	if hasDashForCents(suffix, mark) {
		suffix = suffix[len(".-"):]
	}
	// A word must stand apart from the figure that follows it, because CAD100 is more likely a code.
	if endsInLetter(prefix) {
		return 0, nil, false
	}

	isSign := func(r rune) bool { return r == '-' || r == '−' || r == '+' || r == '(' || r == ')' }
	isOutsideUnit := func(r rune) bool { return isSign(r) || unicode.IsSpace(r) }
	signs := make([]byte, 0, 8)
	for _, affix := range [][]byte{prefix, suffix} {
		for _, r := range string(affix) {
			if isSign(r) {
				signs = utf8.AppendRune(signs, r)
			}
		}
		if word := bytes.TrimFunc(affix, isOutsideUnit); len(word) > 0 {
			if unit != nil || !isUnit(word) {
				return 0, nil, false
			}
			unit = word
		}
	}

	switch string(signs) {
	case "":
		return 0, unit, true
	case "+":
		return '+', unit, bytes.IndexByte(prefix, '+') >= 0 // 100+ is no amount
	case "-", "−":
		return '-', unit, true
	case "()":
		return '-', unit, bytes.IndexByte(prefix, '(') >= 0 && bytes.IndexByte(suffix, ')') >= 0
	}
	return 0, nil, false
}

func hasDashForCents(suffix []byte, mark byte) bool {
	return len(suffix) > 1 && suffix[0] == mark && suffix[1] == '-'
}

// isUnit reports whether a word can be dropped from the amounts of a column.
func isUnit(word []byte) bool { return string(word) == percent || isCurrency(word) }

const percent = "%"

// appendFigure appends a figure without its thousands separators, and with a decimal point.
// markAt is the offset of its decimal mark, or -1.
func appendFigure(dst, figure []byte, markAt int) (_ []byte, ok bool) {
	integer, hasMark := figure, markAt >= 0
	if hasMark {
		integer = figure[:markAt]
	}
	if len(integer) == 0 {
		dst = append(dst, '0')
	}
	if n := countDigits(integer); !hasMark && n < len(integer) && integer[n]|0x20 == 'e' {
		return append(dst, integer...), field.IsNumber(integer) // as in 1E+05
	}
	dst, ok = appendInteger(dst, integer)
	if !ok || !hasMark {
		return dst, ok
	}

	// The fraction may end in an exponent, as in 1,5E+03.
	start, fraction := len(dst), figure[markAt+1:]
	dst = append(append(dst, '.'), fraction...)
	return dst, countDigits(fraction) == len(fraction) || (isDigit(fraction[0]) && field.IsNumber(dst[start-1:]))
}

// appendInteger appends the digits of an integer, whose groups may have one kind of separator.
func appendInteger(dst, integer []byte) (_ []byte, ok bool) {
	n := countDigits(integer)
	dst = append(dst, integer[:n]...)
	rest := integer[n:]
	if len(rest) == 0 {
		return dst, true
	}

	r, size := utf8.DecodeRune(rest)
	separator := rest[:size]
	isSeparator := r == ',' || r == '.' || r == '\'' || r == '’' || unicode.Is(unicode.Zs, r)
	if !isSeparator || n > 3 || integer[0] == '0' {
		return dst, false
	}

	// In India, all groups but the last have at most two digits.
	mayBeThousands, mayBeIndian := true, r == ',' && n < 3
	for len(rest) > 0 {
		rest, ok = bytes.CutPrefix(rest, separator)
		if !ok {
			return dst, false
		}
		n = countDigits(rest)
		dst, rest = append(dst, rest[:n]...), rest[n:]
		mayBeThousands = mayBeThousands && n == 3
		mayBeIndian = mayBeIndian && (n == 2 || len(rest) == 0)
	}
	return dst, n == 3 && (mayBeThousands || mayBeIndian)
}

// isIPAddress recognizes the addresses that are also amounts, such as 10.100.200.150.
func isIPAddress(cell []byte) bool {
	if bytes.Count(cell, []byte{'.'}) != 3 {
		return false
	}
	_, err := netip.ParseAddr(string(cell))
	return err == nil
}

// isVersionLike reports whether a cell has a point between digits that separates no thousands, as
// versions, IP addresses and plain fractions have.
func isVersionLike(cell []byte) bool {
	for i := 1; i < len(cell); i++ {
		if cell[i] != '.' || !isDigit(cell[i-1]) {
			continue
		}
		if n := countDigits(cell[i+1:]); n != 0 && n != 3 {
			return true
		}
	}
	return false
}

func isDigit(c byte) bool { return c-'0' <= 9 }

func isLetter(c byte) bool { return (c|0x20)-'a' < 26 }

func endsInLetter(text []byte) bool { return len(text) > 0 && isLetter(text[len(text)-1]) }

// countDigits returns the number of digits with which text begins.
func countDigits(text []byte) (n int) {
	for n < len(text) && isDigit(text[n]) {
		n++
	}
	return n
}
