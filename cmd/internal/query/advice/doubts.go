package advice

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"kvsh/cmd/internal/message/notice"
	"kvsh/cmd/internal/message/quote"
	"kvsh/cmd/internal/query/eval"
	"kvsh/cmd/internal/query/syntax"
	"kvsh/format"
	"kvsh/format/field"
)

// A field.Caveat is a reason why one comparison may not be what the user meant, such as "NA" against
// a number. During a scan, package eval counts the values with each caveat in a field.Tally, which
// also keeps one of them as an example. This file decides which caveats become doubts, and so fail
// the command. It answers three questions about each:
//
//	stillStands     Is it worth a message, now that all values are known?
//	provesMistake   Is it so suspicious that the command fails?
//	describeCaveat  What does the message say?
//
// A test is one comparison of --where, such as total>5, and its terms are its operands.

// caveatProblems returns a problem for each caveat of a test that still stands.
func (j *Judge) caveatProblems(test *syntax.Test) (all []Problem) {
	seen := j.seen(test)
	for caveat := range field.CaveatCount {
		if seen.WithCaveat[caveat].N == 0 || !stillStands(test, seen, caveat) {
			continue
		}

		p := j.describeCaveat(test, caveat)
		p.isUnsafe = seen.RiskySelected[caveat].N > 0
		p.isAboutData = caveat == field.Incomparable
		switch {
		case !provesMistake(test, seen, caveat):
			p.Verdict = Note
		case caveat == field.Keyword && isOrdinaryNone(test):
			p.Verdict = FailIfStrict
		case p.isAboutData && j.IsForWorker:
			p.Verdict = Warn
		}
		all = append(all, p.about(test))
	}
	return all
}

// stillStands reports whether a caveat still stands, now that all values are known.
func stillStands(test *syntax.Test, seen *eval.TestObservations, caveat field.Caveat) bool {
	someTermMatched := anyMatched(seen, test.Terms)
	affectsMostValues := 2*seen.CountByCaveat[caveat] > seen.Filled

	// A word is compared with now as text. That is right if the field holds nothing but words.
	if ordersByWord(test, "now") && (caveat == field.AsText || caveat == field.Incomparable) {
		hasTimes := seen.CountByCaveat[field.AsText]+seen.CountByCaveat[field.Incomparable] < seen.Filled
		return hasTimes || seen.WithCaveat[field.Incomparable].MayHoldNumbers()
	}

	switch caveat {
	case field.Incomparable:
		// code=200 may be meant for "200 OK" too, but hardly if some value is 200 itself.
		equatesNumber := !test.Orders() && test.Terms[0].Operand.Class() == field.NumberClass
		isHarmless := seen.RiskySelected[caveat].N == 0 && !provesMistake(test, seen, caveat)
		return !equatesNumber || !someTermMatched || !isHarmless
	case field.Keyword:
		// x=NULL is right if some value is the text NULL.
		return !someTermMatched
	case field.AsText:
		// age=NA is right if some ages are NA. title>=M is right even if one film is called 300.
		return !someTermMatched && affectsMostValues
	case field.YearOrNumber:
		// In created>2025, the year is compared as a number. That is suspicious only if the field
		// seems to hold Unix times.
		return affectsMostValues || namesTime(test.Field)
	case field.Brackets:
		// The brackets in [bot] are taken to be meant as the set of a glob, unless some value
		// contains these very brackets.
		return slices.ContainsFunc(test.Terms, func(term *syntax.Term) bool { return seen.Terms[term.ID].BracketsMatched })
	}
	return true
}

// provesMistake reports whether a caveat points to a mistake, as opposed to something that a correct
// query meets in ordinary data. Only then does the command fail.
func provesMistake(test *syntax.Test, seen *eval.TestObservations, caveat field.Caveat) bool {
	tally := seen.WithCaveat[caveat]
	switch caveat {
	case field.Incomparable:
		// total>5 may well meet NA, and zip=12345 a foreign postal code. But total>5 misses "$90",
		// and so does total=90.
		missesNumbers := test.Orders() && tally.IsFigure
		return missesNumbers || seen.MissedMatches.N > 0 || tally.IsUnreadable
	case field.AsText:
		// age=NA is right even before any age is missing, but age>NA does not order numbers.
		return test.Orders()
	case field.TextOrder:
		// price>$20 gives the right answer as long as every price has two digits.
		return seen.WidthsDiffer || IsUnsortableTime(tally)
	case field.Spelling, field.QuotedGlob:
		// An operand is probably right if the data also has it as it is written.
		isUnmatched := func(term *syntax.Term) bool { return !seen.Terms[term.ID].Matched }
		return slices.ContainsFunc(test.Terms, isUnmatched)
	case field.LetterCase, field.OtherElement:
		// The test behaves as documented, so a correct query can have these caveats.
		return false
	}
	return true
}

// isOrdinaryNone reports whether the only operand is none in lower case. Unlike None and NULL, that
// is a common value, as in auth=none, which no record need have on a given day.
func isOrdinaryNone(test *syntax.Test) bool {
	return len(test.Terms) == 1 && test.Terms[0].Text == "none"
}

