package acceptance

import (
	"bytes"
	"cmp"
	"fmt"
	"math/big"
	"math/rand/v2"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"kvsh/cmd/internal/dbpath"
	"kvsh/cmd/internal/message/exit"
	"kvsh/cmd/internal/process/terminal"
	"kvsh/cmd/internal/session"
	"kvsh/scripts/search"
)

// querySession returns a function that runs commands on a database in memory.
func querySession(t *testing.T) func(words ...string) (out, errs string, code int) {
	var stdout, stderr bytes.Buffer
	s := session.NewSession(terminal.Streams{In: strings.NewReader(""), Out: &stdout, Err: &stderr, LookupEnv: noVariables})
	s.Settings.DB, s.Origin = dbpath.Memory, session.FromScript
	t.Cleanup(func() {
		if err := s.Close(); err != nil {
			t.Error(err)
		}
	})
	return func(words ...string) (string, string, int) {
		t.Helper()
		stdout.Reset()
		stderr.Reset()
		err := runLine(t.Context(), s, words)
		if flushErr := s.Data.Flush(); flushErr != nil {
			t.Fatal(flushErr)
		}
		if exit.Status(err) == exit.Refused {
			stderr.WriteString(exit.Message(err))
		}
		return stdout.String(), stderr.String(), exit.Status(err)
	}
}

func oneOf[T any](r *rand.Rand, choices ...T) T { return choices[r.IntN(len(choices))] }

// A datum is a value whose meaning the test knows from the way it made it, without the parsers of kvsh.
type datum struct {
	text   string
	json   string
	number *big.Rat  // the value by which it compares; nil: not a number
	exact  *big.Rat  // the value that is added
	time   time.Time // zero: not a time
}

func (d datum) isEmpty() bool { return d.text == "" }

// rank orders the classes of values.
func (d datum) rank() int {
	return slices.Index([]bool{d.number != nil, !d.time.IsZero(), !d.isEmpty(), true}, true)
}

// drawNumber returns one of a few numbers in one of several spellings, so that equal and nearly equal numbers are common.
func drawNumber(r *rand.Rand) datum {
	digits := oneOf(r, "0", "3", "25", "300", "9007199254740992", "9007199254740993", "30000000000000004", "18446744073709551617")
	text := oneOf(r, "", "", "-") + digits + oneOf(r, "", "", ".0", ".10", ".1", "e-1", "E+2", "e-17")
	exact, _ := new(big.Rat).SetString(text)
	return datum{text: text, json: oneOf(r, text, strconv.Quote(text)), number: comparedValue(exact), exact: exact}
}

// comparedValue returns an integer as it is, and the nearest float64 for a fraction.
func comparedValue(exact *big.Rat) *big.Rat {
	if exact == nil || exact.IsInt() {
		return exact
	}
	x, _ := exact.Float64()
	return new(big.Rat).SetFloat64(x)
}

// drawTime returns an instant near the turn of a year, in one of several zones and layouts.
func drawTime(r *rand.Rand) datum {
	at := time.Date(2026, 1, 1, 0, 0, 0, 0, time.Local).Add(oneOf(r, -900*time.Hour, -time.Second, 0, time.Hour, 24*time.Hour, 800*time.Hour))
	layout := oneOf(r, time.RFC3339Nano, "2006-01-02 15:04:05.999999-07", "2006-01-02 15:04:05 -0700", "Mon Jan 2 15:04:05 2006 -0700")
	if strings.Contains(layout, ".9") {
		at = at.Add(oneOf(r, 0, time.Microsecond, 500*time.Millisecond))
	}
	text := at.In(time.FixedZone("", oneOf(r, 0, 2, -8)*3600)).Format(layout)
	return datum{text: text, json: strconv.Quote(text), time: at}
}

func drawWord(r *rand.Rand) datum {
	text := oneOf(r, "Alien", "M", "Rope", "N/A", "é", "true")
	if text == "true" {
		return datum{text: text, json: text}
	}
	return datum{text: text, json: strconv.Quote(text)}
}

func drawEmpty(r *rand.Rand) datum { return datum{json: oneOf(r, "null", `""`)} }

// A queryRow is a key with the elements of its field v. A missing field and an empty array have one empty element.
type queryRow struct {
	key, json string
	elements  []datum
	isMissing bool
}

