package acceptance

import (
	"fmt"
	"math/rand/v2"
	"os/exec"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"kvsh/scripts/search"
)

// A sqlField is a field of one type, which kvsh and sqlite3 compare in the same way.
type sqlField struct {
	name     string
	function string // that makes a value comparable in SQL
	isString bool
	draw     func(*rand.Rand) string
}

func sqlFields() []sqlField {
	return []sqlField{
		{name: "n", draw: func(r *rand.Rand) string {
			return strconv.Itoa(oneOf(r, 0, 1, -1)*(1<<53) + r.IntN(4)) // neighbours that a float64 cannot tell apart
		}},
		{name: "x", draw: func(r *rand.Rand) string { // quarters, which sqlite3 adds without rounding
			return strconv.FormatFloat(float64(r.IntN(30)-10)/4, oneOf[byte](r, 'f', 'e'), -1, 64)
		}},
		{name: "s", isString: true, draw: func(r *rand.Rand) string { return oneOf(r, "open", "Open", "paid", "p", "été") }},
		{name: "at", function: "julianday", isString: true, draw: func(r *rand.Rand) string {
			at := time.Date(2026, 3, 1, r.IntN(4), 0, 0, r.IntN(2)*5e8, time.UTC)
			zone := time.FixedZone("", oneOf(r, 0, 330, -480)*60)
			return at.In(zone).Format(oneOf(r, time.RFC3339Nano, "2006-01-02 15:04:05.999-07:00"))
		}},
	}
}

func (f sqlField) column() string { return f.function + "(json_extract(v,'$." + f.name + "'))" }

func (f sqlField) literal(text string) string {
	if f.isString {
		text = "'" + text + "'"
	}
	return f.function + "(" + text + ")"
}

func drawDocument(r *rand.Rand) string {
	var members, tags []string
	for _, f := range sqlFields() {
		text := f.draw(r)
		if f.isString {
			text = `"` + text + `"`
		}
		if r.IntN(10) > 0 {
			members = append(members, `"`+f.name+`":`+oneOf(r, text, text, text, text, "null"))
		}
	}
	for range r.IntN(4) {
		tags = append(tags, strconv.Itoa(r.IntN(6)))
	}
	return "{" + strings.Join(append(members, `"tags":[`+strings.Join(tags, ",")+"]"), ",") + "}"
}

// drawCondition returns the same condition for --where and for SQL.
func drawCondition(r *rand.Rand) (test, sql string) {
	f := oneOf(r, sqlFields()...)
	a, b, operator := f.draw(r), f.draw(r), oneOf(r, "=", "<", "<=", ">", ">=")
	list := "(" + f.literal(a) + "," + f.literal(b) + ")"
	switch r.IntN(9) {
	case 0:
		if r.IntN(2) == 0 {
			return f.name + "=", f.column() + " is null"
		}
		return f.name + "=null", "json_type(v,'$." + f.name + "') is 'null'"
	case 1:
		return f.name + "!=null", f.column() + " is not null"
	case 2:
		return f.name + "!=" + a, f.column() + " is not " + f.literal(a)
	case 3:
		return f.name + " in " + a + "," + b, f.column() + " in " + list
	case 4:
		return f.name + " not in " + a + "," + b, "coalesce(" + f.column() + " not in " + list + ",1)"
	case 5:
		return "tags" + operator + "3", "exists(select 1 from json_each(v,'$.tags') where value" + operator + "3)"
	case 6:
		return "tags!=3", "not exists(select 1 from json_each(v,'$.tags') where value=3)"
	}
	return f.name + operator + a, f.column() + operator + f.literal(a)
}

// emptyFieldNote matches the note about a difference from SQL that drawCondition makes up for with coalesce.
var emptyFieldNote = regexp.MustCompile(`.* not in .*: unlike in SQL, an empty field .*\nhint: .*\n`)

// A question is one query in both languages. Both answers are rows with tabs between their columns.
type question struct {
	words   []string
	sql     string
	columns int // to compare
}

