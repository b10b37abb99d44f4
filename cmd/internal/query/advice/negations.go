package advice

import (
	"fmt"
	"slices"

	"kvsh/cmd/internal/message/notice"
	"kvsh/cmd/internal/message/quote"
	"kvsh/cmd/internal/query/eval"
	"kvsh/cmd/internal/query/syntax"
	"kvsh/format"
	"kvsh/format/field"
)

// A negation selects whatever it does not recognize. This file finds four slips that make it select
// values that the user did not mean:
//
//	condition                     also selects           a read       del and edit  work
//	status!=Open                  "open"                 passes       refuse        skips the job
//	status!=open                  a counter, such as 17  passes       refuse        skips the job
//	age<>30                       keys without an age    gets a note  refuse        gets a note
//	status!=open or status!=paid  every value            fails        fail          fails
//
// The first two are called accidents; see eval/accidents.go.

// accidents returns a problem for each negation that has selected a value by accident. Letter case
// is checked for != and for "not in" with a short list, unless the operand is in double quotes.
func (j *Judge) accidents() (all []Problem) {
	if j.IsForWorker {
		// A worker leaves out such jobs instead; see SkipsAccident.
		return nil
	}

	for _, test := range j.Tree.Tests {
		seen := j.seen(test)
		if seen.OtherCase != "" {
			all = append(all, Problem{
				Text:     "this also selects " + quote.Word(seen.OtherCase) + ", which differs only in letter case",
				Hint:     "spell it as in the data, or use not ilike; if you mean exactly this text, put it in double quotes",
				isUnsafe: true,
			}.about(test))
		}
		if seen.PlainKey != "" {
			all = append(all, Problem{
				Text:     "this also selects the key " + quote.Word(seen.PlainKey) + ", whose value is no record",
				Hint:     "select the records with a pattern or --prefix; to include plain values, replace this test with " + withEmptyFields(test, seen),
				isUnsafe: true,
			}.about(test))
		}
	}
	return all
}

// SkipsAccident reports whether a worker has to leave out the job that the machine has just selected.
func (j *Judge) SkipsAccident() bool { return j.IsForWorker && j.Machine.IsAccident() }

// SkippedAccident returns the warning about the key of a job for which SkipsAccident was true.
func SkippedAccident(key string) Problem {
	return Problem{
		Text:    "skipping jobs that are no records, or that pass a negation only by their letter case, such as " + quote.Word(key),
		Hint:    `to run them, put the text in double quotes, or write (FIELD!=x or FIELD is null)`,
		Verdict: Warn,
	}
}

// selectedEmptyFields returns a problem if a test has selected an empty field that SQL would leave
// out. That concerns only a negation that suggests SQL, such as age<>30 but not a lone age!=30, and
// only if nothing in the conditions shows that the user has thought of empty fields.
func (j *Judge) selectedEmptyFields(test *syntax.Test) []Problem {
	seen := j.seen(test)
	if seen.SelectedEmpty == 0 || j.LacksField(test) || testsForEmpty(j.Tree, test.Field) {
		return nil
	}

	p := Problem{
		Text:     "unlike in SQL, an empty field satisfies this test, which selects " + format.HumanPlural(seen.SelectedEmpty, "value"),
		Verdict:  Note,
		isUnsafe: !j.IsForWorker,
	}

	name, text := test.InFormula()
	without, with := fmt.Sprintf("(%s and %s is not null)", text, name), withEmptyFields(test, seen)
	p.Hint = "to leave them out, replace this test with " + without + "; to select them, with " + with

	// A command that is refused gets both lines, if the test is the whole argument of its flag.
	if j.ChangesKeys && slices.Contains(j.Tree.Arguments, test.Text) {
		p.Hint = "to leave out the empty fields"
		p.Commands = []notice.Command{
			notice.Respell(test.Text, without),
			notice.Respell(test.Text, with).WithLabel(notice.Indent + "to select them too"),
		}
	}
	return []Problem{p.about(test)}
}

// testsForEmpty reports whether some test compares the named field with an empty operand, as "is
// null" does.
func testsForEmpty(tree *syntax.Tree, name string) bool {
	isEmpty := func(term *syntax.Term) bool { return term.Operand.Class() == field.EmptyClass }
	return slices.ContainsFunc(tree.Tests, func(test *syntax.Test) bool {
		return test.Field == name && slices.ContainsFunc(test.Terms, isEmpty)
	})
}

// withEmptyFields returns a formula that selects the same keys as a negation, but says that empty
// fields are meant: (age<>30 or age is null). Without its parentheses, its "or" would override an
// "and" beside it.
func withEmptyFields(test *syntax.Test, seen *eval.TestObservations) string {
	name, text := test.InFormula()
	either := fmt.Sprintf("(%s or %s is null)", text, name)
	if seen.ArraySeen {
		// "is null" could add arrays that the negation rejects, such as ["a",null] for <>a.
		return fmt.Sprintf("(%s and %s)", text, either)
	}
	return either
}

// HasAlwaysTrue reports whether the conditions have an "or" of two negations of which every value
// passes at least one.
func (j *Judge) HasAlwaysTrue() bool { return len(j.alwaysTrue(&j.Tree.Formula)) > 0 }

// alwaysTrue returns a problem for each such "or" in f. It compares each negation with the first
// negation of the same field. If no value can equal an operand of both, none can fail both.
func (j *Judge) alwaysTrue(f *syntax.Formula) (all []Problem) {
	firstByField := map[string]*syntax.Test{}
	for i := range f.Parts {
		all = append(all, j.alwaysTrue(&f.Parts[i])...)
		test := f.Parts[i].Test
		if !f.IsOr || test == nil || !negatesSingleValues(test, j.seen(test)) {
			continue
		}

		first := firstByField[test.Field]
		if first == nil {
			firstByField[test.Field] = test
		} else if !mayShareValue(first, test) {
			return append(all, Problem{
				Test: test,
				Text: quote.Bare(first.Text+" or "+test.Text) + ": this is true for every value",
				Hint: "to leave out both, join the tests with and, or write 'FIELD not in a,b'",
			})
		}
	}
	return all
}

// negatesSingleValues reports whether a test is != or "not in" with a short list, and its field has
// values, but no arrays. Arrays are excluded because ["open","paid"] fails both status!=open and
// status!=paid.
func negatesSingleValues(test *syntax.Test, seen *eval.TestObservations) bool {
	return test.ExcludesFewValues() && seen.Filled > 0 && !seen.ArraySeen
}

// mayShareValue reports whether one value may equal a term of each test.
func mayShareValue(a, b *syntax.Test) bool {
	return slices.ContainsFunc(a.Terms, func(x *syntax.Term) bool {
		return slices.ContainsFunc(b.Terms, func(y *syntax.Term) bool { return mayOverlap(x, y) })
	})
}

// mayOverlap reports whether one value may equal both terms. It assumes so if either is a glob.
func mayOverlap(x, y *syntax.Term) bool {
	if x.Text == y.Text || x.Glob != nil || y.Glob != nil {
		return true
	}
	// A time such as 2026-11 stands for a range, and the empty operand also matches null.
	if class := x.Operand.Class(); class == y.Operand.Class() && (class == field.TimeClass || class == field.EmptyClass) {
		return true
	}
	isEqual, _ := x.Operand.Equal(field.Parse([]byte(y.Text)))
	return isEqual
}
