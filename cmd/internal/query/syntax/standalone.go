package syntax

import (
	"regexp"
	"strings"
	"sync"
	"time"

	"kvsh/cmd/internal/message/exit"
	"kvsh/cmd/internal/message/quote"
	"kvsh/cmd/internal/query/search"
)

// A standalone test is an argument of --where that is read as one Test, and not as a formula with
// "and" and "or". Its name and its operand may contain spaces and keywords without any quotes:
//
//	home town=New York           a comparison, which is split at its first operator
//	home town in Rome, New York  a list
//	home town not in (Rome)      a negated list
//
// This file only finds those parts. The functions in operands.go interpret them.

// operators are the comparison operators. Each comes before any shorter one with which it begins.
var operators = []string{"!=", "<>", "<=", ">=", "==", "=", "<", ">"}

// operatorChars are the characters with which an operator can begin.
const operatorChars = "=<>!"

// parseStandalone parses an argument of --where as a standalone test.
func parseStandalone(text string, now time.Time) (*Test, error) {
	if name, list, ok := cutAtIn(text); ok {
		return parseIn(text, name, list, now)
	}
	if name, operator, operand, ok := cutAtOperator(text); ok {
		return parseComparison(text, name, operator, operand, now)
	}

	const hint = "a condition is a field, one of = != < <= > >=, and a value, or like 'status in open,paid'. " +
		"It needs quotes: 'total>100'"
	return nil, exit.Usagef("not a condition: %s", quote.Word(text)).WithHint(hint)
}

// nameInList captures the two sides of NAME in LIST. A name may itself contain " in ", so the
// keyword is the last one before the first comma or double quote.
var nameInList = search.Lazy(`^([^=<>!,"]*[^=<>!,"\s])` + // the name, without its trailing spaces
	`\s+in` +
	`(\s+\S.*|\(.*)$`) // the list, after a space or from its parenthesis on

// cutAtIn splits a test around the keyword "in". A preceding "not" remains part of the name.
func cutAtIn(text string) (name, list string, ok bool) {
	masked := maskQuotedNames(text)

	// An operator makes the test a comparison, unless it may be within a quoted item, as in
	// sign in "<", ">".
	at := strings.IndexAny(masked, operatorChars)
	isComparison := at >= 0 && !strings.ContainsAny(masked[:at], `"'`)
	if isComparison {
		return "", "", false
	}

	match := nameInList().FindStringSubmatch(masked)
	if match == nil {
		return "", "", false
	}
	maskedName, list := match[1], match[2]
	return text[:len(maskedName)], list, true
}

// cutAtOperator splits a test around its first operator, which must follow a name.
func cutAtOperator(text string) (name, operator, operand string, ok bool) {
	at := strings.IndexAny(maskQuotedNames(text), operatorChars)
	if at <= 0 {
		return "", "", "", false
	}
	for _, operator := range operators {
		if operand, ok := strings.CutPrefix(text[at:], operator); ok {
			return text[:at], operator, operand, true
		}
	}
	return "", "", "", false
}

// quotedNames matches the start of a path up to its last name in double quotes, such as
// deps."socket.io" in deps."socket.io".version.
var quotedNames = sync.OnceValue(func() *regexp.Regexp {
	const (
		plainNames = `([^=<>!,"\s]*\.)?`
		quotedName = `"([^"\\]|\\.)*"`
	)
	return regexp.MustCompile(`^\s*(` + plainNames + quotedName + `)+`)
})

// maskQuotedNames overwrites the quoted names at the start of a test with letters, so that nothing
// in them is taken for an operator. The length stays the same: "a=b">1 becomes xxxxx>1.
func maskQuotedNames(text string) string {
	if !strings.Contains(text, `"`) {
		return text
	}
	n := len(quotedNames().FindString(text))
	return strings.Repeat("x", n) + text[n:]
}

// parseIn returns the test for the parts that cutAtIn has found in text.
func parseIn(text, name, list string, now time.Time) (*Test, error) {
	name, isNegated := cutFinalNot(strings.TrimSpace(name))
	test := &Test{Text: text, Field: name, IsNegated: isNegated, IsSQLNegation: isNegated}
	return test, test.setList(list, now)
}

// cutFinalNot removes the keyword "not" from the end of a name. By itself, "not" is a name.
func cutFinalNot(name string) (before string, found bool) {
	words := strings.Fields(name)
	if len(words) < 2 || !strings.EqualFold(words[len(words)-1], "not") {
		return name, false
	}
	return strings.TrimSpace(name[:len(name)-len("not")]), true
}