func drawQuestions(r *rand.Rand) (all []question) {
	for range 10 {
		first, firstSQL := drawCondition(r)
		second, secondSQL := drawCondition(r)
		a, b := oneOf(r, sqlFields()...), oneOf(r, sqlFields()...)
		from := " from kv where " + firstSQL
		all = append(all,
			question{[]string{"list", "-w", first, "-w", second}, "select k" + from + " and " + secondSQL + " order by k", 1},
			question{
				[]string{"list", "-w", first, "--sort", a.name + ",-" + b.name},
				"select k" + from + " order by " + a.column() + " nulls last, " + b.column() + " desc nulls last, k", 1,
			})
	}
	fields := sqlFields()
	n, x, s := fields[0].column(), fields[1].column(), fields[2].column()
	return append(all,
		question{[]string{"sum", "n"}, "select sum(" + n + ") from kv", 1},
		question{[]string{"sum", "x"}, "select sum(" + x + ") from kv", 1},
		question{[]string{"sum", "tags"}, "select sum(value) from kv, json_each(v,'$.tags')", 1},
		question{[]string{"stats", "x", "--by", "n"}, "select " + n + " g, count(*), sum(" + x + ") from kv group by g order by g nulls last", 3},
		question{
			[]string{"stats", "n", "--by", "s", "--sort", "keys"},
			"select " + s + " g, count(*) c, sum(" + n + ") from kv group by g order by g is null, c desc, g", 3,
		},
		question{
			[]string{"stats", "--by", "tags"},
			"select value g, count(distinct k) from kv left join json_each(v,'$.tags') group by g order by g nulls last", 2,
		})
}

// answerRows splits an answer into rows of at most so many columns, and drops the trailing zeros of decimals.
func answerRows(text string, columns int) (rows []string) {
	for line := range strings.Lines(text) {
		cells := strings.Split(strings.TrimSuffix(line, "\n"), "\t")[:columns]
		for i, cell := range cells {
			if strings.Contains(cell, ".") {
				cells[i] = strings.TrimSuffix(strings.TrimRight(cell, "0"), ".")
			}
		}
		rows = append(rows, strings.Join(cells, "|"))
	}
	return rows
}

// On fields of one type, with nulls, missing fields and arrays, kvsh gives the answers of sqlite3.
func TestLawQueriesMatchSQLite(t *testing.T) {
	if _, err := exec.LookPath("sqlite3"); err != nil {
		t.Skip("sqlite3 is not installed")
	}
	search.Run(t, func(t *testing.T, r *rand.Rand) {
		run, words := querySession(t), []string{"mset"}
		script := ".mode tabs\ncreate table kv(k, v);\n"
		for i := range 60 {
			key, value := fmt.Sprintf("k%02d", i), drawDocument(r)
			words = append(words, key, value)
			script += "insert into kv values('" + key + "','" + value + "');\n"
		}
		run(words...)
		questions := drawQuestions(r)
		for _, q := range questions {
			script += q.sql + ";\nselect 'END';\n"
		}
		sqlite := exec.Command("sqlite3", "-bail", "-init", "/dev/null", ":memory:")
		sqlite.Stdin = strings.NewReader(script)
		output, err := sqlite.Output()
		if err != nil {
			t.Fatalf("sqlite3: %v", err)
		}
		answers := strings.Split(string(output), "END\n")
		for i, q := range questions {
			out, errs, code := run(q.words...)
			if code != 0 && strings.Contains(errs, "no value has the field") {
				continue // the few selected values all lack the field to sort by
			}
			errs = strings.TrimPrefix(errs, "some of the medians are estimates\n") // true of integers beyond 2^53; medians are not compared
			errs = emptyFieldNote.ReplaceAllString(errs, "")
			got, want := answerRows(out, q.columns), answerRows(answers[i], q.columns)
			if code != 0 || errs != "" || !slices.Equal(got, want) {
				t.Fatalf("%q = %q, exit status %d, %q\n%s = %q\nthe data: %q", q.words, got, code, errs, q.sql, want, words[1:])
			}
		}
	})
}

