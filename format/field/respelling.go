package field

import (
	"math"
	"strconv"
)

// FindRespelling compares a JSON value before and after a change, and returns a number that is now
// written differently. A program such as jq 1.6 reads each number as a float64 and formats it
// again, so it turns {"version":3.10} into {"version":3.1}. FindRespelling then returns 3.10 and
// 3.1, so that the user can be warned.
//
// Numbers are matched by their member names and float64 values, so the members may have moved.
// Numbers in strings do not count. numbersIn and jsonNumber are in rounding.go.
func FindRespelling(before, after []byte) (old, current string, ok bool) {
	type place struct {
		name  string
		float float64
	}
	placeOf := func(n *jsonNumber) place { return place{string(n.name), n.nearest()} }

	// Collect the numbers whose spelling a program might change. Most values have none.
	atRisk := make(map[place]string)
	for n := range numbersIn([][]byte{before}) {
		if n.mayBeRespelled() {
			atRisk[placeOf(n)] = string(n.text)
		}
	}
	if len(atRisk) == 0 {
		return "", "", false
	}

	// An array can hold both 3.1 and 3.10, so it is not enough to find the new spelling. gained
	// counts by how much each spelling has become more frequent.
	type spelling struct{ name, text string }
	gained := make(map[spelling]int)
	count := func(value []byte, step int) {
		for n := range numbersIn([][]byte{value}) {
			if _, ok := atRisk[placeOf(n)]; ok && !n.quoted {
				gained[spelling{string(n.name), string(n.text)}] += step
			}
		}
	}
	count(before, -1)
	count(after, +1)

	// Look for a spelling that was gained while the old spelling at the same place was lost.
	for n := range numbersIn([][]byte{after}) {
		name, old, current := string(n.name), atRisk[placeOf(n)], string(n.text)
		isReplaced := gained[spelling{name, old}] < 0 && gained[spelling{name, current}] > 0
		// Neighboring long integers share a float64. A change from one to another is not a
		// respelling, and is left to FindRounding.
		isOtherInteger := isInteger(old) && !SameNumber([]byte(old), n.text)
		if isReplaced && !isOtherInteger {
			return old, current, true
		}
	}
	return "", "", false
}

// mayBeRespelled reports whether a program may print the float64 of n differently from its text.
func (n *jsonNumber) mayBeRespelled() bool {
	if n.quoted || string(n.text) == "0" {
		return false
	}
	x := n.nearest()
	// Programs differ in the magnitude at which they switch to an exponent.
	mayGetExponent := math.Abs(x) < 1e-4 || math.Abs(x) >= 1e15
	return mayGetExponent || string(n.text) != strconv.FormatFloat(x, 'f', -1, 64)
}