func drawRows(r *rand.Rand, kinds ...func(*rand.Rand) datum) (rows []queryRow) {
	for i := range 25 {
		row := queryRow{key: fmt.Sprintf("k%02d", i)}
		var texts []string
		for range oneOf(r, 1, 1, 1, 2, 3) {
			d := oneOf(r, kinds...)(r)
			row.elements, texts = append(row.elements, d), append(texts, d.json)
		}
		switch {
		case i > 0 && r.IntN(8) == 0:
			row.json, row.elements = oneOf(r, `{}`, `{"v":[]}`, `{"v":null}`, "no JSON"), []datum{{}}
			row.isMissing = !strings.Contains(row.json, `"v"`)
		case len(texts) == 1:
			row.json = `{"v":` + texts[0] + "}"
		default:
			row.json = fmt.Sprintf(oneOf(r, `{"v":[%s,%s]}`, `{"v": [[%s], %s]}`), texts[0], strings.Join(texts[1:], ","))
		}
		rows = append(rows, row)
	}
	return rows
}

// A queryOperand is the right side of a condition, with a function that places a value relative to it.
type queryOperand struct {
	text    string
	isNull  bool
	compare func(datum) (order int, comparable bool)
}

func drawOperand(r *rand.Rand, forEquality bool) queryOperand {
	span := func(text string, begin, end time.Time, number *big.Rat) queryOperand {
		return queryOperand{text: text, compare: func(d datum) (int, bool) {
			at := d.time
			switch {
			case d.number != nil && number != nil:
				return d.number.Cmp(number), true
			case d.number != nil: // Unix seconds or milliseconds, from 1973 on
				x, _ := d.number.Float64()
				if x < 1e8 || x >= 1e15 {
					return 0, false
				}
				at = time.UnixMilli(int64(x))
			}
			if at.Before(begin) {
				return -1, !at.IsZero()
			}
			return max(0, min(1, 1+at.Compare(end))), true
		}}
	}
	newYear := time.Date(2026, 1, 1, 0, 0, 0, 0, time.Local)
	switch n := r.IntN(9); {
	case n == 0 && forEquality:
		return queryOperand{text: "null", isNull: true, compare: func(datum) (int, bool) { return 1, true }}
	case n == 1 && forEquality:
		text := drawNumber(r).text
		return queryOperand{text: `"` + text + `"`, compare: func(d datum) (int, bool) { return strings.Compare(d.text, text), true }}
	case n == 2:
		text := drawWord(r).text
		return queryOperand{text: text, compare: func(d datum) (int, bool) { return strings.Compare(d.text, text), true }}
	case n == 3:
		d := drawTime(r)
		return span(oneOf(r, d.text, `"`+d.text+`"`), d.time, d.time.Add(1), nil)
	case n == 4:
		return oneOf(r,
			span("2026", newYear, newYear.AddDate(1, 0, 0), big.NewRat(2026, 1)),
			span("2025-12", newYear.AddDate(0, -1, 0), newYear, nil),
			span("2026-01-01", newYear, newYear.AddDate(0, 0, 1), nil))
	}
	operand := drawNumber(r)
	return queryOperand{text: operand.text, compare: func(d datum) (int, bool) {
		if d.number == nil {
			return 0, false
		}
		return d.number.Cmp(operand.number), true
	}}
}

// passes reports whether any element has one of the wanted orders, and otherwise whether one could not be compared.
func (row queryRow) passes(operands []queryOperand, wanted []int) (passes, incomparable bool) {
	for _, d := range row.elements {
		for _, o := range operands {
			if d.isEmpty() {
				passes = passes || o.isNull
				continue
			}
			order, ok := o.compare(d)
			passes, incomparable = passes || (ok && slices.Contains(wanted, order)), incomparable || !ok
		}
	}
	return passes, incomparable && !passes
}

// mayMeanOperand reports whether an element that cannot be compared could still mean an operand. No word means a number.
func (row queryRow) mayMeanOperand(operands []queryOperand) bool {
	for _, d := range row.elements {
		for _, o := range operands {
			_, isComparable := o.compare(d)
			_, takesNumbers := o.compare(datum{number: new(big.Rat)})
			if !d.isEmpty() && !isComparable && (!d.time.IsZero() || !takesNumbers) {
				return true
			}
		}
	}
	return false
}

// compareData orders two values as --sort does.
func compareData(a, b datum, descending bool) int {
	order := cmp.Compare(a.rank(), b.rank())
	switch {
	case a.isEmpty() || b.isEmpty():
		return order
	case order != 0:
	case a.number != nil:
		order = a.number.Cmp(b.number)
	case !a.time.IsZero():
		order = a.time.Compare(b.time)
	default:
		order = strings.Compare(a.text, b.text)
	}
	if descending {
		return -order
	}
	return order
}

type queryRunner = func(words ...string) (out, errs string, code int)

