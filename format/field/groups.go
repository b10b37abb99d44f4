package field

import (
	"cmp"
	"errors"
	"math"
	"runtime"
	"slices"
	"strings"
)

// Groups puts keys into groups by a field, for "stats --by". A group stands for one value, or for a
// bucket of values: a range of numbers or a period of time (buckets.go). The caller scans the keys
// twice. The first scan fills a Summary, from which NewGroups chooses the kind of groups.
//
// In the second scan, call NextKey for each key, and then Add with each value of the field. A
// caller that also adds up another field, as in "stats total --by city", calls NextPair before each
// pair of a city and a total. All returns the result.
type Groups struct {
	// Ordered means that the groups have a natural order, because they are numbers or times.
	Ordered bool

	// Merged has the first two strings that share a group although they spell its number
	// differently, such as "3" and "3.0". Both are empty if there are no such strings.
	Merged [2]string

	// class is the class of all values, or TextClass if they are mixed.
	class Class

	// isWhole means that the field is Whole. A plain value has no type, even if it is a number.
	isWhole bool

	// appendBucket is nil if each value has its own group.
	appendBucket bucketNamer

	all    []*Group
	byName map[string]*Group

	// Pairs are numbered in one sequence for all keys, and each group remembers the latest pair that
	// was added to it. That one number tells whether the current pair or key is new to the group.
	currentPair    int64
	firstPairOfKey int64

	// These buffers save groupOfScalar two allocations for each value.
	scalarBuffer scalar
	nameBuffer   []byte
}

const maxGroups = 1_000_000

// ErrGroups means that a field has too many different values for groups.
var ErrGroups = errors.New("more than a million different values")

// A Detail says how finely numbers and times are grouped. Except with EachValue, times are grouped
// by period, and so are the Unix times that a survey has found. Other numbers are grouped by range
// if there are too many different ones and they do not look like IDs.
type Detail uint8

// The levels of detail.
const (
	Histogram Detail = iota // ranges for more than maxHistogramRows different numbers
	Table                   // ranges for more than maxTableRows different numbers
	EachValue               // never ranges or periods
)

const (
	maxHistogramRows = 20
	maxTableRows     = 500
)

// maxRows returns how many different numbers can have a row each before ranges replace them.
func (d Detail) maxRows() int64 {
	if d == Histogram {
		return maxHistogramRows
	}
	return maxTableRows
}

// NewGroups chooses the groups for the named field, which s summarizes.
func NewGroups(name string, s *Summary, detail Detail) *Groups {
	g := &Groups{class: TextClass, isWhole: name == Whole, byName: make(map[string]*Group)}
	distinct, _ := s.DistinctCount()
	allowsBuckets := detail != EachValue

	switch {
	case s.Only(TimeClass), allowsBuckets && s.holdsUnixTimes():
		g.class = TimeClass
		g.Ordered = true
		if allowsBuckets {
			g.appendBucket = periodNamer(&s.Times)
		}

	case s.Only(NumberClass):
		g.class = NumberClass
		hasTooMany := distinct > detail.maxRows()
		if hasTooMany && allowsBuckets && !holdsIDs(name, s) {
			g.appendBucket = rangeNamer(&s.Numbers, !s.hasFractions)
		}
		g.Ordered = !hasTooMany || g.hasBuckets()
	}
	return g
}

func (g *Groups) hasBuckets() bool { return g.appendBucket != nil }

// HasRanges reports whether the groups are ranges of numbers.
func (g *Groups) HasRanges() bool { return g.class == NumberClass && g.hasBuckets() }

// HasNumbers reports whether a number has been added to any group.
func (g *Groups) HasNumbers() bool {
	return slices.ContainsFunc(g.all, func(group *Group) bool { return group.numbers != nil || group.numberTexts != "" })
}

// holdsIDs reports whether the numbers of a field identify things, so that ranges of them would
// mean nothing.
func holdsIDs(name string, s *Summary) bool {
	// Integers of 16 digits are rarely amounts.
	const minLongID = 1e15
	looksLikeIDs := !s.hasFractions && (s.hasIdentifiers || s.Numbers.Max >= minLongID)
	return looksLikeIDs || NamesID(name)
}

// NamesID reports whether the name of a field suggests that it holds IDs.
func NamesID(name string) bool {
	lower := strings.ToLower(name)
	lastWord := lower[strings.LastIndexAny(lower, "._- ")+1:]
	switch lastWord {
	case "id", "ids", "uid", "gid", "pid", "userid", "code", "zip", "zipcode", "postcode":
		return true
	}
	return strings.HasSuffix(name, "Id") || strings.HasSuffix(name, "ID")
}

