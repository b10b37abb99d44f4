package syntax

import (
	"cmp"
	"errors"
	"strings"
	"time"

	"kvsh/cmd/internal/message/exit"
	"kvsh/cmd/internal/message/quote"
	"kvsh/cmd/internal/query/glob"
	"kvsh/cmd/internal/query/search"
	"kvsh/cmd/internal/times"
	"kvsh/format/field"
)

// This file builds a Test, such as total>100, from its name, its operator and the text of its
// operands. Each operand becomes a Term, which is a number, a time, a text or a glob. Both the
// parser of formulas and the parser of standalone tests come here, so a test means the same in
// both.
//
//	total>100              parseComparison  one term
//	total between 1 and 9  setBounds        one term, which has an UpperBound
//	status in open,paid    setList          the operator =, with a term for each item
//
// The parameter now is the time for which now() stands, and from which ages such as -7d count back.

// parseComparison returns the test that compares a field with one operand. text is the whole test,
// for messages.
func parseComparison(text, name, operator, operand string, now time.Time) (*Test, error) {
	test := &Test{Text: text, Field: strings.TrimSpace(name)}
	test.setOperator(operator)

	operand, quoting := unquote(operand)
	if quoting == field.Bare && holdsSecondTest(operand) {
		return nil, exit.Usagef("%s: a comma does not join tests", quote.Word(text)).
			WithHint(`write 'a=1 and b=2' or 'a=1 or b=2'; a value with an = needs quotes: 'name="a, b=c"'`)
	}
	if operand == "" && test.Operator != "=" {
		return nil, exit.Usagef("%s: the value is missing", quote.Word(text))
	}
	if err := test.addTerm(operand, quoting, now); err != nil {
		return nil, err
	}

	// price>cost compares price with the word "cost". If the values turn out to have a field of
	// that name, package advice says that a test cannot compare two fields.
	if test.Terms[0].mayBeFieldName() && operand != test.Field {
		test.OperandField = operand
	}
	return test, nil
}

// setOperator sets the operator of a comparison. All spellings of equality and inequality become =.
func (test *Test) setOperator(operator string) {
	switch operator {
	case "==":
		test.Operator = "="
	case "!=", "<>":
		test.Operator = "="
		test.IsNegated = true
		test.IsSQLNegation = operator == "<>"
	default:
		test.Operator = operator
	}
}

// secondTest finds the start of another test in an operand, such as ", b=" or " and b<".
var secondTest = search.Lazy(`(\s(and|or|&&|\|\|)\s+|,\s*)` + // a joining word, or a comma
	`[\w.]+\s*[=<>!]`) // a name and its operator

func holdsSecondTest(operand string) bool {
	// The first check saves ordinary operands the time to compile the regular expression.
	return strings.ContainsAny(operand, operatorChars) && secondTest().MatchString(operand)
}

// mayBeFieldName reports whether a term is an unquoted text without wildcards.
func (term *Term) mayBeFieldName() bool {
	return term.Quoting == field.Bare && term.Glob == nil && term.Operand.Class() == field.TextClass
}

// setBounds completes a test with "between".
func (test *Test) setBounds(low, high string, now time.Time) error {
	lower, err := parseComparison(test.Text, test.Field, ">=", low, now)
	if err != nil {
		return err
	}
	upper, err := parseComparison(test.Text, test.Field, "<=", high, now)
	if err != nil {
		return err
	}

	test.Operator = "between"
	test.Terms = lower.Terms
	test.Terms[0].UpperBound = upper.Terms[0]
	test.OperandField = cmp.Or(lower.OperandField, upper.OperandField)
	return nil
}

// setList completes a test with "in".
func (test *Test) setList(list string, now time.Time) error {
	test.Operator = "="
	for _, item := range splitList(trimEnclosure(list)) {
		operand, quoting := unquote(item)
		if quoting == field.Bare {
			if err := test.checkUnquotedItem(operand); err != nil {
				return err
			}
		}
		if err := test.addTerm(operand, quoting, now); err != nil {
			return err
		}
	}
	return nil
}

// trimEnclosure removes the parentheses or brackets around a list. It keeps brackets that are the
// set of a glob, as in [1-2] and [AB].
func trimEnclosure(list string) string {
	list = strings.TrimSpace(list)
	hasParentheses := strings.HasPrefix(list, "(") && strings.HasSuffix(list, ")")
	hasBrackets := strings.HasPrefix(list, "[") && strings.HasSuffix(list, "]")
	isArray := hasBrackets && (strings.ContainsAny(list, `,"'`) || isNumberInBrackets(list))
	if hasParentheses || isArray {
		return list[1 : len(list)-1]
	}
	return list
}

