package field

import (
	"cmp"
	"math"
	"strconv"
	"strings"
)

// IsNumber reports whether text is a number in JSON syntax: 007, +1, 1,000 and 1.2.3 are not.
func IsNumber(text []byte) bool {
	return len(text) > 0 && text[0] <= '9' && numberEnd(text, 0) == len(text)
}

// A decimal is an exact number of any length. Unlike a float64, it can tell two IDs of 20 digits
// apart. It needs no memory of its own, because its slices point into the parsed text.
//
// Its value is 0.DIGITS × 10^point. DIGITS are the significant digits, without leading or trailing
// zeros. They come in two slices, because the decimal point of the text may lie between them:
//
//	text   head  tail  point  scale
//	120    12          3      0
//	1.50   1     5     1      2
//	0.007        7     -2     3
//	1e-3   1           -2     3
//	0                  0      0
type decimal struct {
	text       []byte
	head, tail []byte
	point      int
	scale      int // the number of decimal places as written
	negative   bool

	// isIdentifier marks a spelling that identifies something rather than measuring it, such as the
	// postcode 01234, the phone number +4930123 or the airport 0E8.
	isIdentifier bool
}

// maxExponentDigits keeps exponents within the range of an int.
const maxExponentDigits = 8

// parse sets d to the number in text, and reports whether there is one. Besides JSON syntax it accepts leading zeros,
// a plus sign, and a point with digits on one side only.
func (d *decimal) parse(text []byte) bool {
	if len(text) == 0 || text[0] > '9' {
		return false
	}

	// Split the text into its sign, the digits before and after the point, and the exponent.
	start := 0
	if text[0] == '-' || text[0] == '+' {
		start = 1
	}
	end := digitsEnd(text, start)
	head, tail := text[start:end], text[end:end]
	if end < len(text) && text[end] == '.' {
		tail = text[end+1 : digitsEnd(text, end+1)]
		end += 1 + len(tail)
	}
	exponent, ok := parseExponent(text[end:])
	if !ok || len(head)+len(tail) == 0 {
		return false
	}

	// Record what depends on the spelling, before the zeros are trimmed.
	d.text, d.negative = text, text[0] == '-'
	d.scale = max(len(tail)-exponent, 0)
	zeroThenExponent := len(text) > 2 && end == 1 && text[0] == '0' && isDigit(text[2])
	hasLeadingZero := len(head) > 1 && head[0] == '0'
	d.isIdentifier = text[0] == '+' || hasLeadingZero || zeroThenExponent

	// Normalize, so that equal numbers have the same digits and the same point.
	head = trimLeadingZeros(head)
	d.point = len(head) + exponent
	if len(head) == 0 {
		significant := trimLeadingZeros(tail)
		d.point -= len(tail) - len(significant)
		tail = significant
	}
	tail = trimTrailingZeros(tail)
	if len(tail) == 0 {
		head = trimTrailingZeros(head)
	}
	d.head, d.tail = head, tail
	if d.digits() == 0 {
		d.point, d.negative = 0, false
	}
	return true
}

// parseExponent parses the text after the digits of a number, which must be empty or an exponent
// such as e-7 or E12.
func parseExponent(text []byte) (exponent int, ok bool) {
	if len(text) == 0 {
		return 0, true
	}
	if text[0]|0x20 != 'e' || len(text) > len("e-")+maxExponentDigits {
		return 0, false
	}
	exponent, err := strconv.Atoi(string(text[1:]))
	return exponent, err == nil
}

func isDigit(c byte) bool { return c >= '0' && c <= '9' }

func trimLeadingZeros(digits []byte) []byte {
	for len(digits) > 0 && digits[0] == '0' {
		digits = digits[1:]
	}
	return digits
}

func trimTrailingZeros(digits []byte) []byte {
	for len(digits) > 0 && digits[len(digits)-1] == '0' {
		digits = digits[:len(digits)-1]
	}
	return digits
}

// digits returns the number of significant digits.
func (d *decimal) digits() int { return len(d.head) + len(d.tail) }

// digit returns significant digit i as an ASCII character.
func (d *decimal) digit(i int) byte {
	if i < len(d.head) {
		return d.head[i]
	}
	return d.tail[i-len(d.head)]
}

func (d *decimal) isInteger() bool { return d.point >= d.digits() }

func (d *decimal) sign() int {
	switch {
	case d.negative:
		return -1
	case d.digits() == 0:
		return 0
	}
	return 1
}

// compare returns -1, 0 or 1 if d is less than, equal to or greater than e. It is exact, so queries
// call roundFraction first.
func (d *decimal) compare(e *decimal) int {
	sign := d.sign()
	if sign != e.sign() {
		return cmp.Compare(sign, e.sign())
	}

	// The first digit is never 0, so the number with the higher point has the larger magnitude.
	if d.point != e.point {
		return sign * cmp.Compare(d.point, e.point)
	}
	for i := range min(d.digits(), e.digits()) {
		a, b := d.digit(i), e.digit(i)
		if a != b {
			return sign * cmp.Compare(a, b)
		}
	}
	return sign * cmp.Compare(d.digits(), e.digits())
}