// namesTime reports whether the name of a field suggests that it holds times.
func namesTime(name string) bool {
	lower := strings.ToLower(name)
	lastWord := lower[strings.LastIndexAny(lower, "._- ")+1:]
	mentions := func(word string) bool { return strings.Contains(lower, word) }
	return lastWord == "at" || lastWord == "ts" || strings.HasSuffix(name, "At") ||
		slices.ContainsFunc([]string{"time", "date", "created", "modified", "expir", "epoch"}, mentions)
}

// describeCaveat returns the text and the hint for the values that have a caveat.
func (j *Judge) describeCaveat(test *syntax.Test, caveat field.Caveat) (p Problem) {
	seen := j.seen(test)
	t := seen.WithCaveat[caveat]
	values, example := format.HumanPlural(t.N, "value"), Example(t)
	switch caveat {
	case field.Spelling:
		p.Text = "the same number is spelled differently in " + values + example
		p.Hint = "a code like 03 equals only itself; double quotes compare the exact text, and >= with <= the number"
	case field.TrailingZeros:
		p.Text = "a zero at the end counts in a version, but not in an amount; that decides the result for " + values + example
		p.Hint, p.Commands = textOrNumberHint(j.Tree, test)
	case field.YearOrNumber:
		p.Text = "the year was compared as a number with " + values + " that may be Unix time" + example
		p.Hint = "name a month to compare times, as in 'created>=2026-01'"
	case field.AsText:
		p.Text = "the field holds numbers or times, but " + values + " had to be compared as text" + example
		p.Hint = "write a number like 1200.5, or a time like 2026-11-03 or -7d; after = and !=, double quotes force a text comparison"
		if ordersByWord(test, "now") {
			p.Hint = "write now() for the present, which no word precedes or follows"
		}
	case field.Keyword:
		p.Text = "no value has exactly this text, but it may be meant to match " + values + example
		p.Hint = "null, in lower case, matches an empty field, and FIELD= also a missing one; true and false must be spelled as in the data; " +
			"if you mean the text, put it in double quotes"
	case field.TextOrder:
		p.Text = "dates, times, amounts and versions in this form are compared as text, where 10 comes before 9; that affects " + values + example
		p.Hint = cmp.Or(ConversionHint(t, j.Source), "kvsh orders numbers like 1200.5 and times like 2026-11-03; convert the field, or select with a glob")
	case field.LetterCase:
		p.Text = "like is case-sensitive, and case alone decides the result for " + values + example
		p.Hint = "ilike ignores case; to match case without this note, use a glob like 'name=A*'"
	case field.BoolAsNumber:
		p.Text = "true is not 1 and false is not 0, which decides the result for " + values + example
		p.Hint = "write true or false, spelled as in the data; if you mean only the number, put it in double quotes"
	case field.OtherElement:
		return describeElements(j.Tree, test, t)
	case field.Brackets:
		p.Text = "[...] matches one character of a set, but some values contain these very brackets; that affects " + values + example
		p.Hint = `write \[ for the bracket itself, as in '*\[bot]'; if you mean the set, write it another way, as in [tob]`
	case field.QuotedGlob:
		p.Text = "in double quotes, * and ? are not wildcards; as a glob it would match " + values + " more" + example
		p.Hint = `leave out the quotes for a glob, or write \* and \? without quotes for the characters themselves`
	default:
		return describeIncomparable(test, seen, j.Source)
	}
	return p
}

// textOrNumberHint says how to compare with a number as text, and as a number only. It has both
// command lines if the test has one operand, and is the whole argument of its flag.
func textOrNumberHint(tree *syntax.Tree, test *syntax.Test) (hint string, lines []notice.Command) {
	operand := test.Terms[0].Text
	start, _ := strings.CutSuffix(test.Text, operand)
	name := strings.TrimRight(start, " !=<>")
	hasSymbol := name != strings.TrimSpace(start)
	if !hasSymbol || !slices.Contains(tree.Arguments, test.Text) {
		return `for the text, use double quotes, as in 'v="1.10"'; for the number, write 'v between 1.1 and 1.1'`, nil
	}

	between := " between "
	if test.IsNegated {
		between = " not between "
	}
	asNumber := notice.Respell(test.Text, name+between+operand+" and "+operand)
	return "for exactly this text", []notice.Command{
		notice.Respell(test.Text, start+`"`+operand+`"`),
		asNumber.WithLabel(notice.Indent + "for the number, however it is written"),
	}
}

// UnreadableHint is the hint for a value whose fields cannot be read.
const UnreadableHint = "the value looks like a JSON object but does not parse, perhaps because of NaN; -w 'value!=*{*' leaves such values out"

