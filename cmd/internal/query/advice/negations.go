package advice

import (
	"slices"

	"kvsh/cmd/internal/message/quote"
	"kvsh/cmd/internal/query/eval"
	"kvsh/cmd/internal/query/syntax"
	"kvsh/format/field"
)

// This file finds three slips that make != select values that it was not meant to select:
//
//	status!=Open                  also selects "open"
//	status!=open                  also selects a counter, which is no record
//	status!=open or status!=paid  selects every value
//
// The first two are the accidents of package eval. They make del and edit refuse, and work skip the
// job. The third fails every command.

// Accidents returns a problem for each negation that has selected a value by accident. Letter case
// is checked for != and for "not in" with a short list, unless the operand is in double quotes.
func Accidents(tree *syntax.Tree, observed *eval.Observations) (all []Problem) {
	for i, test := range tree.Tests {
		seen := &observed.Tests[i]
		if seen.OtherCase != "" {
			all = append(all, Problem{
				Text: "this also selects " + quote.Word(seen.OtherCase) + ", which differs only in letter case",
				Hint: "spell it as in the data, or use not ilike; if you mean exactly this text, put it in double quotes",
			}.about(test))
		}
		if seen.PlainKey != "" {
			all = append(all, Problem{
				Text: "this also selects the key " + quote.Word(seen.PlainKey) + ", whose value is no record",
				Hint: "select the records with a pattern or --prefix; to include plain values, replace this test with " + withEmptyFields(test, seen),
			}.about(test))
		}
	}
	return all
}

// AlwaysTrue looks for an "or" of two negations of which every value passes at least one, as in
// "status!=open or status!=paid". It returns a problem for each that it finds.
func AlwaysTrue(tree *syntax.Tree, observed *eval.Observations) []Problem {
	return alwaysTrue(&tree.Formula, observed)
}

// alwaysTrue checks f and all formulas within it. In an "or", it compares each negation with the
// first negation of the same field. If no value can equal an operand of both, none can fail both.
func alwaysTrue(f *syntax.Formula, observed *eval.Observations) (all []Problem) {
	firstByField := map[string]*syntax.Test{}
	for i := range f.Parts {
		all = append(all, alwaysTrue(&f.Parts[i], observed)...)
		test := f.Parts[i].Test
		if !f.IsOr || test == nil || !negatesSingleValues(test, &observed.Tests[test.ID]) {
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
