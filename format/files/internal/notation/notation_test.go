package notation

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"kvsh/format/field"
	"kvsh/scripts/search"
)

// convertColumn surveys and converts one column. It returns the cells, or the refusal, and whether
// there is a warning.
func convertColumn(value string, cells []string) (result string, warns bool) {
	cs := NewColumns(value, "", nil)
	if len(value) > 1 {
		cs = NewColumns("", value, nil)
	}
	for _, cell := range cells {
		cs.Named("c", false).Observe([]byte(cell))
	}
	if refusal := cs.Decide(); refusal != nil {
		return strings.TrimSpace("refused " + refusal.Instead.Value), false
	}

	cells = slices.Clone(cells)
	for i, cell := range cells {
		if converted, ok := cs.Named("c", false).Convert(nil, []byte(cell)); ok {
			cells[i] = string(converted)
		}
	}
	return strings.Join(cells, "|"), len(cs.Obstacles()) > 0
}

func TestColumns(t *testing.T) {
	const stays, warns = "stays", "stays with a warning"
	for _, test := range []struct{ value, cells, want string }{
		{".", "13,400|870.50|1,204,350.25|-80|NA||007", "13400|870.50|1204350.25|-80|NA||007"},
		{",", "13.400|870,50|1.204.350,25|-80|-|,5", "13400|870.50|1204350.25|-80|-|0.5"},
		{",", "1 200,5|1\u00a0200|1\u202f200| 3,5 |1,5E+03|1E+05", "1200.5|1200|1200|3.5|1.5E+03|1E+05"},
		{".", "1'200.-|1’200.05|12,04,350", "1200|1200.05|1204350"},
		{".", "$1,200|($80.00)|-$5|$-5|$ .50|$ -|12", "1200|-80.00|-5|-5|0.50|0|12"},
		{",", "1.200,50 €|80,00- €|−3 €|+4,00 €|5,- €", "1200.50|-80.00|-3|4.00|5"},
		{",", "EUR 1.200|12 EUR", "1200|12"},
		{",", "R$ 1.200,00", "1200.00"},
		{",", "1 200 zł", "1200"},
		{",", "12,5 %|7%", "12.5|7"},
		{".", "(80.00)|80.00-", "-80.00|-80.00"},
		{".", "CHF 100|CHF 5", "100|5"},
		{".", "5%|0|7%", "5|0|7"},
		{".", "(80)|5", "-80|5"},
		{".", "1,200|#DIV/0!", "1200|#DIV/0!"},
		{",", "110 001|560 034", "110001|560034"},
		{",", "1.200.100.000|5.000", "1200100000|5000"},

		{",", "192.168.100.200|10.100.200.150", stays},
		{",", "192.168.100.200|10.0.0.1", stays},
		{",", "1.200|1.100|2.0.1", stays},
		{",", "52.520|48.137|50.94", stays},
		{".", "01234|12345-6789|90210", stays},
		{".", "+34 600 123 456|+34 611 222 333", stays},
		{".", "(1)|(2)", stays},
		{".", "CAD100|CAD101", stays},
		{".", "CAD-100|CAD-101", stays},
		{".", "RM 101|RM 102", stays},
		{".", "110 001|560 034", stays},
		{".", "Gift card $25|Gift card $50", stays},
		{".", "1,2,3|4,5|100+", stays},
		{".", "1,200 kg|3,400 kg", stays},
		{".", "$5|€6", warns},
		{".", "5%|5", warns},
		{".", "1,200|3,400|5,600*", warns},
		{",", "13.400|2.500|5.600*", "refused"},
		{".", "13.400|870,50", "refused ,"},
		{",", "13,400|1,204.25", "refused ."},

		{"mdy", "3/15/2026|1/2/2027|12-01-2025||n/a|2026-04-01", "2026-03-15|2027-01-02|2025-12-01||n/a|2026-04-01"},
		{"dmy", "15.03.2026|2. 1. 2027.|29/2/2028", "2026-03-15|2027-01-02|2028-02-29"},
		{"dmy", "15.03.46|1/2/69", "2046-03-15|1969-02-01"},
		{"mdy", "3/15/2026 1:10 PM|3/15/2026, 13:10:05|3/15/2026 9 AM", "2026-03-15 13:10|2026-03-15 13:10:05|2026-03-15 09:00"},
		{"mdy", "3/15/2026 12:05:01 a.m.|3/15/2026 12:05\u202fPM UTC|Sunday, March 15, 2026", "2026-03-15 00:05:01|2026-03-15 12:05 UTC|2026-03-15"},
		{"dmy", "15.03.2026 9:30 Amsterdam|15.03.2026 12:30 am Schalter", "2026-03-15 09:30 Amsterdam|2026-03-15 12:30 am Schalter"},
		{"dmy", "15.03.2026|00.00.0000", "2026-03-15|00.00.0000"},
		{"mdy", "15-Mar-26|Sept. 5, 2026|5 MAY 2026|2026/3/5|2026.03.05", "2026-03-15|2026-09-05|2026-05-05|2026-03-05|2026-03-05"},
		{"dmy", "1/2/2027|2026-04-01T08:00:00Z", "2027-02-01|2026-04-01T08:00:00Z"},

		{"dmy", "1/2|3/4", stays},
		{"dmy", "1.2.10|1.10.12", stays},
		{"dmy", "2024.1.15|2024.2.1", stays},
		{"dmy", "10.1.2020.5|1 2 2020|1/2-2020|1/2/2020x|1/2/20201|1/2/2020 3/4/2020", stays},
		{"dmy", "1.2.2027|29.2.2027", warns},
		{"mdy", "1/2/2026|15/3/2026", "refused dmy"},
		{"dmy", "1/2/2026|3/15/2026", "refused mdy"},
	} {
		want, wantsWarning := test.want, test.want == warns
		if want == stays || want == warns {
			want = test.cells
		}
		if got, hasWarning := convertColumn(test.value, strings.Split(test.cells, "|")); got != want || hasWarning != wantsWarning {
			t.Errorf("%q with %q = %q, warning: %v; want %q", test.cells, test.value, got, hasWarning, test.want)
		}
	}
}