// Filters, sorts, sums and groups agree with a model of the table of comparisons. This covers what sqlite3 defines
// differently: mixed types, numbers in text, numbers beyond 64 bits, spans of time and nested arrays.
func TestLawQueriesMatchModel(t *testing.T) {
	search.Rounds(t, 30, func(t *testing.T, r *rand.Rand) {
		all := []func(*rand.Rand) datum{drawNumber, drawTime, drawWord, drawEmpty}
		for _, kinds := range [][]func(*rand.Rand) datum{all, {drawNumber, drawNumber, drawEmpty}, {drawTime}} {
			run, rows := querySession(t), drawRows(r, kinds...)
			words := []string{"mset"}
			for _, row := range rows {
				words = append(words, row.key, row.json)
			}
			run(words...)
			for range 12 {
				checkFilter(t, r, run, rows)
			}
			checkSort(t, r, run, rows)
			checkSum(t, run, rows)
			if len(kinds) < len(all) {
				checkGroups(t, run, rows)
			}
			if t.Failed() {
				t.Fatalf("the data: %q", words[1:])
			}
		}
		run, rows := querySession(t), drawRows(r, drawNumber, drawNumber, drawNumber, drawNumber, drawTime, drawWord)
		for _, row := range rows {
			run("set", row.key, row.json)
		}
		checkSort(t, r, run, rows)
	})
}

// selectKeys returns the keys that some flags select, a line for each. If list fails because the
// selection looks like a mistake, it asks grep, which prints its matches before it fails.
func selectKeys(t *testing.T, run queryRunner, flags ...string) (keys, errs string, isRefused bool) {
	t.Helper()
	keys, errs, code := run(append([]string{"list"}, flags...)...)
	if code == exit.Yes {
		return keys, errs, false
	}
	if code != exit.Refused || keys != "" {
		t.Errorf("list %q = %q, exit status %d, %q", flags, keys, code, errs)
	}
	keys, _, _ = run(append([]string{"grep", "-l", "."}, flags...)...)
	return keys, errs, true
}

var incomparableCount = regexp.MustCompile(`: (\d+) values? cannot be compared`)

func checkFilter(t *testing.T, r *rand.Rand, run queryRunner, rows []queryRow) {
	operator := oneOf(r, "=", "!=", " in ", " not in ", "<", "<=", ">", ">=")
	wanted, isOrder := map[string][]int{"<": {-1}, "<=": {-1, 0}, ">": {1}, ">=": {0, 1}}[operator]
	if !isOrder {
		wanted = []int{0}
	}
	negated := operator == "!=" || operator == " not in "
	operands := []queryOperand{drawOperand(r, !isOrder)}
	test := "v" + operator + operands[0].text
	if strings.Contains(operator, "in") {
		operands = append(operands, drawOperand(r, true))
		test += "," + operands[1].text
	}
	var want []string
	incomparable, risky := 0, 0
	for _, row := range rows {
		passes, doubtful := row.passes(operands, wanted)
		if passes != negated && !(row.isMissing && passes) { // neither =null nor !=null selects a missing field
			want = append(want, row.key)
		}
		if doubtful {
			incomparable++
		}
		if doubtful && row.mayMeanOperand(operands) {
			risky++
		}
	}
	out, errs, isRefused := selectKeys(t, run, "-w", test)
	if !slices.Equal(strings.Fields(out), want) {
		t.Errorf("list -w %q = %q, want %q", test, strings.Fields(out), want)
	}

	// An order reports every value that it cannot compare. To a test of equality, a word is simply
	// not a number, and a match shows that the other values are not meant.
	_, takesNumbers := operands[0].compare(datum{number: new(big.Rat)})
	fewest := risky
	if isOrder {
		fewest = incomparable
	} else if !negated && takesNumbers && len(want) > 0 {
		fewest = 0
	}
	reported := 0
	if match := incomparableCount.FindStringSubmatch(errs); match != nil {
		reported, _ = strconv.Atoi(match[1])
	}
	hasOtherFailure := isRefused && reported == 0
	if (reported < fewest || reported > incomparable) && !hasOtherFailure {
		t.Errorf("list -w %q warns %q, want %d to %d values that cannot be compared", test, errs, fewest, incomparable)
	}

	slices.Reverse(want)
	if out, _, _ := selectKeys(t, run, "--reverse", "-w", test); !slices.Equal(strings.Fields(out), want) {
		t.Errorf("list --reverse -w %q = %q, want %q", test, strings.Fields(out), want)
	}
	if negated && risky > 0 {
		if _, _, code := run("del", "-y", "-w", test); code != exit.Usage {
			t.Errorf("del -w %q = exit status %d, want a refusal", test, code)
		}
	}
}

