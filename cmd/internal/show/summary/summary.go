package summary

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"kvsh/cmd/internal/session"
	"kvsh/format"
	"kvsh/format/field"
)

// A Table prints the result of stats without --by: a row for each field of the values. In an
// overview of all fields, people see how the values of each field are distributed. Programs, and
// people who have named the fields, get statistics such as the median instead. Session.ForPeople
// decides whether the output is for people, as it is by default on a terminal.
//
// An overview has a section for each pattern of keys, such as user:*. Call Begin and AddAll for
// each section, or Add for each named field, and then Close. Write errors are reported by Close.
type Table struct {
	s                  *session.Session
	rows               *format.Rows
	columns            []string
	drawsDistributions bool
	keyCount           int64 // how many keys match the current pattern
}

// A row holds cells by the name of their column. A table ignores the cells for which it has no
// column, and leaves the columns without a cell empty.
type row map[string]any

// NewTable returns an empty table. named is true if the user has named the fields, and false for an
// overview of all fields.
func NewTable(s *session.Session, named bool) *Table {
	t := &Table{s: s, drawsDistributions: !named && s.ForPeople()}
	switch {
	case t.drawsDistributions:
		t.columns = []string{"field", "type", "filled", "different", "values"}
	case s.ForPeople():
		// People see a ~ before an estimate, instead of the column "exact".
		t.columns = []string{"field", "type", "keys", "different", "min", "median", "avg", "max", "sum"}
	case named:
		t.columns = []string{"field", "type", "keys", "different", "exact", "min", "median", "avg", "max", "sum"}
	default:
		t.columns = []string{"pattern", "field", "type", "keys", "different", "exact", "min", "median", "avg", "max", "sum"}
	}
	t.rows = s.Rows(fieldColumns(t.columns...)...)
	return t
}

func fieldColumns(names ...string) (columns []format.Column) {
	for _, name := range names {
		columns = append(columns, format.Column{Name: name, Kind: format.Field})
	}
	return columns
}

// write writes a row. If that fails, Close returns the error.
func (t *Table) write(r row) {
	cells := make([]any, len(t.columns))
	for i, name := range t.columns {
		cells[i] = r[name]
	}
	_ = t.rows.Row(cells...)
}

// Begin starts the section for a pattern that matches the given number of keys. Only an overview
// for people gets a heading.
func (t *Table) Begin(pattern string, keys int64) {
	t.keyCount = keys
	if t.drawsDistributions {
		t.write(row{"field": textCell(pattern), "values": textCell(format.HumanPlural(keys, "key"))})
	}
}

// AddAll writes a row for each field of a section, except fields that are always empty. fields[i]
// summarizes the field names[i]. People see one line in place of a long list of rare fields.
func (t *Table) AddAll(pattern string, names []string, fields []*field.Summary) {
	var collapsed map[*field.Summary]bool
	if t.drawsDistributions {
		collapsed = rareFields(fields, t.keyCount)
	}
	for i, f := range fields {
		if f.Filled > 0 && !collapsed[f] {
			t.Add(pattern, names[i], f)
		}
	}
	if len(collapsed) > 0 {
		more := format.HumanPlural(int64(len(collapsed)), "rare field")
		t.write(row{"field": textCell("  … " + more), "values": textCell("--json shows all")})
	}
}

// maxFieldLines is how many fields are shown before rare ones are collapsed into one line.
const maxFieldLines = 18

// rareFields returns the fields that are not among the maxFieldLines commonest, and that only one key or fewer than 5%
// of the keys have.
func rareFields(fields []*field.Summary, keys int64) map[*field.Summary]bool {
	byFrequency := slices.Clone(fields)
	slices.SortStableFunc(byFrequency, func(a, b *field.Summary) int { return cmp.Compare(b.Filled, a.Filled) })
	rare := make(map[*field.Summary]bool)
	for _, f := range byFrequency[min(maxFieldLines, len(fields)):] {
		isUnderFivePercent := f.Filled > 0 && f.Filled*20 < keys
		if f.Filled == 1 || isUnderFivePercent {
			rare[f] = true
		}
	}
	return rare
}

// Add writes the row of one field. Only an overview for programs shows the pattern.
func (t *Table) Add(pattern, name string, f *field.Summary) {
	if t.drawsDistributions {
		t.write(t.distributionRow(name, f))
	} else {
		t.write(t.statisticsRow(pattern, name, f))
	}
}

func (t *Table) distributionRow(name string, f *field.Summary) row {
	filled := fmt.Sprintf("%d%%", f.Filled*100/max(t.keyCount, 1))
	if filled == "0%" {
		filled = "<1%"
	}
	distinct, isExact := f.DistinctCount()
	return row{
		"field":     textCell("  " + name),
		"type":      textCell(f.Type()),
		"filled":    textCell(filled),
		"different": textCell(formatDistinctCount(distinct, isExact)),
		"values":    textCell(describeDistribution(f)),
	}
}