// minNormalPoint is the lowest point at which a float64 still holds floatDigits digits.
const minNormalPoint = -306

// needsRounding reports whether d is a fraction that may have more digits than a float64 holds.
func (d *decimal) needsRounding() bool {
	return (d.digits() > floatDigits || d.point < minNormalPoint) && !d.isInteger()
}

// roundFraction gives d the value by which queries compare, sort and group it. As in sqlite3, an
// integer is exact, and any other number stands for the nearest float64. So 19.989999999999998436
// becomes 19.99. The text of d is kept.
func (d *decimal) roundFraction() {
	if !d.needsRounding() {
		return
	}
	if rounded, ok := decimalOf(d.float()); ok {
		d.head, d.tail, d.point, d.negative = rounded.head, rounded.tail, rounded.point, rounded.negative
	}
}

// nextFloat returns the float64 after d in the direction of sign, or d if that would be infinite.
func (d *decimal) nextFloat(sign int) decimal {
	if next, ok := decimalOf(math.Nextafter(d.float(), math.Inf(sign))); ok {
		return next
	}
	return *d
}

// decimalOf returns the shortest decimal that rounds to x, or false if x is infinite. A large x
// keeps all its digits, because it is compared with exact integers.
func decimalOf(x float64) (d decimal, ok bool) {
	format, places := byte('e'), -1
	if math.Abs(x) >= maxExactInteger {
		format, places = 'f', 0
	}
	ok = d.parse(strconv.AppendFloat(make([]byte, 0, 24), x, format, places, 64))
	return d, ok
}

// compareNumbers compares two texts that are known to be numbers, as queries do.
func compareNumbers(a, b []byte) int {
	var x, y decimal
	x.parse(a)
	y.parse(b)
	x.roundFraction()
	y.roundFraction()
	return x.compare(&y)
}

const (
	floatDigits = 15 // a float64 holds every integer of this many digits
	intDigits   = 18 // an int64 holds every integer of this many digits
)

// powersOfTen has every power of ten that fits an int64.
var powersOfTen = [intDigits + 1]int64{1, 1e1, 1e2, 1e3, 1e4, 1e5, 1e6, 1e7, 1e8, 1e9, 1e10, 1e11, 1e12, 1e13, 1e14, 1e15, 1e16, 1e17, 1e18}

// mantissa returns the significant digits as a signed integer. There must be at most intDigits of them.
func (d *decimal) mantissa() (m int64) {
	for _, c := range d.head {
		m = m*10 + int64(c-'0')
	}
	for _, c := range d.tail {
		m = m*10 + int64(c-'0')
	}
	if d.negative {
		return -m
	}
	return m
}

// float returns the nearest float64, which is infinite if d is too large.
func (d *decimal) float() float64 {
	exponent := d.point - d.digits()
	if d.digits() > floatDigits || exponent > intDigits || exponent < -intDigits {
		x, _ := strconv.ParseFloat(string(d.text), 64)
		return x
	}
	// Both operands are exact, so the result is correctly rounded.
	if exponent < 0 {
		return float64(d.mantissa()) / float64(powersOfTen[-exponent])
	}
	return float64(d.mantissa()) * float64(powersOfTen[exponent])
}

// maxPadding is the most zeros that appendCanonical writes in place of an exponent.
const maxPadding = 30

// appendCanonical appends d in JSON syntax. Equal numbers have the same canonical form.
func (d *decimal) appendCanonical(dst []byte) []byte {
	if d.digits() == 0 {
		return append(dst, '0')
	}
	if d.negative {
		dst = append(dst, '-')
	}

	point, exponent := d.point, 0
	if point < -maxPadding || point > d.digits()+maxPadding {
		point, exponent = 1, point-1
	}

	// Write the digits, with zeros between them and the point if the point lies outside them.
	if point <= 0 {
		dst = append(append(dst, "0."...), strings.Repeat("0", -point)...)
	}
	for i := range d.digits() {
		if i > 0 && i == point {
			dst = append(dst, '.')
		}
		dst = append(dst, d.digit(i))
	}
	dst = append(dst, strings.Repeat("0", max(point-d.digits(), 0))...)
	if exponent != 0 {
		dst = strconv.AppendInt(append(dst, 'e'), int64(exponent), 10)
	}
	return dst
}

// canonical returns the canonical form of a text that is known to be a number.
func canonical(text string) string {
	var d decimal
	d.parse([]byte(text))
	return string(d.appendCanonical(nil))
}
