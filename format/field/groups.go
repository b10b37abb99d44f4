package field

import (
	"cmp"
	"errors"
	"fmt"
	"math"
	"runtime"
	"slices"
	"sort"
	"strconv"
	"strings"
	"time"
)

// Groups puts keys into groups by a field.
type Groups struct {
	Ordered bool      // the groups have a natural order, because they are numbers or times
	Merged  [2]string // two spellings of a number in strings that share a group, such as 3.1 and 3.10; or empty

	class                 Class                              // of all values; TextClass if they are mixed
	appendBucket          func(dst []byte, s *scalar) []byte // appends the name of a range or period; nil: one group per value
	all                   []*Group
	byName                map[string]*Group
	keySerial, pairSerial int64 // the serial numbers of the current key and pair, from one sequence
	value                 scalar
	name                  []byte
}

const maxGroups = 1_000_000

// ErrGroups means that a field has too many different values for groups.
var ErrGroups = errors.New("more than a million different values")

// A Detail says how finely numbers and times are grouped.
type Detail uint8

// The levels of detail.
const (
	Histogram Detail = iota // few enough rows for one screen
	Table                   // a row for each ID, and for each number if there are at most maxTableRows
	EachValue               // never ranges or periods
)

const (
	maxHistogramRows = 20
	maxTableRows     = 500
)

// NewGroups chooses the groups for the named field, which s summarizes.
func NewGroups(name string, s *Summary, detail Detail) *Groups {
	g := &Groups{class: TextClass, byName: make(map[string]*Group)}
	distinct, _ := s.DistinctCount()
	switch {
	case s.Only(TimeClass):
		g.class, g.Ordered = TimeClass, true
		if detail != EachValue {
			g.appendBucket = periodNamer(&s.Times)
		}
	case s.Only(NumberClass):
		g.class = NumberClass
		maxRows := int64(maxTableRows)
		if detail == Histogram {
			maxRows = maxHistogramRows
		}
		few := distinct <= maxRows
		if !few && detail != EachValue && !holdsIDs(name, s) {
			g.appendBucket = rangeNamer(&s.Numbers, !s.hasFractions)
		}
		g.Ordered = few || g.appendBucket != nil
	}
	return g
}

// HasRanges reports whether the groups are ranges of numbers.
func (g *Groups) HasRanges() bool { return g.class == NumberClass && g.appendBucket != nil }

// holdsIDs reports whether the numbers of a field identify things, so that ranges of them would mean nothing.
func holdsIDs(name string, s *Summary) bool {
	looksLikeIDs := !s.hasFractions && (s.hasCodes || s.Numbers.Max >= 1e15)
	return looksLikeIDs || NamesID(name)
}

// NamesID reports whether the name of a field suggests that it holds IDs.
func NamesID(name string) bool {
	lower := strings.ToLower(name)
	lastWord := lower[strings.LastIndexAny(lower, "._- ")+1:]
	return slices.Contains([]string{"id", "ids", "uid", "gid", "pid", "userid", "code", "zip", "zipcode", "postcode"}, lastWord) ||
		strings.HasSuffix(name, "Id") || strings.HasSuffix(name, "ID")
}

// NextKey must be called before the values of each key are added. It lets a group count a key only once, even if several
// elements of its array fall into that group.
func (g *Groups) NextKey() {
	g.pairSerial++
	g.keySerial = g.pairSerial
}

// NextPair begins the next pair of a field to group by and a field to add up. A key has several pairs if both fields
// are in the elements of an array.
func (g *Groups) NextPair() { g.pairSerial++ }

// Add counts the current key in the group of v, which is not a list. It returns the group, and whether the current
// pair is new to the group.
func (g *Groups) Add(v Value) (group *Group, isNew bool, err error) {
	s := &g.value
	name := g.nameOf(v)
	group = g.byName[string(name)]
	if group == nil {
		if len(g.byName) == maxGroups {
			return nil, false, ErrGroups
		}
		group = &Group{Name: string(name), class: TextClass}
		if g.class != TextClass {
			key := s.sortKey()
			group.class, group.nanos, group.approximate = key.Class, key.nanos, key.approximate
		}
		g.byName[group.Name] = group
		g.all = append(g.all, group)
	}
	groupsEachTime := g.class == TimeClass && g.appendBucket == nil
	if groupsEachTime && s.isDate() {
		group.nameAfterDate(s)
	}
	groupsEachNumber := g.class == NumberClass && g.appendBucket == nil
	isNumberInString := s.class == NumberClass && v.Kind != Number
	if groupsEachNumber && isNumberInString {
		g.noteSpelling(group, s.text)
	}
	if group.lastPair < g.keySerial {
		group.Keys++
	}
	isNew = group.lastPair != g.pairSerial
	group.lastPair = g.pairSerial
	return group, isNew, nil
}

// nameOf returns the name of the group of v, which is valid until the next call.
func (g *Groups) nameOf(v Value) []byte {
	if g.class == TextClass && v.Kind != Number { // among texts, the version 3.10 is not 3.1
		if v.Empty() {
			return nil
		}
		return v.Text()
	}
	s := &g.value
	s.classify(v)
	if g.appendBucket != nil && s.class == g.class {
		g.name = g.appendBucket(g.name[:0], s)
	} else {
		g.name = s.appendIdentity(g.name[:0])
	}
	return g.name
}