// describeIncomparable returns the text and the hint for values that could not be compared with the
// operand of a test, as "NA" cannot with a number.
func describeIncomparable(test *syntax.Test, seen *eval.TestObservations, source Source) Problem {
	t := seen.WithCaveat[field.Incomparable]
	missesMatches := seen.MissedMatches.N > 0 && !t.IsUnreadable
	if missesMatches {
		t = seen.MissedMatches
	}
	p, example := Problem{Text: format.HumanPlural(t.N, "value") + " cannot be compared"}, Example(t)
	class := test.Terms[0].Operand.Class()
	switch {
	case t.IsUnreadable:
		p.Text += example
		p.Hint = UnreadableHint
		return p
	case class == field.NumberClass:
		p.Text += " with a number" + example
		p.Hint = "after = and !=, double quotes compare the text; another -w can leave these values out"
	case class == field.TimeClass:
		p.Text += " with a time" + example
		p.Hint = "a glob like '2026-03*' compares the text; another -w can leave these values out"
	default:
		p.Text += example
		p.Hint = "write a number like 1200.5, or a time like 2026-11-03 or -7d; another -w can leave these values out"
	}

	incomparable := seen.CountByCaveat[field.Incomparable]
	missesFigures := missesMatches || (t.IsFigure && test.Orders() && class != field.TextClass)
	exampleClass := classOf(t.Text)
	isOperandAtFault := exampleClass != field.TextClass && 2*incomparable > seen.Filled
	switch {
	case missesFigures && isOperandAtFault && exampleClass == field.TimeClass:
		p.Hint = "the field holds times, so write a time like 2026-11-03 or -7d"
	case missesFigures && isOperandAtFault:
		p.Hint = "the field holds numbers, so write a number like 1200.5"
	case missesFigures:
		p.Hint = SkippedHint(test.Field, class, t, incomparable < seen.Filled, source)
	default:
		p.Hint = cmp.Or(ConversionHint(t, source), p.Hint)
	}
	return p
}

// describeElements is for users who expect each element of an array to be tested by itself. A test
// of items.sku is true if any element satisfies it. So different elements may satisfy two tests,
// and "sum items.price -w items.sku=tea" also adds the elements that are not tea.
func describeElements(tree *syntax.Tree, test *syntax.Test, t field.Tally) Problem {
	// Package eval records this caveat under the first test of an array. That test may lead through
	// several nested arrays, of which the innermost comes last.
	arrays := slices.DeleteFunc(tree.SharedArrays(), func(a *syntax.SharedArray) bool { return a.Tests[0] != test })
	innermost := arrays[len(arrays)-1]
	other := innermost.OtherField()

	p := Problem{
		Text: fmt.Sprintf("%s is also taken from elements that fail this test, which changes the answer for %s, such as %s",
			quote.Word(other), format.HumanPlural(t.N, "key"), quote.Word(t.Key)),
		Hint: `to test each element by itself, import the elements as records; see "Arrays" in "kvsh help where"`,
	}
	if len(innermost.Tests) == 1 {
		p.Hint = "to keep the fields of each element together, use: stats " + quote.ForSh(other) + " --by " + quote.ForSh(test.Field)
	}
	return p
}

// Example returns the end of a message, which quotes the example value of a tally and its key.
func Example(t field.Tally) string {
	intro := ", such as "
	if t.N == 1 {
		intro = ": "
	}
	return intro + quote.Word(t.Text) + " in key " + quote.Word(t.Key)
}

// SkippedText says that some values of a field are not of a class.
func SkippedText(name string, class field.Class, skipped field.Tally) string {
	return fmt.Sprintf("%s of %s cannot be read as a %s%s", format.HumanPlural(skipped.N, "value"), quote.Word(name), class, Example(skipped))
}

// LeftOutText is like SkippedText, for a result that stands without those values.
func LeftOutText(name string, class field.Class, skipped field.Tally) string {
	return fmt.Sprintf("left out %s of %s that cannot be read as a %s%s", format.HumanPlural(skipped.N, "value"), quote.Word(name), class, Example(skipped))
}

// SkippedHint says how to convert or leave out the values of a field that look like figures, but are
// not of a class. anyRead says that other values were read, and so would be left for a result.
func SkippedHint(name string, class field.Class, skipped field.Tally, anyRead bool, source Source) string {
	if skipped.IsUnreadable {
		return UnreadableHint
	}

	conversion := cmp.Or(ConversionHint(skipped, source), "kvsh reads numbers like 1200.5 and times like 2026-11-03")
	if !anyRead || (class == field.NumberClass && FormOf(skipped) == AmountForm) {
		// Leaving out amounts such as 1,200 would drop the largest values of the field.
		return conversion
	}

	// Suggest a glob for all values like the example, if that leaves out the example itself.
	exclusion := name + `!="` + skipped.Text + `"`
	hasOtherCharacters := strings.Trim(skipped.Text, "0123456789 .eE+-") != ""
	firstSlash := strings.IndexByte(skipped.Text, '/')
	switch {
	case class == field.NumberClass && hasOtherCharacters:
		exclusion = name + "!=*[!0-9 .eE+-]*"
	case class == field.TimeClass && (firstSlash == 1 || firstSlash == 2):
		exclusion = name + " not in ?/*,??/*"
	}
	return conversion + "; to leave such values out, add -w " + quote.ForSh(exclusion)
}
