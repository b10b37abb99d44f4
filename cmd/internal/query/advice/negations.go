package advice

import (
	"slices"

	"kvsh/cmd/internal/query/eval"
	"kvsh/cmd/internal/query/syntax"
	"kvsh/cmd/internal/quote"
	"kvsh/format/field"
)

// This file finds two slips that make != select the very values that it was meant to leave out:
//
//	status!=Open                  also selects "open"
//	status!=open or status!=paid  selects every value
//
// Their problems are never marked IsUnsafe, which would make a command such as del refuse. The
// condition is valid, and a script written for an earlier release may rely on it.

// OtherCase returns a problem for each negation that has selected a value only because of its
// letter case, as status!=Open selects "open". It covers != and "not in" with a short list, and
// skips operands in double quotes.
func OtherCase(tree *syntax.Tree, observed *eval.Observations) (all []Problem) {
	for i, test := range tree.Tests {
		if value := observed.Tests[i].OtherCase; value != "" {
			all = append(all, Problem{
				Text: "this also selects " + quote.Word(value) + ", which differs only in letter case",
				Hint: "spell it as in the data, or use not ilike; if you mean exactly this text, put it in double quotes",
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
