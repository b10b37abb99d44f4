package format

import (
	"bytes"
	"regexp"
	"strings"
	"sync"
	"unicode"
)

// A spreadsheet that opens a CSV file converts whatever looks like a number or a date, and runs
// whatever looks like a formula. This file predicts which fields are affected. A sheet is CSV in
// which those fields are protected; see Options.Sheet.

// SheetMark precedes a text in a sheet that a spreadsheet would otherwise convert, as in '007.
const SheetMark = '\''

// SheetName returns the name of a column of a sheet without its SheetMark. mayBeFirst says that it
// may have been exported as the first column, whose name is always marked. Older sheets mark no
// other name, so if a later name begins with an apostrophe that it would not have needed, the
// apostrophe is part of the name.
func SheetName(written string, mayBeFirst bool) string {
	name, isMarked := strings.CutPrefix(written, string(SheetMark))
	if isMarked && (mayBeFirst || needsMark([]byte(name))) {
		return name
	}
	return written
}

// needsMark reports whether a spreadsheet might not keep a field as text. It errs on the safe side:
// any field that does not begin with a letter counts.
func needsMark(b []byte) bool {
	if len(b) == 0 {
		return false
	}
	afterWord := bytes.TrimLeftFunc(b, unicode.IsLetter)
	startsWithLetter := len(afterWord) < len(b)
	if !startsWithLetter {
		return true
	}

	// A word before a number may be a date, such as Mar 1.
	rest := bytes.TrimLeft(afterWord, " -./,")
	mayBeDate := len(rest) > 0 && isDigit(rest[0])
	return mayBeDate || bytes.EqualFold(b, []byte("true")) || bytes.EqualFold(b, []byte("false"))
}

func isDigit(c byte) bool { return '0' <= c && c <= '9' }

// IsFormula reports whether a spreadsheet that opens a CSV file takes a field for a formula.
// A sign and a digit are not enough, because amounts and phone numbers begin that way too:
//
//	formulas:      =1  @A1  -A1  -2+3  -2-A1
//	not formulas:  -5  -1e+06  -9.8 m/s^2  +1(555)555-0100
func IsFormula(b []byte) bool {
	if len(b) < 2 {
		return false
	}
	first, rest := b[0], b[1:]
	if first != '+' && first != '-' {
		return strings.IndexByte("=@\t\r", first) >= 0
	}
	if !isDigit(rest[0]) {
		return true
	}
	return hasOperatorAfterNumbers(rest) && calculation().Match(rest)
}

// hasOperatorAfterNumbers skips the numbers and punctuation at the start of b, and reports whether
// they end at an operator. It rules out amounts, phone numbers and lists of numbers much faster
// than the regular expression does.
func hasOperatorAfterNumbers(b []byte) bool {
	const (
		numberCharacters = "0123456789.,:%)-/"
		operators        = "+*^&=<>"
	)

	var previous byte
	for _, c := range b {
		// The plus signs in 1e+06 and in 33.9,+18.4 are not operators.
		isExponent := (c == 'e' || c == 'E') && isDigit(previous)
		isSign := c == '+' && (previous == 'e' || previous == ',')
		switch {
		case c == ' ', c == '\t', c == '(':
			// These do not count as the previous character.
		case isExponent:
			previous = 'e'
		case isSign, strings.IndexByte(numberCharacters, c) >= 0:
			previous = c
		default:
			// A minus sign or slash is an operator only if no number follows it, as in 2-A1.
			followsOperator := previous == '-' || previous == '/'
			return followsOperator || strings.IndexByte(operators, c) >= 0
		}
	}
	return false
}

// calculation matches a formula that starts with a digit. Minus signs, slashes and brackets between
// numbers do not count, because phone numbers have them too.
var calculation = sync.OnceValue(func() *regexp.Regexp {
	const (
		numbers  = `[\d.]+(?:[eE][-+]?\d+)?%?(?:[-/( ]+[\d.]+\)*)*`
		operator = ` *[-+*/^&=<>]+[ (]*`

		arithmetic = numbers + `(?:\+| +\+ | *[*^&]) *-?[\w("$.]` // 2+3
		reference  = numbers + operator + `\$?[A-Z]{1,3}\$?\d`    // 2-A1
		call       = `.*` + operator + `@?[A-Za-z][\w.]*[(|]`     // 2-SUM(A1) or 2-cmd|x
	)
	return regexp.MustCompile(`^(?:` + arithmetic + `|` + reference + `|` + call + `)`)
})