func TestYearsFarAhead(t *testing.T) {
	last := time.Now().Year() + maxYearsAhead
	for cells, want := range map[string]string{
		fmt.Sprintf("3/15/%02d|3/15/95", last%100):     fmt.Sprintf("%d-03-15|1995-03-15", last),
		fmt.Sprintf("3/15/95|3/15/%02d", (last+1)%100): "refused",
		"15-Mar-68":          "refused",
		"3/15/2068":          "2068-03-15",
		"03.15.68|1.2.3|2.0": "03.15.68|1.2.3|2.0",
	} {
		if got, _ := convertColumn("mdy", strings.Split(cells, "|")); got != want {
			t.Errorf("%q = %q, want %q", cells, got, want)
		}
	}
}

// One version keeps the whole column as it is, wherever that cell is.
func TestLateMisfit(t *testing.T) {
	for _, at := range []int{0, 101, 5000} {
		cells := slices.Insert(slices.Repeat([]string{"1.200"}, 5000), at, "1.2.3")
		if got, _ := convertColumn(",", cells); got != strings.Join(cells, "|") {
			t.Errorf("with a version in row %d, the column begins with %.20q", at, got)
		}
	}
}

// A footnote among many cells stays as it is. A cell that contradicts the others keeps them all.
func TestOneOddCell(t *testing.T) {
	for _, test := range []struct{ value, cell, odd, want string }{
		{",", "13.400", "see note 3", "13400"},
		{",", "1.200,50", "12.5", "1200.50"},
		{"dmy", "15.03.2026", "Stand: 26.04.2020", "2026-03-15"},
		{"dmy", "15.03.2026", "30.02.2026", "2026-03-15"},
		{"dmy", "15.03.26", "31.06.26", "2026-03-15"},
		{"dmy", "15.03.26", "Stand 21.07.26", "2026-03-15"},
		{",", "13.400", "Stand 04.07.2026", "13400"},
		{",", "13.400", "13.40", "13.400"},
		{",", "-1.100", "-0.125", "-1.100"},
		{"dmy", "15.03.2026", "03.15.2026", "15.03.2026"},
		{".", "$1,200", "€5", "$1,200"},
		{".", "1,200.50", "1.200,50", "1,200.50"},
	} {
		got, warns := convertColumn(test.value, append(slices.Repeat([]string{test.cell}, fitsPerMisfit), test.odd))
		if want := strings.Repeat(test.want+"|", fitsPerMisfit) + test.odd; got != want || !warns {
			t.Errorf("with %q = %q, warning: %v; want %q and a warning", test.value, got, warns, want)
		}
	}
}

// A column in the opposite notation is no mistake if another column proves the given one.
func TestBothNotations(t *testing.T) {
	cs := NewColumns("", "dmy", nil)
	cs.Named("paid", false).Observe([]byte("15.03.2026"))
	cs.Named("shipped", false).Observe([]byte("3/16/2026"))
	refusal := cs.Decide()
	if got := cs.Converted(DatesFlag); refusal != nil || !slices.Equal(got, []string{"paid"}) || len(cs.Obstacles()) != 1 {
		t.Errorf("Decide() = %v, converts %q, warns %q; want paid, and a warning", refusal, got, cs.Obstacles())
	}
}

