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

// A Table writes a row for each field: for people a picture of its values or its numbers, and for programs the numbers.
type Table struct {
	s                  *session.Session
	rows               *format.Rows
	drawsDistributions bool
	keyCount           int64 // how many keys match the current pattern
}

// NewTable returns a table of all fields, or, if named, of those that the user chose.
func NewTable(s *session.Session, named bool) *Table {
	t := &Table{s: s, drawsDistributions: !named && s.ForPeople()}
	names := []string{"pattern", "field", "type", "keys", "different", "exact", "min", "median", "avg", "max", "sum"}
	switch {
	case t.drawsDistributions:
		names = []string{"field", "type", "filled", "different", "values"}
	case named:
		names = names[1:]
	}
	if s.ForPeople() { // people see a ~ before an estimate instead
		names = slices.DeleteFunc(names, func(name string) bool { return name == "exact" })
	}
	var columns []format.Column
	for _, name := range names {
		columns = append(columns, format.Column{Name: name, Kind: format.Field})
	}
	t.rows = s.Rows(columns...)
	return t
}

// Begin writes a heading for the keys of a pattern.
func (t *Table) Begin(pattern string, keys int64) {
	t.keyCount = keys
	if t.drawsDistributions {
		_ = t.rows.Row(textCell(pattern), nil, nil, nil, textCell(format.HumanPlural(keys, "key"))) // Close returns the error
	}
}

// AddAll writes the fields of the keys of a pattern. People see one line in place of a long tail of rare fields.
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
		_ = t.rows.Row(textCell("  … "+more), nil, nil, nil, textCell("--json shows all"))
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

// Add writes the row of one field.
func (t *Table) Add(pattern, name string, f *field.Summary) {
	distinct, exact := f.DistinctCount()
	if t.drawsDistributions {
		share := fmt.Sprintf("%d%%", f.Filled*100/max(t.keyCount, 1))
		if share == "0%" {
			share = "<1%"
		}
		_ = t.rows.Row(textCell("  "+name), textCell(f.Type()), textCell(share), textCell(formatDistinctCount(distinct, exact)), textCell(describeDistribution(f)))
		return
	}

	var numbers [5]string // min, median, avg, max, sum
	switch n := &f.Numbers; {
	case n.N > 0 && n.N >= f.Times.N:
		numbers = [...]string{n.Smallest(), n.Median(), n.Average(), n.Largest(), n.Sum.String()}
	case f.Times.N > 0:
		text := timeText
		if t.s.ForPeople() && f.HasOnlyDates() {
			text = dateText
		} else if t.s.ForPeople() {
			text = localTimeText
		} else if f.HasOnlyDates() {
			text = dateTimestamp
		}
		numbers = [...]string{text(f.Times.Min), text(f.Times.Quantile(0.5)), "", text(f.Times.Max), ""}
	}

	cells := []any{textCell(name), textCell(f.Type()), t.numberCell(fmt.Sprint(f.Filled)), textCell(formatDistinctCount(distinct, exact))}
	if !t.s.ForPeople() {
		cells = append(cells[:3], t.numberCell(fmt.Sprint(distinct)), field.Value{Kind: field.Bool, Raw: strconv.AppendBool(nil, exact)})
	}
	for _, text := range numbers {
		cells = append(cells, t.numberCell(text))
	}
	if pattern != "" {
		cells = slices.Insert(cells, 0, any(textCell(pattern)))
	}
	_ = t.rows.Row(cells...)
}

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
	unit := int64(1)
	for n/unit >= 100 {
		unit *= 10
	}
	return "~" + format.HumanCount((n+unit/2)/unit*unit)
}

// describeDistribution returns the distribution of the values of a field: bars, or the most frequent values.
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

// Bars draws numbers as bars. The largest is the last of the levels, and only 0 is the first.
func Bars[N int | int64](levels string, numbers []N) (bars string) {
	glyphs, largest := []rune(levels), max(slices.Max(numbers), 1)
	for _, n := range numbers {
		level := (n*N(len(glyphs)-1) + largest - 1) / largest // rounded up
		bars += string(glyphs[level])
	}
	return bars
}
