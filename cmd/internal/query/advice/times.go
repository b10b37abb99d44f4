package advice

import (
	"cmp"
	"strings"

	"kvsh/cmd/internal/query/eval"
	"kvsh/cmd/internal/query/syntax"
	"kvsh/cmd/internal/quote"
	"kvsh/format/field"
)

const bareNowHint = "now is only a word; for the present, write now()"

// hasBareNow reports whether a test orders values by the word now, which probably means the present.
func hasBareNow(test *syntax.Test) bool { return ordersByWord(test, "now") }

// ordersByWord reports whether a test orders values by a word that has no quotes.
func ordersByWord(test *syntax.Test, word string) bool {
	isWord := func(term *syntax.Term) bool {
		return term != nil && term.Quoting == field.Bare && strings.EqualFold(term.Text, word)
	}
	return test.Orders() && (isWord(test.Terms[0]) || isWord(test.Terms[0].UpperBound))
}

// OrdersTimeAsText reports whether the outcome of a test for a value rests on the alphabetical
// order of a time, in which 2100-01-01 comes before the word "today".
func OrdersTimeAsText(test *syntax.Test, seen *eval.TestObservations, o eval.Outcome, value []byte) bool {
	if !test.Orders() {
		return false
	}
	if hasBareNow(test) || ordersByWord(test, "today") {
		if text := field.GetOne(value, test.Field).Text(); field.IsNumber(text) || eval.LooksLikeDate(text) {
			return true
		}
	}
	switch o.Doubt {
	case field.TextOrder:
		return eval.LooksLikeDate(o.Value.Text())
	case field.AsText:
		_, isTime := field.TimeOf(o.Value)
		if hasBareNow(test) || deservesWarning(test, seen, field.AsText) {
			return isTime
		}
		// Most values are words. So a number is more likely an ID than a Unix time, and double quotes say that text is meant.
		return isTime && !field.IsNumber(o.Value.Text()) && test.Terms[0].Quoting != field.DoubleQuoted
	}
	return false
}

// SkippedJob says that a worker has skipped a key because of OrdersTimeAsText.
func SkippedJob(test *syntax.Test, o eval.Outcome, key string) Problem {
	hint := "compare with a time like 2026-11-03, -7d or now(); if text is meant, put it in double quotes"
	if o.Doubt == field.TextOrder {
		var skipped field.Tally
		skipped.Add(key, o.Value)
		hint = cmp.Or(ConversionHint(skipped), hint)
	} else if hasBareNow(test) {
		hint = bareNowHint
	}
	return Problem{Text: "skipping jobs whose time would be compared as text, such as " + quote.Word(key), Hint: hint}.about(test)
}

// HasMisreadTime reports whether a date could not be read, or was compared with the word now.
func HasMisreadTime(test *syntax.Test, seen *eval.TestObservations) bool {
	if hasBareNow(test) {
		return seen.Doubtful[field.AsText].N > 0 && deservesWarning(test, seen, field.AsText)
	}
	return seen.Doubtful[field.Incomparable].IsFigure && test.OrdersTimes()
}
