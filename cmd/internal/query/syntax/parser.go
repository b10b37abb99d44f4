package syntax

import (
	"cmp"
	"regexp"
	"slices"
	"strings"
	"sync"
	"time"
	"unicode"

	"kvsh/cmd/internal/message/exit"
	"kvsh/cmd/internal/message/quote"
	"kvsh/format/field"
)

// This file parses formulas: arguments of --where that may join several tests, such as "total>100
// and (city=Rome or city is null)". Keywords are not case-sensitive.
//
//	formula     = conjunction { "or" conjunction }
//	conjunction = factor { "and" factor }
//	factor      = "(" formula ")" | test
//	test        = name operator operand
//	            | name [ "not" ] "in" list
//	            | name [ "not" ] ( "like" | "ilike" ) operand
//	            | name [ "not" ] "between" operand "and" operand
//	            | name "is" [ "not" ] "null"
//	list        = "(" operand { "," operand } ")" | operand "," operand { "," operand }
//	            | "[" number "]"
//
// A name or an operand is one word, or is quoted. An operand may also be now(). The parser only
// finds where each begins and ends. The functions in operands.go interpret them, so a test means
// the same in a formula as it does alone.
//
// An argument that does not fit this grammar may still be a single test with spaces in it, such as
// "city=New York". ambiguity.go decides that, from the state that the parser is left in.

// maxDepth limits the nesting of parentheses.
const maxDepth = 100

// A parser reads a formula by recursive descent. Its methods do not return syntax errors. They set
// failed instead, after which no method consumes any more text.
type parser struct {
	rest  string // the unread text, which never begins with white space
	now   time.Time
	depth int // the number of open parentheses

	tests        []*Test // the tests read so far; an element may be nil if err is set
	firstOperand string  // the first operand of the first test, with its quotes; "" for "is null"
	lastFactor   string  // the text from the start of the latest factor
	hasNullTest  bool    // some test is "is null" or "is not null"
	failed       bool    // the text is not a complete formula
	err          error   // the first error in a well-formed test, or too deep a nesting
}

func (p *parser) parse(text string) Formula {
	p.rest = strings.TrimLeftFunc(text, unicode.IsSpace)
	f := p.formula()
	p.require(p.rest == "")
	return f
}

// LastTest returns the test that is being typed at the end of an unfinished argument of --where,
// for tab completion. For "a=1 and b", that is "b".
func LastTest(text string) string {
	var p parser
	p.parse(text)
	if p.lastFactor == "" && strings.TrimRightFunc(text, unicode.IsLetter) != text {
		// The text ends in "and" or "or", and the next test does not begin before a space follows.
		return text
	}
	return p.lastFactor
}

func (p *parser) formula() Formula     { return p.series("or", p.conjunction) }
func (p *parser) conjunction() Formula { return p.series("and", p.factor) }

// series reads one or more parts with a keyword between them.
func (p *parser) series(keyword string, part func() Formula) Formula {
	parts := []Formula{part()}
	for p.keyword(keyword) {
		parts = append(parts, part())
	}
	if len(parts) == 1 {
		return parts[0]
	}
	return Formula{Parts: parts, IsOr: keyword == "or"}
}

func (p *parser) factor() Formula {
	p.lastFactor = p.rest
	if !p.symbol("(") {
		return p.test()
	}

	p.depth++
	if p.isTooDeep() {
		p.failed, p.err = true, exit.Usagef("parentheses are nested more than %d levels deep", maxDepth)
		return Formula{}
	}
	f := p.formula()
	if p.require(p.symbol(")")) {
		p.depth--
	}
	return f
}

func (p *parser) isTooDeep() bool { return p.depth > maxDepth }

func (p *parser) test() Formula {
	start := p.rest
	name := p.token(nameLength(p.rest))
	test, err := p.predicate(start, name)
	if !p.failed {
		p.tests, p.err = append(p.tests, test), cmp.Or(p.err, err)
	}
	return Formula{Test: test}
}

// predicate reads the part of a test that follows the name. start is the text from the name on.
func (p *parser) predicate(start, name string) (*Test, error) {
	// p.symbol consumes the operator that it finds.
	if i := slices.IndexFunc(operators, p.symbol); i >= 0 {
		operand := p.operand()
		return parseComparison(p.since(start), name, operators[i], operand, p.now)
	}

	if p.keyword("is") {
		operator := "="
		if p.keyword("not") {
			operator = "!="
		}
		p.require(p.keyword("null"))
		p.hasNullTest = true
		return parseComparison(p.since(start), name, operator, "", p.now)
	}

	isNegated := p.keyword("not")
	test := &Test{Field: name, IsNegated: isNegated, IsSQLNegation: isNegated}
	switch {
	case p.keyword("in"):
		list := p.list()
		test.Text = p.since(start)
		return test, test.setList(list, p.now)
	case p.keyword("between"):
		low := p.operand()
		p.require(p.keyword("and"))
		high := p.operand()
		test.Text = p.since(start)
		return test, test.setBounds(low, high, p.now)
	}

	ignoresCase := p.keyword("ilike")
	p.require(ignoresCase || p.keyword("like"))
	pattern := p.operand()
	test.Text = p.since(start)
	return test, test.setLike(pattern, ignoresCase)
}

