package field

import (
	"fmt"
	"math"
	"sort"
	"strconv"
	"strings"
	"time"
)

// When keys are grouped by a field that holds times, or many different numbers, Groups (groups.go)
// puts the values into buckets. This file chooses the buckets, and names the bucket of each value.
// Values with the same name form a group.
//
// Numbers fall into ranges of one round width. The integers from 3 to 47, for example, get the
// ranges 0–4, 5–9 and so on up to 45–49. A few very large numbers do not widen the ranges, but
// share the last one; see Numbers.BulkEnd. Times fall into calendar periods, such as the day
// 2026-03-05.

// A bucketNamer appends the name of the range or period that contains s, a parsed number or time.
type bucketNamer func(dst []byte, s *scalar) []byte

// The size of the buckets is chosen so that the values span no more than about this many.
const (
	maxRanges  = 12
	maxPeriods = 62
)

// These limits keep ranges well within the precision of a float64.
const (
	// minSpan is the smallest distance that is divided into ranges, and minRelativeSpan is the same
	// as a fraction of the numbers at its ends.
	minSpan         = 1e-300
	minRelativeSpan = 1e-12

	// Subtracting 1 from an integer below maxExactBound has an exact result.
	maxExactBound = 1e15
)

// rangeNamer returns a bucketNamer for the numbers that n describes. integers says that none of
// them has a fraction. It returns nil if a float64 cannot tell their ranges apart.
func rangeNamer(n *Numbers, integers bool) bucketNamer {
	bulkEnd := n.BulkEnd()
	if !canDivide(n.Min, bulkEnd) {
		return nil
	}

	ranges := divideIntoRanges(n, bulkEnd, integers)
	return func(dst []byte, s *scalar) []byte {
		// The last range takes every number that no other range does.
		x := s.number.float()
		i := sort.Search(len(ranges)-1, func(i int) bool { return x < ranges[i].limit })
		return append(dst, ranges[i].name...)
	}
}

// canDivide reports whether a float64 can tell ranges between low and high apart.
func canDivide(low, high float64) bool {
	span := high - low
	magnitude := max(math.Abs(low), math.Abs(high))
	isTooNarrow := span < minSpan || span < minRelativeSpan*magnitude
	return !isTooNarrow && !math.IsInf(span, 0)
}

// A numberRange reaches from the limit of the previous range up to, but not including, its own.
type numberRange struct {
	name  string
	limit float64
}

// divideIntoRanges returns ranges of one round width that cover n.Min to bulkEnd. If there are
// outliers beyond them, the last range reaches to the largest number.
func divideIntoRanges(n *Numbers, bulkEnd float64, integers bool) (ranges []numberRange) {
	width := roundWidth(n.Min, bulkEnd, integers)

	// Begin one range early, in case the division has rounded up.
	first := int64(math.Floor(n.Min/width.float())) - 1
	for i := first; ; i++ {
		low, high := width.times(i), width.times(i+1)
		r := numberRange{name: rangeName(low, high, integers), limit: high.value}
		if r.limit <= bulkEnd {
			ranges = append(ranges, r)
			continue
		}

		hasOutliers := n.Max >= r.limit
		if hasOutliers {
			r.name = low.text + "–" + n.Largest()
		}
		return append(ranges, r)
	}
}

// rangeName returns a name such as 10–14 for a range of integers, and otherwise 10–<15.
func rangeName(low, high rangeBound, integers bool) string {
	switch {
	case integers && high.value-low.value == 1:
		return low.text
	case integers && math.Abs(high.value) < maxExactBound:
		return low.text + "–" + strconv.FormatFloat(high.value-1, 'f', -1, 64)
	}
	return low.text + "–<" + high.text
}

// Bounds returns the two numbers in the name of a range. If the name is a single number, it returns
// that number twice.
func Bounds(name string) (low, high string) {
	low, high, ok := strings.Cut(name, "–")
	if !ok {
		return low, low
	}
	return low, strings.TrimPrefix(high, "<")
}

// A rangeWidth is the number step × 10^exponent.
type rangeWidth struct {
	step     int64
	exponent int
}

// A rangeBound is the number at which one range ends and the next begins.
type rangeBound struct {
	text  string
	value float64
}

func (w rangeWidth) float() float64 { return float64(w.step) * math.Pow10(w.exponent) }

// times returns the bound i × w. It is parsed from decimal text, as the values are, so 0.3 is never
// below the bound 3 × 0.1.
func (w rangeWidth) times(i int64) rangeBound {
	text := canonical(fmt.Sprintf("%de%d", i*w.step, w.exponent))
	value, _ := strconv.ParseFloat(text, 64)
	return rangeBound{text, value}
}

// roundWidth returns the smallest round width that covers low to high in at most maxRanges ranges.
// A round width is 1, 2, 2.5 or 5 times a power of ten. For integers, it is an integer too.
func roundWidth(low, high float64, integers bool) rangeWidth {
	// The steps are in tenths, so this exponent gives the widths from 1 to 5.
	const unitExponent = -1

	firstExponent := int(math.Floor(math.Log10((high-low)/maxRanges))) + unitExponent
	if integers {
		firstExponent = max(firstExponent, unitExponent)
	}

	for exponent := firstExponent; ; exponent++ {
		for _, step := range [...]int64{10, 20, 25, 50} {
			isTwoAndAHalf := step == 25 && exponent == unitExponent
			if integers && isTwoAndAHalf {
				continue
			}

			width := rangeWidth{step, exponent}
			firstRange, lastRange := math.Floor(low/width.float()), math.Floor(high/width.float())
			if lastRange-firstRange < maxRanges {
				return width
			}
		}
	}
}

// periodNamer returns a bucketNamer for the local minute, hour, day, month or year of a time. times
// describes the values in Unix milliseconds.
func periodNamer(times *Numbers) bucketNamer {
	layout := periodLayout(times.Max - times.Min)
	return func(dst []byte, s *scalar) []byte { return s.time.Local().AppendFormat(dst, layout) }
}

// periodLayout returns the time layout that names the periods. It chooses the shortest period that
// divides the span into fewer than maxPeriods parts, or else years.
func periodLayout(spanMillis float64) string {
	const day = 24 * time.Hour
	fits := func(period time.Duration) bool { return spanMillis/float64(period.Milliseconds()) < maxPeriods }

	switch {
	case fits(time.Minute):
		return "2006-01-02 15:04"
	case fits(time.Hour):
		return "2006-01-02 15h"
	case fits(day):
		return time.DateOnly
	case fits(30 * day):
		return "2006-01"
	}
	return "2006"
}