// isNumberInBrackets reports whether text is an array of one number, such as [12].
func isNumberInBrackets(text string) bool {
	text, isOpened := strings.CutPrefix(text, "[")
	text, isClosed := strings.CutSuffix(text, "]")
	return isOpened && isClosed && field.IsNumber([]byte(strings.TrimSpace(text)))
}

// checkUnquotedItem refuses an item of a list that is probably a mistake.
func (test *Test) checkUnquotedItem(item string) error {
	if item == "" {
		// The most likely cause is an unset shell variable.
		return exit.Usagef("%s: a value in the list is empty", quote.Word(test.Text)).
			WithHint(`null matches an empty field, and "" also a missing one`)
	}
	if startsWithQuote(item) || strings.ContainsAny(item, `"=<>`) {
		return exit.Usagef("%s: cannot read the value %s", quote.Word(test.Text), quote.Word(item)).
			WithHint(`commas separate the values, and quotes go around a whole value: 'city in "Rome, Italy",Oslo'`)
	}
	return nil
}

// nowCall is the operand for the present, in any letter case. Without its parentheses, now is
// the present only beside a time, and an ordinary word beside other words.
const nowCall = "now()"

// addTerm adds an operand, given without its quotes, to a test whose Operator is set.
func (test *Test) addTerm(text string, quoting field.Quoting, now time.Time) error {
	// An operand need not be a time, so the other errors of ParseTime do not matter.
	if _, err := times.ParseTime(text); errors.Is(err, times.ErrLocalTime) {
		return err
	}

	isEquality := test.Operator == "="
	term := newTerm(text, quoting, now)
	if isEquality {
		if err := term.setGlobs(); err != nil {
			return test.globError(text, err)
		}
		if term.IsArray() {
			test.addArray(term)
		}
	}

	// After = and !=, now stays a text. No stored time equals the present, but a table of column
	// defaults has that text.
	isWord := strings.EqualFold(text, "now")
	namesPresent := isWord || strings.EqualFold(text, nowCall)
	if namesPresent && quoting == field.Bare && test.Orders() {
		if isWord {
			term.AsWord = term.Operand
		}
		term.Operand = field.InstantOperand(text, now)
		term.isNow = true
	}

	test.addReadings(term, now)
	test.Terms = append(test.Terms, term)
	return nil
}

// globError adds a hint to the error about a malformed glob.
func (test *Test) globError(pattern string, err error) error {
	if strings.HasSuffix(pattern, "[]") {
		return exit.Usagef("%s: in a glob, [] is an empty set", quote.Word(test.Text)).
			WithHint(`an empty array equals the empty operand, as in 'tags=' or 'tags!='; double quotes ask for the text`)
	}
	return exit.Usagef("%s: %v", quote.Word(test.Text), err).WithHint("double quotes turn off the glob")
}

func newTerm(text string, quoting field.Quoting, now time.Time) *Term {
	return &Term{Text: text, Quoting: quoting, Operand: newOperand(text, quoting, now)}
}

// newOperand is like field.NewOperand, but also reads ages such as -7d.
func newOperand(text string, quoting field.Quoting, now time.Time) *field.Operand {
	operand := field.NewOperand(text, quoting)
	age, hasMinus := strings.CutPrefix(text, "-")
	if !hasMinus || operand.Class() != field.TextClass {
		return operand
	}
	duration, err := times.ParseDuration(age)
	if err != nil {
		return operand
	}
	return field.InstantOperand(text, now.Add(-duration))
}

// setGlobs makes an operand of = a glob if it has a wildcard or a backslash, and is not in double
// quotes. It also sets QuotedGlob and BracketGlob, the other readings of a glob. It fails if the
// glob is malformed.
func (term *Term) setGlobs() error {
	if term.Quoting == field.DoubleQuoted {
		if strings.ContainsAny(term.Text, "*?") {
			term.QuotedGlob = []byte(term.Text)
		}
		return nil
	}
	if !strings.ContainsAny(term.Text, `*?[\`) {
		return nil
	}

	term.Glob = []byte(term.Text)
	if escaped := escapeBrackets(term.Text); escaped != term.Text {
		term.BracketGlob = []byte(escaped)
	}
	return glob.Check(term.Glob)
}

// escapeBrackets returns a glob in which each [ stands for itself. It keeps existing escapes.
func escapeBrackets(pattern string) string {
	return strings.NewReplacer(`\\`, `\\`, `\[`, `\[`, `[`, `\[`).Replace(pattern)
}
