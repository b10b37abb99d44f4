package advice

import (
	"fmt"
	"slices"
	"strings"

	"kvsh/cmd/internal/message/quote"
	"kvsh/cmd/internal/query/eval"
	"kvsh/cmd/internal/query/search"
	"kvsh/cmd/internal/query/syntax"
	"kvsh/format/field"
)

// This file explains conditions that are valid in kvsh, but mean something else in SQL or another
// language:
//
//	condition              in kvsh, it                  consequence
//	email <> lower(email)  compares with a text         the command fails
//	total <> price * qty   compares with a glob         the command fails
//	score = '?'            compares with a glob         a note, but del, edit and work refuse
//
// operandProblems finds conditions like the first two, and singleQuotedGlobs finds the last. A test
// is one comparison, and a term is one of its operands. The parser has recorded what else each term
// may mean (see syntax/readings.go), and the scan has observed which of these readings fit the data.

// operandProblems returns a problem for each term that has not matched a value, if misreading can
// explain it. A term that has matched (see eval.TermObservations) is taken to be meant as it is
// written.
func operandProblems(test *syntax.Test, seen *eval.TestObservations) (all []Problem) {
	// After =, a term that no value equals selects nothing. After any other operator it may
	// select keys by mistake, so del, edit and work must refuse.
	selectsOtherValues := test.IsNegated || test.Operator != "="
	for _, term := range test.Terms {
		if isListOfStrings(term) && seen.ArraySeen && test.IsNegated {
			// Some values may hold this very text, as after an import from CSV. The arrays still differ.
			all = append(all, Problem{
				Text:     quote.Word(term.Text) + " is a text, which no array equals",
				Hint:     elementsHint,
				isUnsafe: true,
				Verdict:  failIf(!seen.Terms[term.ID].Matched && anyMatched(seen, term.AsList)),
			}.about(test))
			continue
		}
		if seen.Terms[term.ID].Matched {
			continue
		}
		if p, ok := misreading(test, seen, term); ok {
			p.isUnsafe = p.isUnsafe || selectsOtherValues
			all = append(all, p.about(test))
		}
	}
	return all
}

// isListOfStrings reports whether a term is a list of another language in double quotes, such as
// "['admin']". A text such as "[draft]" may well be an element.
func isListOfStrings(term *syntax.Term) bool {
	isForeignList := term.Quoting == field.DoubleQuoted && term.AsList != nil
	return isForeignList && strings.ContainsAny(term.Text, `'"`)
}

const elementsHint = "to test for elements, write 'FIELD in a,b' or 'FIELD not in a,b'"

// misreading explains an operand that no value equals, if it makes sense in the syntax of another
// language. An operand can fit several explanations, and the first one wins: "a or b=c" holds a
// second test, but could also be split like a list.
func misreading(test *syntax.Test, seen *eval.TestObservations, term *syntax.Term) (Problem, bool) {
	if p, ok := meantAsExpression(test, seen, term); ok {
		p.looksLikeExpression = true
		return p, true
	}
	if p, ok := meantAsField(test, seen); ok {
		return p, true
	}
	if p, ok := meantAsOperator(test, term); ok {
		return p, true
	}
	if p, ok := meantAsPattern(test, seen, term); ok {
		return p, true
	}
	return meantAsList(seen, term)
}

// meantAsExpression explains an operand that looks like arithmetic, a formula or a function call.
func meantAsExpression(test *syntax.Test, seen *eval.TestObservations, term *syntax.Term) (p Problem, ok bool) {
	operand := quote.Word(term.Text)
	switch {
	case computesWithNow(test, term):
		p.Text = operand + " was compared as text, because a condition has no arithmetic"
		p.Hint = "write an age instead, such as -1h for an hour ago; if you mean the text, put it in double quotes"

	case looksLikeFormula(test, seen, term):
		p.Text = operand + " was compared as one text, and no value equals it"
		p.Hint = `a formula has no prefix not, arithmetic or function (see "kvsh help where"); if you mean the text, put all of it in quotes`
		if test.IsAlsoFormula {
			p = p.withParenthesesHint(test)
		}
		// In a list, the other items may have selected keys that the intended second test would
		// have rejected. So this is unsafe even after =.
		p.isUnsafe = len(test.Terms) > 1

	case callsFunctionOfField(test, seen, term):
		p.Text = operand + " looks like a function of a field, but was compared as text"
		p.Hint = `a condition has no functions (see "SQL" in "kvsh help queries"); if you mean the text, put it in double quotes`
		if test.IsProduct {
			p.Text = operand + " looks like arithmetic, but was read as a glob"
			p.Hint = `a condition has no arithmetic (see "SQL" in "kvsh help queries"); if you mean the glob, put it in single quotes`
		}

	default:
		return Problem{}, false
	}
	return p, true
}

// looksLikeFormula reports whether the user probably meant a term as more than a text. "Love and
// Death in Venice" is only a text, unless the values have a field called Death.
func looksLikeFormula(test *syntax.Test, seen *eval.TestObservations, term *syntax.Term) bool {
	hasSecondTest := (test.IsAlsoFormula || seen.SecondFieldSeen) && term.HasJoiner()
	return hasSecondTest || test.HasSQLIn(term)
}

// meantAsField explains an operand that is the name of another field, as in price>cost.
func meantAsField(test *syntax.Test, seen *eval.TestObservations) (Problem, bool) {
	if !seen.OperandFieldSeen {
		return Problem{}, false
	}
	return Problem{
		Text: quote.Word(test.OperandField) + " is the name of a field, but was compared as text",
		Hint: "a condition cannot compare two fields; if you mean the text, put it in double quotes",

		// level=error is a correct test of a text, even if the values also have a field "error".
		Verdict: failIf(test.Orders() || stillStands(test, seen, field.AsText)),
	}, true
}