func (t *Table) statisticsRow(pattern, name string, f *field.Summary) row {
	distinct, isExact := f.DistinctCount()
	r := row{
		"pattern":   textCell(pattern),
		"field":     textCell(name),
		"type":      textCell(f.Type()),
		"keys":      t.numberCell(fmt.Sprint(f.Filled)),
		"different": t.numberCell(fmt.Sprint(distinct)),
		"exact":     field.Value{Kind: field.Bool, Raw: strconv.AppendBool(nil, isExact)},
	}
	if t.s.ForPeople() {
		r["different"] = textCell(formatDistinctCount(distinct, isExact))
	}

	switch numbers, times := &f.Numbers, &f.Times; {
	case numbers.N > 0 && numbers.N >= times.N:
		// As in the command sum, there is no result that leaves out a figure such as $90.
		if skipped := f.Mix.Except(field.NumberClass); skipped.MayHoldNumbers() {
			break
		}
		r["min"] = t.numberCell(numbers.Smallest())
		r["median"] = t.numberCell(numbers.Median())
		r["avg"] = t.numberCell(numbers.Average())
		r["max"] = t.numberCell(numbers.Largest())
		r["sum"] = t.numberCell(numbers.Sum.String())
	case times.N > 0:
		r["min"] = t.timeCell(f, times.Min)
		r["median"] = t.timeCell(f, times.Quantile(0.5))
		r["max"] = t.timeCell(f, times.Max)
	}
	return r
}

// timeCell returns the cell for a time of the field f, given in Unix milliseconds. People see local
// time, or only the date if no value of f has a time of day. Programs always get a full timestamp.
func (t *Table) timeCell(f *field.Summary, ms float64) any {
	switch forPeople := t.s.ForPeople(); {
	case forPeople && f.HasOnlyDates():
		return textCell(dateText(ms))
	case forPeople:
		return textCell(localTimeText(ms))
	case f.HasOnlyDates():
		return textCell(dateTimestamp(ms))
	}
	return textCell(timeText(ms))
}

// Close ends the table, and returns any error from writing it.
func (t *Table) Close() error { return t.rows.Close() }

func (t *Table) numberCell(text string) any { return numberCell(t.s, text) }

// numberCell returns the cell of a number, or nil for "".
func numberCell(s *session.Session, text string) any {
	switch {
	case text == "":
		return nil
	case !field.IsNumber([]byte(text)):
		return textCell(text)
	case s.ForPeople():
		return textCell(format.HumanNumber(text))
	}
	return field.Value{Kind: field.Number, Raw: []byte(text)}
}

func textCell(text string) field.Value { return field.Value{Kind: field.Text, Raw: []byte(text)} }

func timeText(ms float64) string { return string(format.AppendTime(nil, time.UnixMilli(int64(ms)))) }

// dateTimestamp is timeText for a date. It uses the local offset if UTC would name another day.
func dateTimestamp(ms float64) string {
	return field.InZoneOfDate(time.UnixMilli(int64(ms))).Format("2006-01-02T15:04:05.000Z07:00")
}

func localTimeText(ms float64) string { return time.UnixMilli(int64(ms)).Format(time.DateTime) }

func dateText(ms float64) string { return time.UnixMilli(int64(ms)).Format(time.DateOnly) }

// formatDistinctCount returns the number of different values for people. A ~ marks an estimate.
func formatDistinctCount(n int64, exact bool) string {
	if exact {
		return format.HumanCount(n)
	}

	// Round an estimate to two significant digits.
	unit := int64(1)
	for n/unit >= 100 {
		unit *= 10
	}
	return "~" + format.HumanCount((n+unit/2)/unit*unit)
}

// describeDistribution sums up the values of a field in one cell. If they are all numbers or all
// times, and more than six are distinct, that is a small histogram between the minimum and the
// maximum. Other fields, including codes such as the postcode 01234, get their five most frequent
// values.
func describeDistribution(f *field.Summary) string {
	distinct, _ := f.DistinctCount()
	for _, n := range []*field.Numbers{&f.Numbers, &f.Times} {
		suitsHistogram := n.N >= f.Values() && !f.HasCodes() && distinct > 6
		if !suitsHistogram {
			continue
		}
		low, high := format.HumanNumber(n.Smallest()), format.HumanNumber(n.Largest())
		if n == &f.Times {
			low, high = dateText(n.Min), dateText(n.Max)
		}
		return low + " " + Bars(" ▁▂▃▄▅▆▇█", n.Spread(n.BulkEnd(), 10)) + " " + high
	}

	var parts []string
	for _, top := range f.Top(5) {
		part := format.Cut(format.Safe(top.Text), 30)
		percent := (top.N*100 + f.Values()/2) / f.Values()
		if percent > 0 {
			part += fmt.Sprintf(" %d%%", percent)
		}
		parts = append(parts, part)
	}
	if distinct > int64(len(parts)) {
		parts = append(parts, "…")
	}
	return strings.Join(parts, ", ")
}

// Bars draws a sparkline with one character of levels for each number. levels goes from the lowest
// bar to the highest. The largest number gets the highest bar, and only 0 gets the lowest. numbers
// must not be empty or negative.
func Bars[N int | int64](levels string, numbers []N) (bars string) {
	glyphs, largest := []rune(levels), max(slices.Max(numbers), 1)
	for _, n := range numbers {
		level := (n*N(len(glyphs)-1) + largest - 1) / largest // rounded up
		bars += string(glyphs[level])
	}
	return bars
}
