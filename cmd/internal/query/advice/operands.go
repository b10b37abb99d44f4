package advice

import (
	"fmt"
	"slices"
	"strings"

	"kvsh/cmd/internal/query/eval"
	"kvsh/cmd/internal/query/search"
	"kvsh/cmd/internal/query/syntax"
	"kvsh/cmd/internal/quote"
	"kvsh/format"
	"kvsh/format/field"
)

// This file explains operands that are valid in kvsh, but mean something else in another language.
//
//	email <> lower(email)  compares with a text           del, edit and work refuse
//	total <> price * qty   is a glob                      del, edit and work refuse
//	score = '?'            is a glob                      a warning, since this is documented
//	age <> 30              selects keys without an age    a warning, since this is documented

// operandProblems returns a problem for each term that no value equals, if it has a misreading.
func operandProblems(test *syntax.Test, seen *eval.TestObservations) (all []Problem) {
	selectsOtherValues := test.IsNegated || test.Operator != "=" // after =, such a term has selected nothing
	for _, term := range test.Terms {
		if seen.Terms[term.ID].Matched {
			continue
		}
		if p := misreading(test, seen, term); p.Text != "" {
			p.IsUnsafe = p.IsUnsafe || selectsOtherValues
			all = append(all, p.about(test))
		}
	}
	return all
}

var listSeparator = search.Lazy(`[,|]|\sor\s`)

// misreading explains an operand that no value equals, if it makes sense in the syntax of another language.
// Otherwise it returns the zero Problem.
func misreading(test *syntax.Test, seen *eval.TestObservations, term *syntax.Term) (p Problem) {
	operand := quote.Word(term.Text)
	part := slices.IndexFunc(term.AsList, func(part *syntax.Term) bool { return seen.Terms[part.ID].Matched })
	wildcardsMatched := term.AsPattern != nil && seen.Terms[term.AsPattern.ID].Matched
	isBare := term.Quoting == field.Bare
	looksLikeRegexp := strings.HasPrefix(term.Text, "~") && !strings.HasPrefix(term.Text, "~/")

	switch {
	case computesWithNow(test, term):
		p.Text, p.looksLikeExpression = operand+" was compared as text, because a condition has no arithmetic", true
		p.Hint = "write an age instead, such as -1h for an hour ago; if you mean the text, put it in double quotes"

	case test.LooksLikeFormula(term, seen.SecondFieldSeen):
		p.Text, p.looksLikeExpression = operand+" was compared as one text, and no value equals it", true
		p.Hint = `a formula has no prefix not, arithmetic or function (see "kvsh help where"); if you mean the text, put all of it in quotes`
		if test.IsAlsoFormula {
			p = p.withParenthesesHint(test)
		}
		p.IsUnsafe = len(test.Terms) > 1 // the other items of the list have selected keys without the second test

	case callsFunctionOfField(test, seen, term):
		p.Text, p.looksLikeExpression = operand+" looks like a function of a field, but was compared as text", true
		p.Hint = `a condition has no functions (see "SQL" in "kvsh help queries"); if you mean the text, put it in double quotes`
		if test.IsProduct {
			p.Text = operand + " looks like arithmetic, but was read as a glob"
			p.Hint = `a condition has no arithmetic (see "SQL" in "kvsh help queries"); if you mean the glob, put it in single quotes`
		}

	case seen.OperandFieldSeen:
		p.Text = quote.Word(test.OperandField) + " is the name of a field, but was compared as text"
		p.Hint = "a condition cannot compare two fields; if you mean the text, put it in double quotes"
		p.MayBeMeant = !test.Orders() && !matters(test, seen, field.AsText) // as in level=error

	case isBare && strings.HasPrefix(term.Text, "="):
		p.Text = "no value is " + operand + ", and the extra = is not part of the operator"
		p.Hint = "use one of = != < <= > >=; if you mean the text, put it in double quotes"

	case isBare && continuesOperator(test, term):
		p.Text, p.isMalformed = "there is no such operator, so the values were compared with the text "+operand, true
		p.Hint = "use one of = != < <= > >=; if you mean the text, put it in double quotes"

	case wildcardsMatched && test.Operator == "like":
		p.Text = "no value is like " + operand + ", but some are like " + quote.Word(term.AsPattern.Text)
		p.Hint = `like takes % for any text, and straight quotes; if you mean a * itself, write \*`

	case wildcardsMatched:
		p.Text = "no value is " + operand + ", and % is not a wildcard"
		p.Hint = "the glob " + quote.Word(term.AsPattern.Text) + " matches some values; if you mean the text, put it in double quotes"

	case isBare && looksLikeRegexp && test.Operator == "=":
		p.Text = "no value is " + operand + ", and ~ does not start a regular expression"
		p.Hint = "use a glob like 'name=*ada*', or grep; if you mean the text, put it in double quotes"

	case part >= 0 && term.IsInBrackets() && seen.ArraySeen:
		p.Text = fmt.Sprintf("some values are or contain %s, but do not equal %s", quote.Word(term.AsList[part].Text), operand)
		p.Hint = "to test for elements, write 'FIELD in a,b' or 'FIELD not in a,b'; " +
			"an element that has brackets needs double quotes; for a whole array, take the keys from list"
		p.MayBeMeant = !listSeparator().MatchString(term.Text)

	case part >= 0 && (isBare || term.IsArray()): // '[deleted]' is no list if the field has no arrays
		p.Text = fmt.Sprintf("no value is %s, but some are %s", operand, quote.Word(term.AsList[part].Text))
		p.Hint = "for several values, write 'FIELD in a,b' or 'FIELD not in a,b'; for one value, put it in double quotes"
		p.MayBeMeant = !listSeparator().MatchString(term.Text) // as in "status=not paid"
	}
	return p
}