func checkSort(t *testing.T, r *rand.Rand, run queryRunner, rows []queryRow) {
	for _, flags := range [][]string{{"v"}, {"-v"}, {"v", "--reverse"}} {
		descending := len(flags) > 1 || flags[0] == "-v"
		compare := func(a, b datum) int { return compareData(a, b, descending) }
		numbers, others := 0, 0
		for _, row := range rows {
			switch d := slices.MinFunc(row.elements, compare); {
			case d.number != nil:
				numbers++
			case !d.isEmpty() && d.text != "N/A":
				others++
			}
		}
		sorted := slices.Clone(rows)
		slices.SortStableFunc(sorted, func(a, b queryRow) int {
			x, y := slices.MinFunc(a.elements, compare), slices.MinFunc(b.elements, compare)
			if numbers > others && (x.number == nil) != (y.number == nil) {
				return cmp.Compare(x.rank(), y.rank()) // numbers come first in both directions
			}
			return compare(x, y)
		})
		var want []string
		for _, row := range sorted[:oneOf(r, 3, len(rows))] {
			want = append(want, row.key)
		}
		out, errs, _ := run(append([]string{"list", "--limit", strconv.Itoa(len(want)), "--sort"}, flags...)...)
		got := strings.Fields(out)
		if strings.Contains(errs, "is mostly of type") && out == "" {
			// A limit fails among values of several types, but the complete order does not.
			out, _, _ = run(append([]string{"list", "--sort"}, flags...)...)
			got = strings.Fields(out)[:len(want)]
		}
		if !slices.Equal(got, want) {
			t.Errorf("list --sort %q = %q, want %q", flags, got, want)
		}
	}
}

func checkSum(t *testing.T, run queryRunner, rows []queryRow) {
	want, numbers, skipped := new(big.Rat), 0, 0
	for _, row := range rows {
		for _, d := range row.elements {
			if d.number != nil {
				want.Add(want, d.exact)
				numbers++
			} else if !d.isEmpty() {
				skipped++
			}
		}
	}
	out, errs, code := run("sum", "v")
	if code == exit.Refused {
		// Some of the skipped values look like figures, as times do.
		if out != "" || !strings.HasPrefix(strings.TrimPrefix(errs, "sum: "), fmt.Sprintf("%d value", skipped)) {
			t.Errorf("sum v = %q and fails with %q, but %d values are no numbers", out, errs, skipped)
		}
		return
	}
	got, ok := new(big.Rat).SetString(strings.TrimSpace(out))
	if (numbers > 0 && (!ok || got.Cmp(want) != 0)) || (numbers == 0 && code != exit.No) {
		t.Errorf("sum v = %q, exit status %d, want %s", out, code, want.FloatString(20))
	}
	if strings.Contains(errs, fmt.Sprintf("left out %d value", skipped)) != (skipped > 0) {
		t.Errorf("sum v warns %q, but %d values are no numbers", errs, skipped)
	}
}

var paddedFraction = regexp.MustCompile(`\.\d*[1-9]0+$`)

// checkGroups checks the groups of a field that has only numbers or only times.
func checkGroups(t *testing.T, run queryRunner, rows []queryRow) {
	// A string such as "3.10" may be a version, so it gets its own group, which follows the
	// group for 3.1.
	asVersion := func(d datum) string {
		if strings.HasPrefix(d.json, `"`) && paddedFraction.MatchString(d.text) {
			return d.text
		}
		return ""
	}
	compare := func(a, b datum) int {
		return cmp.Or(compareData(a, b, false), strings.Compare(asVersion(a), asVersion(b)))
	}
	equal := func(a, b datum) bool { return compare(a, b) == 0 }
	var distinct []datum
	for _, row := range rows {
		distinct = append(distinct, row.elements...)
	}
	slices.SortFunc(distinct, compare)
	distinct = slices.CompactFunc(distinct, equal)
	out, _, _ := run("stats", "--by", "v", "--each", "--mode", "csv")
	lines := strings.Fields(out)[1:]
	if len(lines) != len(distinct) {
		t.Errorf("stats --by v = %q, want %d groups", out, len(distinct))
		return
	}
	for i, want := range distinct {
		keys := 0
		for _, row := range rows {
			if slices.ContainsFunc(row.elements, func(d datum) bool { return equal(d, want) }) {
				keys++
			}
		}
		name, count, _ := strings.Cut(lines[i], ",")
		got := datum{text: name, json: strconv.Quote(name)}
		exact, _ := new(big.Rat).SetString(name)
		got.number = comparedValue(exact)
		got.time, _ = time.Parse(time.RFC3339Nano, name)
		if !equal(got, want) || count != strconv.Itoa(keys) {
			t.Errorf("stats --by v has the row %q, want %s with %d keys", lines[i], want.text, keys)
		}
	}
}
