package field

import (
	"math"
	"math/big"
	"strconv"
	"strings"
)

// A Sum adds decimal numbers without rounding, so 0.1 and 0.2 make 0.3. The zero Sum is empty.
//
// It keeps the total as an integer count of units, where a unit is 10^-scale, and scale is the most
// decimal places that any number has had. After 1.5, the total is 15 with scale 1. Adding 0.25
// first rescales that to 150, and gives 175 with scale 2.
type Sum struct {
	N int64 // how many numbers were added

	// The total is (small + large) / 10^scale. Numbers are added to small, which is moved to large
	// before it can overflow. Most sums never need large, which then stays nil.
	scale int
	small int64
	large *big.Int
}

// These limits on a single number admit the whole range of a float64. They keep a hash such as
// 12e45678, which has the syntax of a number, from becoming an integer of 45,000 digits.
const (
	maxIntegerDigits = 309  // as in math.MaxFloat64
	maxScale         = 400  // decimal places
	maxNumberLength  = 1000 // bytes of text
)

// canBeAdded reports whether d, a parsed number (decimal.go), is within the limits of a Sum.
func (d *decimal) canBeAdded() bool {
	if len(d.text) > maxNumberLength || d.scale > maxScale {
		return false
	}
	return d.point < maxIntegerDigits || !math.IsInf(d.float(), 0)
}

// Add adds v, which is not a list, and reports whether it is a number that can be added.
func (s *Sum) Add(v Value) bool {
	var d decimal
	if !d.parse(unpadded(v.Text())) || !d.canBeAdded() {
		return false
	}
	s.add(&d)
	return true
}

func (s *Sum) add(d *decimal) {
	s.N++
	if d.scale > s.scale {
		s.rescale(d.scale)
	}

	// d is mantissa × 10^shift units. If that has at most 18 digits, it can be added to any int64
	// in the inner half of the range without overflow.
	shift := d.point - d.digits() + s.scale
	if d.digits()+shift <= intDigits {
		if s.small > math.MaxInt64/2 || s.small < math.MinInt64/2 {
			s.spill()
		}
		s.small += d.mantissa() * powersOfTen[shift]
		return
	}

	// The number of units may not fit an int64.
	var units big.Int
	if d.digits() <= intDigits {
		units.SetInt64(d.mantissa())
	} else {
		units.SetString(string(d.head)+string(d.tail), 10)
		if d.negative {
			units.Neg(&units)
		}
	}
	s.spill()
	s.large.Add(s.large, shiftLeft(&units, shift))
}

// rescale raises the number of decimal places.
func (s *Sum) rescale(scale int) {
	shift := scale - s.scale
	s.scale = scale
	staysSmall := shift <= intDigits && max(s.small, -s.small) < powersOfTen[intDigits-shift]
	if s.large == nil && staysSmall {
		s.small *= powersOfTen[shift]
		return
	}
	s.spill()
	shiftLeft(s.large, shift)
}

// spill moves small into large.
func (s *Sum) spill() {
	if s.large == nil {
		s.large = new(big.Int)
	}
	s.large.Add(s.large, big.NewInt(s.small))
	s.small = 0
}

// shiftLeft multiplies n by 10^places and returns it.
func shiftLeft(n *big.Int, places int) *big.Int {
	for ; places > 0; places -= intDigits {
		n.Mul(n, big.NewInt(powersOfTen[min(places, intDigits)]))
	}
	return n
}

// String returns the exact total, with as many decimal places as the most precise number had.
func (s *Sum) String() string {
	units := strconv.FormatInt(s.small, 10)
	if s.large != nil {
		s.spill()
		units = s.large.String()
	}
	if s.scale == 0 {
		return units
	}

	// Insert the decimal point, after padding with zeros so that a digit precedes it.
	digits, negative := strings.CutPrefix(units, "-")
	digits = strings.Repeat("0", max(s.scale+1-len(digits), 0)) + digits
	text := digits[:len(digits)-s.scale] + "." + digits[len(digits)-s.scale:]
	if negative {
		return "-" + text
	}
	return text
}

// Float returns the total as a float64.
func (s *Sum) Float() float64 {
	if s.large == nil && s.scale <= intDigits {
		return float64(s.small) / float64(powersOfTen[s.scale])
	}
	x, _ := strconv.ParseFloat(s.String(), 64)
	return x
}