func TestLawSpellingsComeBack(t *testing.T) {
	search.Run(t, func(t *testing.T, r *rand.Rand) {
		styles := [][2]string{{",", "."}, {".", ","}, {" ", ","}, {"'", "."}, {"\u202f", ","}}
		style := styles[r.IntN(len(styles))]
		layouts := [][2]string{{"1/2/2006", "mdy"}, {"02.01.2006", "dmy"}, {"2-1-2006", "dmy"}, {"Jan 2, 2006", "dmy"}, {"01/02/06", "mdy"}}
		layout := layouts[r.IntN(len(layouts))]

		var amounts, numbers, dates, days []string
		for range 300 {
			digits := fmt.Sprint(r.Int64N(1 << (1 + r.IntN(60))))
			grouped := digits
			for i := len(digits) - 3; i > 0; i -= 3 {
				grouped = grouped[:i] + style[0] + grouped[i:]
			}
			sign, cents := []string{"", "-"}[r.IntN(2)], fmt.Sprintf("%02d", r.IntN(100))
			amounts, numbers = append(amounts, sign+grouped+style[1]+cents), append(numbers, sign+digits+"."+cents)

			span := 36_500
			if !strings.Contains(layout[0], "2006") {
				span = 28_000 // This ends in 2045, so no year is too far ahead.
			}
			day := time.Date(1969, 1, 1+r.IntN(span), 0, 0, 0, 0, time.UTC)
			dates, days = append(dates, day.Format(layout[0])), append(days, day.Format(time.DateOnly))
		}
		if got, _ := convertColumn(style[1], amounts); got != strings.Join(numbers, "|") {
			t.Errorf("%q = %q, want %q", amounts, got, numbers)
		}
		if got, _ := convertColumn(layout[1], dates); got != strings.Join(days, "|") {
			t.Errorf("%q = %q, want %q", dates, got, days)
		}
	})
}

func convertValues(values ...string) []string {
	w := Walker{Columns: NewColumns(",", "dmy", nil)}
	for _, value := range values {
		w.Value([]byte(value), false)
	}
	w.Columns.Decide()
	var converted []string
	for _, value := range values {
		converted = append(converted, string(w.Value([]byte(value), false)))
	}
	return converted
}

func TestJSONValues(t *testing.T) {
	got := convertValues(
		`{"n":1.200, "v":"1.200", "at":"1\/2\/2027", "items":[{"price":"1.200,50 \u20ac"},{"price":"3"}]}`,
		`{"v":"1.2.3","items":[],"at":null}`,
		"2,5",
	)
	want := []string{
		`{"n":1.200, "v":"1.200", "at":"2027-02-01", "items":[{"price":"1200.50"},{"price":"3"}]}`,
		`{"v":"1.2.3","items":[],"at":null}`,
		"2.5",
	}
	if !slices.Equal(got, want) {
		t.Errorf("converted values = %q, want %q", got, want)
	}
}

func FuzzCell(f *testing.F) {
	for _, seed := range []string{"($1,200.50)", "1.200,- €", "1,5E+03", "0E0,0", "15. 3. 26, 9:30", "Mar 5, 2026", `{"a":["1,5"]}`} {
		f.Add([]byte(seed))
	}
	f.Fuzz(func(t *testing.T, cell []byte) {
		before, after := field.Parse(cell).Kind, field.Parse([]byte(convertValues(string(cell))[0])).Kind
		if (before == field.Object || before == field.List) && after != before {
			t.Errorf("%q is no longer valid JSON", cell)
		}

		if len(PlainNumbers(cell)) > 0 && !hasDigit(cell) {
			t.Errorf("PlainNumbers(%q) finds a number without a digit", cell)
		}

		cell = bytes.TrimSpace(cell)
		if !hasDigit(cell) {
			return
		}
		for _, mark := range []byte(".,") {
			number, r := appendAmount(nil, cell, mark)
			if r.fits && !field.IsNumber(append([]byte("1"), bytes.TrimPrefix(number, []byte("-"))...)) {
				t.Errorf("appendAmount(%q, %q) = %q, want a number", cell, mark, number)
			}
		}
		if date, r := appendDate(nil, cell, true); r.fits {
			if _, err := time.Parse(time.DateOnly, string(date[:len(time.DateOnly)])); err != nil {
				t.Errorf("appendDate(%q) = %q: %v", cell, date, err)
			}
		}
	})
}