// NextKey must be called before the values of each key are added. It lets a group count a key only
// once, even if several elements of its array fall into that group.
func (g *Groups) NextKey() {
	g.currentPair++
	g.firstPairOfKey = g.currentPair
}

// NextPair begins the next pair of a field to group by and a field to add up. A key has several
// pairs if both fields are in the elements of an array.
func (g *Groups) NextPair() { g.currentPair++ }

// Add counts the current key in the group of v, which is not a list. It returns the group, and
// whether the current pair is new to the group.
func (g *Groups) Add(v Value) (group *Group, isNew bool, err error) {
	// Among texts, a string is never read as a number: the version 3.10 is not 3.1.
	if g.class == TextClass && v.Kind != Number {
		group, err = g.groupOfText(v)
	} else {
		group, err = g.groupOfScalar(v)
	}
	if err != nil {
		return nil, false, err
	}

	isNewKey := group.lastPair < g.firstPairOfKey
	if isNewKey {
		group.Keys++
	}
	isNew = group.lastPair != g.currentPair
	group.lastPair = g.currentPair
	return group, isNew, nil
}

// groupOfText finds or creates the group for exactly the text of v, apart from the padding of a
// number or a time.
func (g *Groups) groupOfText(v Value) (*Group, error) {
	var name []byte
	if !v.Empty() {
		name = v.Text()
	}
	if len(unpadded(name)) < len(name) {
		g.scalarBuffer.classify(v)
		name = g.scalarBuffer.text
	}
	if group, ok := g.byName[string(name)]; ok {
		return group, nil
	}
	return g.newGroup(name)
}

// groupOfScalar finds or creates the group for the number or time that v stands for, however it is
// spelled. The exception is a text such as 3.10, which may be another version than 3.1.
func (g *Groups) groupOfScalar(v Value) (group *Group, err error) {
	s := &g.scalarBuffer
	s.classify(v)
	if g.class == TimeClass && s.class == NumberClass {
		if t, ok := unixTime(&s.number); ok {
			s.class, s.time = TimeClass, t
		}
	}
	mayBeVersion := s.class == NumberClass && (v.Kind != Number || g.isWhole)
	switch {
	case g.hasBuckets() && s.class == g.class:
		g.nameBuffer = g.appendBucket(g.nameBuffer[:0], s)
	case mayBeVersion && padsFraction(s.text):
		g.nameBuffer = append(g.nameBuffer[:0], s.text...)
	default:
		g.nameBuffer = s.appendIdentity(g.nameBuffer[:0])
	}

	group = g.byName[string(g.nameBuffer)]
	if group == nil {
		group, err = g.newGroup(g.nameBuffer)
		if err != nil {
			return nil, err
		}
		if g.class != TextClass {
			group.setOrder(s.sortKey())
		}
	}
	if g.hasBuckets() {
		return group, nil
	}

	// The group of a single value is shown as the value is stored, if possible.
	isNumberInString := s.class == NumberClass && v.Kind != Number
	switch {
	case g.class == TimeClass && s.isDate():
		group.nameAfterDate(s)
	case g.class == NumberClass && isNumberInString:
		differs := group.addSpelling(s.text)
		if differs && g.Merged[0] == "" {
			g.Merged = [2]string{group.firstSpelling, string(s.text)}
		}
	}
	return group, nil
}

// newGroup adds a group without keys, which sorts by its name.
func (g *Groups) newGroup(name []byte) (*Group, error) {
	if len(g.byName) == maxGroups {
		return nil, ErrGroups
	}
	group := &Group{Name: string(name), class: TextClass}
	g.byName[group.Name] = group
	g.all = append(g.all, group)
	return group, nil
}

// All returns the groups in descending order of weight, or in their natural order if weight is nil.
// reverse flips that order. Either way, groups that weigh -Inf because they have no numbers follow
// the others, and the keys without the field come last. Add must not be called afterwards.
func (g *Groups) All(weight func(*Group) float64, reverse bool) []*Group {
	g.byName = nil
	if len(g.all) > maxGroups/2 {
		// The heap may grow to twice the live memory of the last collection, so free the map now.
		runtime.GC()
	}

	if weight != nil {
		for _, group := range g.all {
			group.weight = weight(group)
		}
	}

	slices.SortFunc(g.all, func(a, b *Group) int {
		// The keys without the field are in the group without a name.
		if a.Name == "" || b.Name == "" {
			return cmp.Compare(b.Name, a.Name)
		}

		bothHaveNumbers := !math.IsInf(a.weight, -1) && !math.IsInf(b.weight, -1)
		if reverse && bothHaveNumbers {
			a, b = b, a
		}
		if a.weight != b.weight {
			return cmp.Compare(b.weight, a.weight)
		}
		return a.compare(b)
	})
	return g.all
}