// meantAsOperator explains an operand that begins with the rest of an operator, as in a===1 or
// a>>3.
func meantAsOperator(test *syntax.Test, term *syntax.Term) (p Problem, ok bool) {
	if term.Quoting != field.Bare {
		return Problem{}, false
	}
	operand := quote.Word(term.Text)
	switch {
	case strings.HasPrefix(term.Text, "="):
		p.Text = "no value is " + operand + ", and the extra = is not part of the operator"
	case continuesOperator(test, term):
		p.Text = "there is no such operator, so the values were compared with the text " + operand
		p.isMalformed = true
	default:
		return Problem{}, false
	}
	p.Hint = "use one of = != < <= > >=; if you mean the text, put it in double quotes"
	return p, true
}

// meantAsPattern explains an operand that has the wildcards of another operator, or that looks like
// a regular expression.
func meantAsPattern(test *syntax.Test, seen *eval.TestObservations, term *syntax.Term) (p Problem, ok bool) {
	operand := quote.Word(term.Text)
	matchesAsPattern := term.AsPattern != nil && seen.Terms[term.AsPattern.ID].Matched
	isHomePath := strings.HasPrefix(term.Text, "~/")
	looksLikeRegexp := term.Quoting == field.Bare && strings.HasPrefix(term.Text, "~") && !isHomePath

	switch {
	case matchesAsPattern && test.Operator == "like":
		p.Text = "no value is like " + operand + ", but some are like " + quote.Word(term.AsPattern.Text)
		p.Hint = `like takes % for any text, and straight quotes; if you mean a * itself, write \*`
	case matchesAsPattern:
		p.Text = "no value is " + operand + ", and % is not a wildcard"
		p.Hint = "the glob " + quote.Word(term.AsPattern.Text) + " matches some values; if you mean the text, put it in double quotes"
	case looksLikeRegexp && test.Operator == "=":
		p.Text = "no value is " + operand + ", and ~ does not start a regular expression"
		p.Hint = "use a glob like 'name=*ada*', or grep; if you mean the text, put it in double quotes"
	default:
		return Problem{}, false
	}
	return p, true
}

var listSeparator = search.Lazy(`[,|]|\sor\s`)

// meantAsList explains an operand such as open|paid, if some value equals one of its items.
func meantAsList(seen *eval.TestObservations, term *syntax.Term) (p Problem, ok bool) {
	i := slices.IndexFunc(term.AsList, func(item *syntax.Term) bool { return seen.Terms[item.ID].Matched })
	if i < 0 {
		return Problem{}, false
	}
	operand, item := quote.Word(term.Text), quote.Word(term.AsList[i].Text)

	switch {
	case term.IsInBrackets() && seen.ArraySeen:
		p.Text = fmt.Sprintf("some values are or contain %s, but do not equal %s", item, operand)
		p.Hint = elementsHint + "; for an element that has brackets, use like; for a whole array, take the keys from list"
	case term.Quoting == field.Bare || term.IsArray():
		p.Text = fmt.Sprintf("no value is %s, but some are %s", operand, item)
		p.Hint = "for several values, write 'FIELD in a,b' or 'FIELD not in a,b'; for one value, put it in double quotes"
	default:
		// '[deleted]' is no list if the field has no arrays.
		return Problem{}, false
	}

	// Without a clear separator, the operand may be one value, as in "status=not paid".
	p.Verdict = failIf(listSeparator().MatchString(term.Text))
	return p, true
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
	rest, hasNow := strings.CutPrefix(strings.ToLower(term.Text), "now")
	isArithmetic := hasNow && strings.IndexAny(strings.TrimLeft(rest, "() "), "+-") == 0
	return isArithmetic && test.Orders() && term.Quoting == field.Bare
}

// callsFunctionOfField reports whether a term looks like a function of a field. A product counts only
// if the tested field mostly holds numbers, because msg != user*timeout is an ordinary glob.
func callsFunctionOfField(test *syntax.Test, seen *eval.TestObservations, term *syntax.Term) bool {
	if test.IsProduct && 2*seen.Numbers <= seen.Filled {
		return false
	}

	// SQL ignores the case of a column, and allows a table before it, as in users.EMAIL.
	isTestedField := func(name string) bool {
		_, column, hasTable := strings.Cut(name, ".")
		return strings.EqualFold(name, test.Field) || (hasTable && strings.EqualFold(column, test.Field))
	}
	return term.Text == test.Expression && (seen.ExpressionFieldSeen || slices.ContainsFunc(test.ExpressionNames, isTestedField))
}

// singleQuotedGlobs returns a problem for each glob in single quotes that is probably meant as a
// text, as it would be in SQL, and has matched another value.
func singleQuotedGlobs(test *syntax.Test, seen *eval.TestObservations) (all []Problem) {
	for _, term := range test.Terms {
		matches := seen.Terms[term.ID]

		// Tables often use ? for a missing number, so a lone ? is probably meant literally.
		mayMeanText := matches.TextMatched || term.Text == "?"
		if mayMeanText && matches.OtherMatch != "" {
			all = append(all, Problem{
				Text:     quote.Word(term.Text) + " is in single quotes, so it is a glob, which also matches " + quote.Word(matches.OtherMatch),
				Hint:     "use double quotes for the exact text, or no quotes for the glob",
				Verdict:  failIf(matches.TextMatched),
				isUnsafe: true,
			}.about(test))
		}
	}
	return all
}