func (g *Groups) noteSpelling(group *Group, text []byte) {
	switch group.firstSpelling {
	case string(text):
	case "":
		group.firstSpelling = group.Name // shares its memory
		if string(text) != group.Name {
			group.firstSpelling = string(text)
		}
	default:
		group.hasOtherSpellings = true
		if g.Merged[0] == "" {
			g.Merged = [2]string{group.firstSpelling, string(text)}
		}
	}
}

// All returns the groups, the heaviest first, or in their natural order if weight is nil. reverse flips that order.
// Either way, groups that weigh -Inf because they have no figure follow the others, and the keys without the field come
// last. Add must not be called afterwards.
func (g *Groups) All(weight func(*Group) float64, reverse bool) []*Group {
	g.byName = nil
	if len(g.all) > maxGroups/2 {
		// The heap grows to twice what the last collection found alive, so that must not include the map.
		runtime.GC()
	}
	if weight != nil {
		for _, group := range g.all {
			group.weight = weight(group)
		}
	}
	slices.SortFunc(g.all, func(a, b *Group) int {
		if a.Name == "" || b.Name == "" {
			return cmp.Compare(b.Name, a.Name)
		}
		bothHaveFigures := !math.IsInf(a.weight, -1) && !math.IsInf(b.weight, -1)
		if reverse && bothHaveFigures {
			a, b = b, a
		}
		if a.weight != b.weight {
			return cmp.Compare(b.weight, a.weight)
		}
		return a.compare(b)
	})
	return g.all
}

const (
	maxRanges  = 12
	maxPeriods = 62
)

// rangeNamer returns a function that names the range of a number: 10–14 for integers, and otherwise 10–<15. The ranges
// have one round width, except that the last one reaches to the largest number. It returns nil if a float64 cannot
// tell such ranges apart.
func rangeNamer(n *Numbers, integers bool) func([]byte, *scalar) []byte {
	end := n.BulkEnd()
	span := end - n.Min
	isTooNarrow := span < 1e-300 || span < 1e-12*max(math.Abs(end), math.Abs(n.Min))
	if math.IsInf(span, 0) || isTooNarrow {
		return nil
	}
	step, exponent := roundWidth(n.Min, end, integers)
	width := float64(step) * math.Pow10(exponent)
	// The bounds are parsed from decimal text, as the values are, so 0.3 is never below the bound 3 × 0.1.
	bound := func(i int64) (string, float64) {
		text := canonical(fmt.Sprintf("%de%d", i*step, exponent))
		x, _ := strconv.ParseFloat(text, 64)
		return text, x
	}
	var (
		names  []string
		limits []float64 // the exclusive end of each range
	)
	for i := int64(math.Floor(n.Min/width)) - 1; len(limits) == 0 || limits[len(limits)-1] <= end; i++ {
		low, start := bound(i)
		high, limit := bound(i + 1)
		name := low + "–<" + high
		switch {
		case limit > end && limit <= n.Max:
			name = low + "–" + n.Largest()
		case integers && limit-start == 1:
			name = low
		case integers && math.Abs(limit) < 1e15:
			name = low + "–" + strconv.FormatFloat(limit-1, 'f', -1, 64)
		}
		names, limits = append(names, name), append(limits, limit)
	}
	return func(dst []byte, s *scalar) []byte {
		x := s.number.float()
		return append(dst, names[sort.Search(len(limits)-1, func(i int) bool { return x < limits[i] })]...)
	}
}

// Bounds returns the two numbers in the name of a range.
func Bounds(name string) (low, high string) {
	low, high, ok := strings.Cut(name, "–")
	if !ok {
		return low, low
	}
	return low, strings.TrimPrefix(high, "<")
}

// roundWidth returns the smallest round width, step × 10^exponent, that covers low to high in at most maxRanges ranges.
func roundWidth(low, high float64, integers bool) (step int64, exponent int) {
	exponent = int(math.Floor(math.Log10((high-low)/maxRanges))) - 1
	if integers {
		exponent = max(exponent, -1)
	}
	for ; ; exponent++ {
		for _, step := range [...]int64{10, 20, 25, 50} {
			width := float64(step) * math.Pow10(exponent)
			splitsIntegers := integers && step == 25 && exponent == -1
			if !splitsIntegers && math.Floor(high/width)-math.Floor(low/width) < maxRanges {
				return step, exponent
			}
		}
	}
}

// periodNamer returns a function that names the local minute, hour, day, month or year of a time. It chooses the shortest
// period of which there are not too many.
func periodNamer(t *Numbers) func([]byte, *scalar) []byte {
	const day = 24 * time.Hour
	layout := "2006"
	for _, period := range []struct {
		length time.Duration
		layout string
	}{{30 * day, "2006-01"}, {day, time.DateOnly}, {time.Hour, "2006-01-02 15h"}, {time.Minute, "2006-01-02 15:04"}} {
		if (t.Max-t.Min)/float64(period.length.Milliseconds()) < maxPeriods {
			layout = period.layout
		}
	}
	return func(dst []byte, s *scalar) []byte { return s.time.Local().AppendFormat(dst, layout) }
}