// drawTest returns the same test for a formula and for SQL. In SQL, "is not false" makes an empty field satisfy a negation.
func drawTest(r *rand.Rand) (test, sql string) {
	f := oneOf(r, sqlFields()...)
	a, b, not := f.draw(r), f.draw(r), oneOf(r, "", "not ", "NOT ")
	operand := func(text string) string {
		if f.isString {
			return "'" + text + "'"
		}
		return text
	}
	switch r.IntN(7) {
	case 0:
		return f.name + " is " + not + "null", f.column() + " is " + not + "null"
	case 1:
		test = f.name + " " + not + "in (" + operand(a) + ", " + operand(b) + ")"
		sql = f.column() + " " + not + "in (" + f.literal(a) + "," + f.literal(b) + ")"
	case 2:
		test = f.name + " " + not + "between " + operand(a) + " and " + operand(b)
		sql = f.column() + " " + not + "between " + f.literal(a) + " and " + f.literal(b)
	case 3:
		return "tags " + not + "between 2 and 3", not + "exists(select 1 from json_each(v,'$.tags') where value between 2 and 3)"
	case 4:
		pattern := " '" + drawText(r, "%", "%", "_", "a", "A", "é", `\%`, `\_`, `\\`, "*", "[", "''") + "'"
		test, sql = "w "+not+"like"+pattern, "json_extract(v,'$.w') "+not+"like"+pattern
		if r.IntN(2) == 0 {
			test, sql = "w "+not+"ilike"+pattern, "lower(json_extract(v,'$.w')) "+not+"like lower("+pattern+")"
		}
		sql += ` escape '\'`
	default:
		operator := oneOf(r, "=", "<", "<=", ">", ">=")
		if not != "" {
			operator = "<>"
		}
		test, sql = f.name+" "+operator+" "+operand(a), f.column()+operator+f.literal(a)
	}
	if not != "" {
		sql = "(" + sql + ") is not false"
	}
	return test, sql
}

func drawText(r *rand.Rand, pieces ...string) (text string) {
	for range 1 + r.IntN(3) {
		text += oneOf(r, pieces...)
	}
	return text
}

// drawFormula returns the same formula for --where and for SQL.
func drawFormula(r *rand.Rand, depth int) (formula, sql string) {
	if depth == 0 || r.IntN(5) == 0 {
		return drawTest(r)
	}
	left, leftSQL := drawFormula(r, depth-1)
	right, rightSQL := drawFormula(r, depth-1)
	keyword := oneOf(r, " and ", " or ", " AND ", "\nOr ")
	formula, sql = left+keyword+right, leftSQL+keyword+rightSQL
	if r.IntN(3) == 0 {
		return "(" + formula + ")", "(" + sql + ")"
	}
	return formula, sql
}

// A formula selects the same keys as in sqlite3, except that an empty field satisfies a negated test.
func TestLawFormulasMatchSQLite(t *testing.T) {
	if _, err := exec.LookPath("sqlite3"); err != nil {
		t.Skip("sqlite3 is not installed")
	}
	search.Run(t, func(t *testing.T, r *rand.Rand) {
		run, words := querySession(t), []string{"mset"}
		script := "pragma case_sensitive_like=on;\ncreate table kv(k, v);\n"
		for i := range 60 {
			key, value := fmt.Sprintf("k%02d", i), drawDocument(r)
			if r.IntN(8) > 0 {
				value = `{"w":"` + drawText(r, "a", "A", "é", "%", "_", `\\`, "*", "[", "'") + `",` + value[1:]
			}
			words = append(words, key, value)
			script += "insert into kv values('" + key + "','" + strings.ReplaceAll(value, "'", "''") + "');\n"
		}
		run(words...)
		var formulas []string
		for range 60 {
			formula, sql := drawFormula(r, r.IntN(4))
			formulas = append(formulas, formula)
			script += "select k from kv where " + sql + " order by k;\nselect 'END';\n"
		}
		sqlite := exec.Command("sqlite3", "-bail", "-init", "/dev/null", ":memory:")
		sqlite.Stdin = strings.NewReader(script)
		output, err := sqlite.CombinedOutput()
		if err != nil {
			t.Fatalf("sqlite3: %v: %s", err, output)
		}
		answers := strings.Split(string(output), "END\n")
		for i, formula := range formulas {
			if out, errs, _ := selectKeys(t, run, "-w", formula); out != answers[i] {
				t.Fatalf("list -w %q = %q, %q; want %q\nthe data: %q", formula, out, errs, answers[i], words[1:])
			}
		}
	})
}
