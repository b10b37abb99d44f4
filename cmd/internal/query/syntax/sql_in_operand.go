package syntax

import (
	"strings"

	"kvsh/cmd/internal/query/search"
	"kvsh/format/field"
)

// The operand of a standalone test may contain spaces and keywords, so "role=admin and not
// lower(name)" is valid: it compares role with one long text. This file recognizes operands that
// were probably meant as SQL, so that package advice can fail the command. It never changes which
// keys are selected.

// HasSQLIn reports whether a term of the test looks like SQL, whatever the values are.
func (test *Test) HasSQLIn(term *Term) bool {
	if !term.MayHoldSQL() {
		return false
	}

	// In "a= and b", the operand of a is missing. But a list may well have the item "Or Yehuda".
	lacksOperand := len(test.Terms) == 1 && leadingJoiner().MatchString(term.Text)
	return lacksOperand || sqlInOperand().MatchString(term.Text)
}

// HasJoiner reports whether an unquoted term has a word or a symbol that could join two tests.
func (term *Term) HasJoiner() bool { return term.MayHoldSQL() && joiner().MatchString(term.Text) }

// MayHoldSQL is a quick test that saves ordinary operands the time to compile the regular
// expressions of this file.
func (term *Term) MayHoldSQL() bool {
	return term.Quoting == field.Bare && strings.ContainsAny(term.Text, " \t\n'\"&|")
}

// secondField returns the first word of the operands that could be the field of a second test, or
// "" if there is none.
func secondField(terms []*Term) string {
	for _, term := range terms {
		if !term.MayHoldSQL() {
			continue
		}
		if match := nameAfterJoiner().FindStringSubmatch(term.Text); match != nil {
			// The dot asks for a member of the value. Without it, every entry would have the second
			// field of "Lock and key".
			return "." + strings.TrimPrefix(match[1], ".")
		}
	}
	return ""
}

// anyJoinerSyntax also matches a single & or | between spaces. These are common in texts, so they
// count only if there is other evidence of a second test.
const anyJoinerSyntax = `(?:` + joinerSyntax + `|\s[&|]\s)`

var (
	joiner        = search.Lazy(anyJoinerSyntax)
	leadingJoiner = search.Lazy(`^(and|or)[\s(]`)

	// nameAfterJoiner captures "name" in "admin and not lower(name)".
	nameAfterJoiner = search.Lazy(anyJoinerSyntax +
		`(?:[\s(!]|not\s|\w+\()*` + // any negations, parentheses and functions
		`([\pL\pN_.]+|"[^"]+")`) // the name, which may be quoted

	// sqlInOperand matches an unquoted operand that looks like SQL whatever the data is.
	sqlInOperand = search.Lazy(strings.Join([]string{
		`^\(*('.*'|".*").`, // text after a closing quote
		joinerSyntax + `.*(` + sqlOperatorSyntax + `)`, // a second test
		`^\w+\('.*'\)$`,          // a function of a string
		`^\(?select\s.*\sfrom\s`, // a subquery
	}, "|"))
)

// sqlOperatorSyntax matches an operator, with enough of its operand to tell it from prose.
const sqlOperatorSyntax = `[=<>]` +
	`|\s(i?like|in)\s*['"(]` + // like 'a', or in (1,2)
	`|\si?like\s+\S*%\S*$` + // like a%
	`|\sis\s+(not\s+)?(null|true|false)\b`