// list reads the list after "in", and returns its text. A single operand needs parentheses, unless
// it is a number in brackets. Otherwise "Death in Venice" would be a test.
func (p *parser) list() string {
	start := p.rest
	isEnclosed := p.symbol("(")
	first := p.operand()
	hasComma := false
	for p.symbol(",") {
		p.operand()
		hasComma = true
	}

	if isEnclosed {
		p.require(p.symbol(")"))
	}
	if !isEnclosed && !hasComma {
		p.require(isNumberInBrackets(first))
		if len(p.tests) == 0 {
			// Let ambiguity.go see the number, and not a word that begins with a bracket.
			p.firstOperand = strings.Trim(first, "[]")
		}
	}
	return p.since(start)
}

// operand consumes an operand, and returns it with its quotes.
func (p *parser) operand() string {
	operand := p.token(operandLength(p.rest))
	if len(p.tests) == 0 && p.firstOperand == "" {
		p.firstOperand = operand
	}
	return operand
}

// keyword consumes a keyword if it comes next as a whole word.
func (p *parser) keyword(word string) bool {
	n := wordLength(p.rest, `()'"`)
	return strings.EqualFold(p.rest[:n], word) && p.token(n) != ""
}

// symbol consumes an operator or a punctuation mark if it comes next.
func (p *parser) symbol(text string) bool {
	return strings.HasPrefix(p.rest, text) && p.token(len(text)) != ""
}

// token consumes and returns the next n bytes. It is a syntax error if n is 0.
func (p *parser) token(n int) string {
	if !p.require(n > 0) {
		return ""
	}
	token := p.rest[:n]
	p.rest = strings.TrimLeftFunc(p.rest[n:], unicode.IsSpace)
	return token
}

// require records a syntax error unless ok is true. It reports whether there has been none so far.
func (p *parser) require(ok bool) bool {
	p.failed = p.failed || !ok
	return !p.failed
}

// since returns the text that has been consumed after start, which is an earlier value of p.rest.
func (p *parser) since(start string) string { return strings.TrimSpace(start[:len(start)-len(p.rest)]) }

func (p *parser) syntaxError(text string) error {
	err := exit.Usagef("%s: the condition is incomplete", quote.Word(text))
	if p.rest != "" {
		err = exit.Usagef("cannot read the condition at %s", quote.Word(p.rest))
	}
	return err.WithHint(`write it like "total>100 and (city='New York' or name not like 'A%')"; see "kvsh help where"`)
}

// path matches a name that contains double quotes, such as deps."socket.io".
var path = sync.OnceValue(func() *regexp.Regexp {
	const name = `("([^"\\]|\\.)*"|[^\s.()'",;=<>!]*)`
	return regexp.MustCompile(`^` + name + `(\.` + name + `)*`)
})

// nameLength returns the length of the name with which text begins, or 0.
func nameLength(text string) int {
	n := wordLength(text, `()'",;=<>!`)
	if strings.HasPrefix(text[n:], `"`) {
		return len(path().FindString(text))
	}
	return n
}

// operandLength returns the length of the operand with which text begins, or 0.
func operandLength(text string) int {
	if startsWithQuote(text) {
		return quotedLength(text)
	}
	if n := len(nowCall); len(text) >= n && strings.EqualFold(text[:n], nowCall) {
		return n
	}
	word := text[:wordLength(text, `()",;=<>`)]
	// && and || do not join tests. But the user probably expects them to, so they must not pass as
	// part of an operand either.
	if strings.Contains(word, "&&") || strings.Contains(word, "||") {
		return 0
	}
	return len(word)
}

// IsWord reports whether a text can be an operand of a formula without quotes.
func IsWord(text string) bool { return !startsWithQuote(text) && operandLength(text) == len(text) }

// wordLength returns the length of text up to the first white space or delimiter.
func wordLength(text, delimiters string) int {
	n := strings.IndexFunc(text, func(r rune) bool { return unicode.IsSpace(r) || strings.ContainsRune(delimiters, r) })
	if n < 0 {
		return len(text)
	}
	return n
}

// InFormula returns the field name and the text of a negated test, spelled so that a hint can use
// them in a formula. A test that stands alone may have spaces without quotes, which a formula does
// not allow. So home town<>New York becomes "home town" not in ('New York').
func (test *Test) InFormula() (name, text string) {
	var p parser
	p.parse(test.Text)
	if !p.failed && len(p.tests) == 1 {
		return test.Field, strings.TrimSpace(test.Text)
	}

	// Quote each name of the path separately, so that its dots remain separators.
	name = test.Field
	if nameLength(name) < len(name) {
		name = `"` + strings.ReplaceAll(name, ".", `"."`) + `"`
	}

	var operands []string
	for _, term := range test.Terms {
		switch {
		case term.Quoting == field.DoubleQuoted:
			operands = append(operands, `"`+term.Text+`"`)
		case term.Quoting == field.Bare && IsWord(term.Text):
			operands = append(operands, term.Text)
		default:
			operands = append(operands, "'"+strings.ReplaceAll(term.Text, "'", "''")+"'")
		}
	}
	return name, name + " not in (" + strings.Join(operands, ",") + ")"
}
