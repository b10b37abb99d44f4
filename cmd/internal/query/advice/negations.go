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

// selectedEmptyFields returns a problem if a negation has selected keys whose field is empty. In
// SQL, age<>30 would leave them out. The scan counts such keys (SelectedEmpty) only for spellings
// that come from SQL, so a lone age!=30 has no problem. Nor is there one if another test shows that
// the user has thought of empty fields, as "age is null" does.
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

	// del and edit will be refused, so offer them commands to paste. A command can only replace a
	// whole argument of -w.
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

// HasAlwaysTrue reports whether the conditions have an "or" that every value passes, such as
// status!=open or status!=paid.
func (j *Judge) HasAlwaysTrue() bool { return len(j.alwaysTrue(&j.Tree.Formula)) > 0 }

// alwaysTrue returns a problem for each "or" within f that every value passes.
func (j *Judge) alwaysTrue(f *syntax.Formula) (all []Problem) {
	for i := range f.Parts {
		all = append(all, j.alwaysTrue(&f.Parts[i])...)
	}
	if !f.IsOr {
		return all
	}

	first, second, ok := j.disjointNegations(f.Parts)
	if !ok {
		return all
	}
	return append(all, Problem{
		Test:    second,
		Text:    quote.Bare(first.Text+" or "+second.Text) + ": this is true for every value",
		Hint:    "to leave out both, join the tests with and, or write 'FIELD not in a,b'",
		Verdict: Fail,
	})
}

// disjointNegations looks among parts for two negations of one field that exclude different values.
// status!=open rejects only "open", which status!=paid accepts, so each value passes one of them.
// It compares each negation only with the first negation of the same field.
func (j *Judge) disjointNegations(parts []syntax.Formula) (first, second *syntax.Test, ok bool) {
	firstByField := map[string]*syntax.Test{}
	for _, part := range parts {
		test := part.Test
		if test == nil || !negatesSingleValues(test, j.seen(test)) {
			continue
		}

		earlier, isRepeated := firstByField[test.Field]
		if !isRepeated {
			firstByField[test.Field] = test
		} else if !mayShareValue(earlier, test) {
			return earlier, test, true
		}
	}
	return nil, nil, false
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
	class := x.Operand.Class()
	matchesSeveralValues := class == field.TimeClass || class == field.EmptyClass
	if matchesSeveralValues && class == y.Operand.Class() {
		return true
	}
	isEqual, _ := x.Operand.Equal(field.Parse([]byte(y.Text)))
	return isEqual
}