// continuesOperator reports whether a term begins with what is probably the rest of its operator,
// as in >> 3 and => 10. After =, a text such as <none> is an ordinary value, so only a number or a
// date counts there.
func continuesOperator(test *syntax.Test, term *syntax.Term) bool {
	rest, found := strings.CutPrefix(term.Text, ">")
	if !found {
		rest, found = strings.CutPrefix(term.Text, "<")
	}
	if !found || test.IsNegated || test.Operator == "between" {
		return false
	}
	if test.Operator == "=" && len(test.Terms) == 1 {
		class := field.NewOperand(strings.TrimSpace(rest), field.Bare).Class()
		return class == field.NumberClass || class == field.TimeClass
	}
	return test.Orders()
}

// computesWithNow reports whether a test orders values by a term such as now()-1h. As a text, it
// comes after every date.
func computesWithNow(test *syntax.Test, term *syntax.Term) bool {
	rest, hasNow := strings.CutPrefix(strings.ToLower(term.Text), "now()")
	isArithmetic := hasNow && strings.ContainsAny(rest, "+-")
	return isArithmetic && test.Orders() && term.Quoting == field.Bare
}

// callsFunctionOfField reports whether a term looks like a function of a field. A product counts only
// if the tested field mostly holds numbers, because msg != user*timeout is an ordinary glob.
func callsFunctionOfField(test *syntax.Test, seen *eval.TestObservations, term *syntax.Term) bool {
	if test.IsProduct && 2*seen.Numbers <= seen.Filled {
		return false
	}
	isTestedField := func(name string) bool { // SQL ignores case and allows a table, as in users.EMAIL
		_, column, hasTable := strings.Cut(name, ".")
		return strings.EqualFold(name, test.Field) || (hasTable && strings.EqualFold(column, test.Field))
	}
	return term.Text == test.Expression && (seen.ExpressionFieldSeen || slices.ContainsFunc(test.ExpressionNames, isTestedField))
}

// SQLDifferences returns the documented rules that have selected other keys than SQL would.
func SQLDifferences(tree *syntax.Tree, observed *eval.Observations) (all []Problem) {
	for i, test := range tree.Tests {
		seen := &observed.Tests[i]
		for _, term := range test.Terms {
			matches := seen.Terms[term.ID]
			// Tables often use ? for a missing number, so a lone ? is probably meant literally.
			mayMeanText := matches.TextMatched || term.Text == "?"
			if mayMeanText && matches.OtherMatch != "" {
				all = append(all, Problem{
					Text:       quote.Word(term.Text) + " is in single quotes, so it is a glob, which also matches " + quote.Word(matches.OtherMatch),
					Hint:       "use double quotes for the exact text, or no quotes for the glob",
					MayBeMeant: !matches.TextMatched,
				}.about(test))
			}
		}
		selectsEmpty := seen.SelectedEmpty > 0 && HasKnownField(tree, observed, test)
		if selectsEmpty && !testsForEmpty(tree, test.Field) {
			all = append(all, Problem{
				Text:       "unlike in SQL, an empty field satisfies this test, which selects " + format.HumanPlural(seen.SelectedEmpty, "value"),
				Hint:       "to leave them out, add -w " + quote.Word(test.Field+"!=") + "; if you mean to select them, replace this test with " + withEmptyFields(test, seen),
				MayBeMeant: true,
			}.about(test))
		}
	}
	return all
}

// testsForEmpty reports whether the tree says what to do if the named field is empty.
func testsForEmpty(tree *syntax.Tree, name string) bool {
	isEmpty := func(term *syntax.Term) bool { return term.Operand.Class() == field.EmptyClass }
	return slices.ContainsFunc(tree.Tests, func(test *syntax.Test) bool { return test.Field == name && slices.ContainsFunc(test.Terms, isEmpty) })
}

// withEmptyFields returns a formula that selects the same keys as a negation, but says that empty
// fields are meant. Without its parentheses, its "or" would override an "and" beside it.
func withEmptyFields(test *syntax.Test, seen *eval.TestObservations) string {
	name, text := test.InFormula()
	either := fmt.Sprintf("(%s or %s is null)", text, name)
	if seen.RejectedNull {
		return fmt.Sprintf("(%s and %s)", text, either)
	}
	return either
}
