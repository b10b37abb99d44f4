package field

import (
	"bytes"
	"cmp"
	"strings"
	"time"
)

// A Group stands for the keys whose values in a field are equal, or fall into the same range or
// period. It is one row of "stats --by". Groups (groups.go) creates and sorts them. There can be a
// million groups, so the struct is kept small.
type Group struct {
	Name string // the value, range or period; "" for the keys whose field is empty
	Keys int64  // the number of keys in the group

	// These hold the numbers given to AddNumber. A Numbers takes more memory than the texts of a
	// few numbers, so a group collects texts until they would exceed maxNumberTexts.
	numberTexts string // each followed by a space; used while numbers is nil
	numbers     *Numbers

	// These fields belong to Groups.
	lastPair int64   // Groups.currentPair at the latest Groups.Add to this group
	weight   float64 // the figure by which Groups.All sorts

	// setOrder sets these. They are the SortKey of the first value, without its text.
	approximate float64
	nanos       int32
	class       Class

	// addSpelling and nameAfterDate set these. firstSpelling is the stored text of the first value
	// that is a date or a number in a string.
	hasOtherSpellings bool
	firstSpelling     string
}

// maxNumberTexts is the longest that Group.numberTexts gets, in bytes.
const maxNumberTexts = 64

// AddNumber adds v, which is not a list, to the statistics of the group. It reports whether v is a
// number that can be added.
func (g *Group) AddNumber(v Value) bool {
	var d decimal
	if !d.parse(unpadded(v.Text())) || !d.canBeAdded() {
		return false
	}

	if g.numbers == nil && len(g.numberTexts)+len(d.text) < maxNumberTexts {
		g.numberTexts += string(d.text) + " "
		return true
	}
	if g.numbers == nil {
		g.numbers, g.numberTexts = g.Numbers(), ""
	}
	g.numbers.addNumber(&d)
	return true
}

// Numbers returns the statistics of the numbers that were added. The caller must not add to them.
func (g *Group) Numbers() *Numbers {
	if g.numbers != nil {
		return g.numbers
	}
	numbers := new(Numbers)
	for text := range bytes.FieldsSeq([]byte(g.numberTexts)) {
		numbers.Add(Value{Text, text})
	}
	return numbers
}

// Spelling returns the name of the group as people should see it. If all strings in the group spell
// its number in the same way, that is their spelling, such as 3.10 for the name 3.1. A day or a
// month is also shown as it is stored. In other cases the result is Name.
func (g *Group) Spelling() string {
	if g.hasOtherSpellings {
		return g.Name
	}
	return cmp.Or(g.firstSpelling, g.Name)
}

func (g *Group) hasSpelling() bool { return g.firstSpelling != "" }

// addSpelling records how a string spells the number of the group. It reports whether that differs
// from the first spelling.
func (g *Group) addSpelling(text []byte) (differs bool) {
	switch {
	case g.firstSpelling == string(text):
		return false
	case g.hasSpelling():
		g.hasOtherSpellings = true
		return true
	case g.Name == string(text):
		// Share the memory of the name.
		g.firstSpelling = g.Name
	default:
		g.firstSpelling = string(text)
	}
	return false
}

// nameAfterDate is called for each value of the group that is a day or a month, such as 2026-03-05.
// The first one becomes the spelling that people see. The name remains a timestamp, because scripts
// parse it, but moves to a time zone in which it shows the same day.
func (g *Group) nameAfterDate(date *scalar) {
	if g.hasSpelling() {
		return
	}
	g.firstSpelling = string(date.text)
	g.Name = InZoneOfDate(date.time).Format(time.RFC3339)
}

// InZoneOfDate returns start, the beginning of a local date, in the time zone in which it should be
// printed. That is UTC, as for any time, unless UTC would show the day before, as it does east of
// Greenwich.
func InZoneOfDate(start time.Time) time.Time {
	if start.Day() != start.UTC().Day() {
		return start
	}
	return start.UTC()
}

// setOrder makes the group sort like a value with the given key.
func (g *Group) setOrder(key SortKey) {
	g.class, g.nanos, g.approximate = key.Class, key.nanos, key.approximate
}

// compare orders groups as their values would sort. If the rounded sort keys tie, the names decide.
func (g *Group) compare(other *Group) int {
	a := SortKey{Class: g.class, nanos: g.nanos, approximate: g.approximate}
	b := SortKey{Class: other.class, nanos: other.nanos, approximate: other.approximate}
	order := a.Compare(&b, Ascending)
	if order == 0 && g.class == NumberClass {
		// Two different ranges never tie, so both names are single numbers.
		order = compareNumbers([]byte(g.Name), []byte(other.Name))
	}
	if order == 0 && g.class == TextClass {
		order = bytes.Compare(sortText([]byte(g.Name)), sortText([]byte(other.Name)))
	}
	if order == 0 {
		order = strings.Compare(g.Name, other.Name)
	}
	return order
}
