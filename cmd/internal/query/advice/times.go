package advice

import (
	"cmp"
	"slices"
	"strings"

	"kvsh/cmd/internal/message/quote"
	"kvsh/cmd/internal/query/eval"
	"kvsh/cmd/internal/query/syntax"
	"kvsh/format/field"
)

// A time is compared as text if the operand is a word, or if kvsh can read the format of neither
// the value nor the operand. The result may then have nothing to do with time: due<today is true
// for 2100-01-01, because digits sort before letters. A worker would run such a job too early. This
// file lets the worker detect that for one job at a time, without waiting for the end of a scan.
//
// A test is one comparison of --where, and its terms are its operands. It "orders" values if its
// operator is <, <=, >, >= or between.

// ordersByWord reports whether a test orders values by a word that has no quotes.
func ordersByWord(test *syntax.Test, word string) bool {
	isWord := func(term *syntax.Term) bool {
		return term != nil && term.Quoting == field.Bare && strings.EqualFold(term.Text, word)
	}
	return test.Orders() && (isWord(test.Terms[0]) || isWord(test.Terms[0].UpperBound))
}

// IsJobReliable reports whether the job that the machine has just selected meets the conditions even
// without the tests that have compared a time as text, or whose field is misspelled. value is the
// value of that job.
func (j *Judge) IsJobReliable(value []byte) bool {
	return j.Tree.Formula.Holds(func(test *syntax.Test) bool {
		if !j.Machine.Outcomes[test.ID].IsTrue || j.ordersTimeAsText(test, value) {
			return false
		}
		isMisspelled := !j.seen(test).FieldSeen && SimilarField(value, test.Field) != ""
		return !isMisspelled
	})
}

// ordersTimeAsText reports whether the outcome of a test rests on the alphabetical order of a time.
// value is the value that the machine has just tested.
func (j *Judge) ordersTimeAsText(test *syntax.Test, value []byte) bool {
	if !test.Orders() {
		return false
	}

	// The word today shows that the user means times, so any number or date counts.
	if ordersByWord(test, "today") {
		if text := field.GetOne(value, test.Field).Text(); field.IsNumber(text) || eval.LooksLikeDate(text) {
			return true
		}
	}

	o, seen := j.Machine.Outcomes[test.ID], j.seen(test)
	switch o.Caveat {
	case field.TextOrder:
		// The value has a form that kvsh does not order, such as 01/31/26. Amounts and versions
		// have this caveat too, but are not times.
		return eval.LooksLikeDate(o.Value.Text())
	case field.AsText:
		if ordersByWord(test, "now") {
			return stillStands(test, seen, field.AsText)
		}
		// A number or a time was compared with a word.
		_, isTime := field.TimeOf(o.Value)
		if stillStands(test, seen, field.AsText) {
			return isTime
		}
		// Most values are words, or the operand has matched one. So a number is more likely an ID
		// than a Unix time, and double quotes say that text is meant.
		return isTime && !field.IsNumber(o.Value.Text()) && test.Terms[0].Quoting != field.DoubleQuoted
	}
	return false
}

// SkippedTimes is for a job that the machine has just tested, and that a worker leaves out. It
// returns a warning for each test that has compared a time as text, and could have changed the result.
func (j *Judge) SkippedTimes(key string, value []byte) (all []Problem) {
	j.Machine.EachRelevantTest(func(test *syntax.Test) {
		if !j.ordersTimeAsText(test, value) {
			return
		}

		p := Problem{
			Text:    "skipping jobs whose time would be compared as text, such as " + quote.Word(key),
			Hint:    "compare with a time like 2026-11-03, -7d or now(); if text is meant, put it in double quotes",
			Verdict: Warn,
		}
		if o := j.Machine.Outcomes[test.ID]; o.Caveat == field.TextOrder {
			var skipped field.Tally
			skipped.Add(key, o.Value)
			p.Hint = cmp.Or(ConversionHint(skipped, Database), p.Hint)
		}
		all = append(all, p.about(test))
	})
	return all
}

// HasMisreadTime reports whether a test that is not yet reported has compared a time with a value
// that looks like a date or a number, but cannot be read as a time.
func (j *Judge) HasMisreadTime() bool {
	return slices.ContainsFunc(j.Tree.Tests, func(test *syntax.Test) bool {
		hasUnreadFigure := j.seen(test).WithCaveat[field.Incomparable].IsFigure
		return hasUnreadFigure && test.OrdersTimes() && !j.IsReported[test]
	})
}
