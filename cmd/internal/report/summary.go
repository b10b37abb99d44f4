package report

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

// A Summary writes a row for each field: for people a picture of its values or its numbers, and for programs the numbers.
type Summary struct {
	s        *session.Session
	rows     *format.Rows
	pictures bool
	keys     int64 // of the kind that is being written
}

// NewSummary returns a table of all fields, or, if named, of those that the user chose.
func NewSummary(s *session.Session, named bool) *Summary {
	t := &Summary{s: s, pictures: !named && s.ForPeople()}
	names := []string{"pattern", "field", "type", "keys", "different", "exact", "min", "median", "avg", "max", "sum"}
	switch {
	case t.pictures:
		names = []string{"field", "type", "filled", "different", "values"}
	case named:
		names = names[1:]
	}
	if s.ForPeople() { // a ~ says it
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
func (t *Summary) Begin(pattern string, keys int64) {
	if t.keys = keys; t.pictures {
		_ = t.rows.Row(word(pattern), nil, nil, nil, word(format.HumanPlural(keys, "key"))) // close returns the error
	}
}

// AddAll writes the fields of the keys of a pattern. People see one line in place of a long tail of rare fields.
func (t *Summary) AddAll(pattern string, names []string, fields []*field.Summary) {
	var folded map[*field.Summary]bool
	if t.pictures {
		folded = rareFields(fields, t.keys)
	}
	for i, f := range fields {
		if f.Filled > 0 && !folded[f] {
			t.Add(pattern, names[i], f)
		}
	}
	if len(folded) > 0 {
		more := format.HumanPlural(int64(len(folded)), "rare field")
		_ = t.rows.Row(word("  … "+more), nil, nil, nil, word("--json shows all"))
	}
}

// maxFieldLines is how many fields are shown before rare ones are folded.
const maxFieldLines = 18

// rareFields returns the fields that are not among the maxFieldLines commonest, and that only one key or fewer than 5%
// of the keys have.
func rareFields(fields []*field.Summary, keys int64) map[*field.Summary]bool {
	byFrequency := slices.Clone(fields)
	slices.SortStableFunc(byFrequency, func(a, b *field.Summary) int { return cmp.Compare(b.Filled, a.Filled) })
	rare := make(map[*field.Summary]bool)
	for _, f := range byFrequency[min(maxFieldLines, len(fields)):] {
		if f.Filled == 1 || f.Filled > 0 && f.Filled*20 < keys {
			rare[f] = true
		}
	}
	return rare
}

// Add writes the row of one field.
func (t *Summary) Add(pattern, name string, f *field.Summary) {
	different, exact := f.Different()
	if t.pictures {
		share := fmt.Sprintf("%d%%", f.Filled*100/max(t.keys, 1))
		if share == "0%" {
			share = "<1%"
		}
		_ = t.rows.Row(word("  "+name), word(f.Type()), word(share), word(about(different, exact)), word(picture(f)))
		return
	}
	var numbers [5]string // min, median, avg, max, sum
	switch n := &f.Numbers; {
	case n.N > 0 && n.N >= f.Times.N:
		numbers = [...]string{n.Smallest(), n.Median(), n.Average(), n.Largest(), n.Sum.String()}
	case f.Times.N > 0:
		numbers = [...]string{timeText(f.Times.Min), timeText(f.Times.Quantile(0.5)), "", timeText(f.Times.Max), ""}
	}
	cells := []any{word(name), word(f.Type()), t.number(fmt.Sprint(f.Filled)), word(about(different, exact))}
	if !t.s.ForPeople() {
		cells = append(cells[:3], t.number(fmt.Sprint(different)), field.Value{Kind: field.Bool, Raw: strconv.AppendBool(nil, exact)})
	}
	for _, text := range numbers {
		cells = append(cells, t.number(text))
	}
	if pattern != "" {
		cells = slices.Insert(cells, 0, any(word(pattern)))
	}
	_ = t.rows.Row(cells...)
}

func (t *Summary) Close() error { return t.rows.Close() }

func (t *Summary) number(text string) any { return numberCell(t.s, text) }

// numberCell returns the cell of a number, or nil for "".
func numberCell(s *session.Session, text string) any {
	switch {
	case text == "":
		return nil
	case !field.IsNumber([]byte(text)):
		return word(text)
	case s.ForPeople():
		return word(format.HumanNumber(text))
	}
	return field.Value{Kind: field.Number, Raw: []byte(text)}
}

func word(text string) field.Value { return field.Value{Kind: field.Text, Raw: []byte(text)} }

func timeText(ms float64) string { return string(format.AppendTime(nil, time.UnixMilli(int64(ms)))) }

// about returns the number of different values for people. A ~ marks an estimate.
func about(n int64, exact bool) string {
	if exact {
		return format.HumanCount(n)
	}
	unit := int64(1)
	for n/unit >= 100 {
		unit *= 10
	}
	return "~" + format.HumanCount((n+unit/2)/unit*unit)
}

// picture returns the distribution of the values of a field: bars, or the most frequent values.
func picture(f *field.Summary) string {
	different, _ := f.Different()
	for _, n := range []*field.Numbers{&f.Numbers, &f.Times} {
		if n.N < f.Values() || f.HasCodes() || different <= 6 {
			continue
		}
		low, high := format.HumanNumber(n.Smallest()), format.HumanNumber(n.Largest())
		if n == &f.Times {
			low, high = time.UnixMilli(int64(n.Min)).Format(time.DateOnly), time.UnixMilli(int64(n.Max)).Format(time.DateOnly)
		}
		return low + " " + Bars(" ▁▂▃▄▅▆▇█", n.Spread(n.BulkEnd(), 10)) + " " + high
	}
	var parts []string
	for _, top := range f.Top(5) {
		part := format.Cut(format.Safe(top.Text), 30)
		if percent := (top.N*100 + f.Values()/2) / f.Values(); percent > 0 {
			part += fmt.Sprintf(" %d%%", percent)
		}
		parts = append(parts, part)
	}
	if different > int64(len(parts)) {
		parts = append(parts, "…")
	}
	return strings.Join(parts, ", ")
}

// Bars draws numbers as bars. The largest is the last of the levels, and only 0 is the first.
func Bars[N int | int64](levels string, numbers []N) (bars string) {
	all, most := []rune(levels), max(slices.Max(numbers), 1)
	for _, n := range numbers {
		bars += string(all[(n*N(len(all)-1)+most-1)/most])
	}
	return bars
}
