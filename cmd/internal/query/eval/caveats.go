package eval

import (
	"bytes"
	"strings"

	"kvsh/cmd/internal/query/search"
	"kvsh/cmd/internal/query/syntax"
	"kvsh/format/field"
)

// A field.Caveat is a reason why the outcome of a test may not be what the user meant. For example,
// price>5 is false for "$90", with the caveat Incomparable. This file counts the caveats that could
// have changed whether an entry is selected. An entry can go into three tallies of its test:
//
//	tally          holds an entry if                         example
//	WithCaveat     its outcome has a caveat that matters     price>5 for "$90"
//	MissedMatches  it would match, if kvsh could read it     price=90 for "$90"
//	RiskySelected  it is selected, but perhaps by mistake    price!=90 for "$90"
//
// The functions here work on the latest entry, whose outcomes are in Machine.Outcomes.

// hasCaveat reports whether any test has a caveat for the latest entry.
func (m *Machine) hasCaveat() bool {
	for i := range m.Outcomes {
		if m.Outcomes[i].Caveat != field.NoCaveat {
			return true
		}
	}
	return false
}

// countCaveats counts the caveats that could have changed whether the latest entry is selected. In
// "price>5 and city=Rome", the caveat about "$90" counts for an entry in Rome, but not for an entry
// in Oslo, which fails either way.
func (m *Machine) countCaveats(key string, isSelected bool) {
	m.EachRelevantTest(func(test *syntax.Test) {
		o, seen := &m.Outcomes[test.ID], &m.Seen.Tests[test.ID]
		if o.isCertain() {
			return
		}
		seen.tallyCaveat(test, key, o)
		if o.missesMatch && o.Caveat == field.Incomparable {
			seen.MissedMatches.Add(key, o.Value)
		}

		// A key that may have been selected by mistake can make a command such as del refuse.
		hasSelectedKey := isSelected && o.IsTrue
		if hasSelectedKey && o.isRisky {
			seen.RiskySelected[o.Caveat].Add(key, o.Value)
		}
	})

	if isSelected {
		m.countEmptyFields(&m.tree.Formula)
	}
}

// tallyCaveat adds the value that the caveat of o is about to the tally of that caveat.
func (seen *TestObservations) tallyCaveat(test *syntax.Test, key string, o *Outcome) {
	// "XL" is simply not equal to 10, whereas "10 kg" may be meant.
	isPlainMismatch := o.Caveat == field.Incomparable && !o.isRisky && !test.Orders()
	if isPlainMismatch {
		return
	}

	seen.WithCaveat[o.Caveat].Add(key, o.Value)
	if o.Caveat == field.TextOrder && !seen.WidthsDiffer {
		seen.WidthsDiffer = differsInWidth(o.Value.Text(), test.Terms[0])
	}
}

// differsInWidth reports whether the numbers in text fail to line up with a term or its upper
// bound, as in $9 and $10. Their order as text may then differ from their order as numbers.
func differsInWidth(text []byte, term *syntax.Term) bool {
	for bound := term; bound != nil; bound = bound.UpperBound {
		if field.WidthsDiffer(text, []byte(bound.Text)) {
			return true
		}
	}
	return false
}

// countEmptyFields checks whether f is true only because an empty field passes a negation such as
// age<>30, which it would fail in SQL. If so, it increments SelectedEmpty for the tests
// responsible.
func (m *Machine) countEmptyFields(f *syntax.Formula) {
	if f.Holds(m.isTrueInSQL) || !f.Holds(m.isTrue) {
		return
	}
	if f.Test != nil {
		m.Seen.Tests[f.Test.ID].SelectedEmpty++
	}
	for i := range f.Parts {
		m.countEmptyFields(&f.Parts[i])
	}
}

func (m *Machine) isTrueInSQL(test *syntax.Test) bool {
	return m.isTrue(test) && m.Outcomes[test.ID].Caveat != field.EmptyField
}

// EachRelevantTest calls visit with each test that could change the result for the latest entry. In
// "a=1 or b=2", the second test is not relevant for an entry whose a is certainly 1.
func (m *Machine) EachRelevantTest(visit func(*syntax.Test)) {
	m.eachRelevantTest(&m.tree.Formula, visit)
}

// eachRelevantTest visits the tests of f, but skips a part if another part settles f by itself.
func (m *Machine) eachRelevantTest(f *syntax.Formula, visit func(*syntax.Test)) {
	if f.Test != nil {
		visit(f.Test)
		return
	}

	var settling *syntax.Formula
	for i := range f.Parts {
		if !m.settles(&f.Parts[i], f) {
			continue
		}
		if settling != nil {
			// Two parts settle f, so no single test can change it.
			return
		}
		settling = &f.Parts[i]
	}

	if settling != nil {
		m.eachRelevantTest(settling, visit)
		return
	}
	for i := range f.Parts {
		m.eachRelevantTest(&f.Parts[i], visit)
	}
}

// settles reports whether a part alone decides its parent: it is certainly true within an "or", or
// certainly false within an "and".
func (m *Machine) settles(part, parent *syntax.Formula) bool {
	if parent.IsOr {
		return part.Holds(m.isCertainlyTrue)
	}
	return !part.Holds(m.mayBeTrue)
}

func (m *Machine) isCertainlyTrue(test *syntax.Test) bool {
	return m.isTrue(test) && m.Outcomes[test.ID].isCertain()
}

// mayBeTrue reports whether a test is true, or has a caveat that may hide a match.
func (m *Machine) mayBeTrue(test *syntax.Test) bool {
	switch m.Outcomes[test.ID].Caveat {
	case field.Incomparable, field.BoolAsNumber, field.LetterCase, field.TrailingZeros:
		return true
	}
	return m.isTrue(test)
}

// LooksLikeDate tells a date or a time of day in a common format from a placeholder such as
// "never".
func LooksLikeDate(text []byte) bool {
	// This check often saves the time to compile the expressions.
	if !bytes.ContainsAny(text, "0123456789") {
		return false
	}
	return yearOrClock().Match(text) || UnsortableTime().Match(text)
}

// isDateInOtherFormat is a stricter LooksLikeDate, which rejects labels such as 2026-Q1. It accepts
// 01/31/26, and a time in a zone such as EST.
func isDateInOtherFormat(text []byte) bool {
	// The cheap tests spare most texts the regular expressions.
	if bytes.IndexByte(text, ':') >= 0 {
		return yearOrClock().Match(text)
	}
	return len(text) >= len("1/1/26") && field.Misorders(text) && UnsortableTime().Match(text)
}

// yearOrClock matches a year such as 2026, or a time of day such as 8:00 or 8 pm.
var yearOrClock = search.Lazy(`\b(19|20)\d\d\b|\b\d\d?(:\d\d|\s?[ap]m\b)`)

// UnsortableTime matches common forms of dates and times that do not begin with their largest unit,
// or that use am and pm. Such texts are out of order even if they all have the same width.
var UnsortableTime = search.Lazy(strings.Join([]string{
	`^\d\d?/\d\d?/\d\d`,                // 01/31/26
	`^\d\d?[.-]\d\d?[.-](19|20)\d\d\b`, // 31.01.2026
	`^(\d\d?\W?)?(jan|feb|mar|apr|may|jun|jul|aug|sep|oct|nov|dec)[a-z]*\W*(\d|$)`, // Jan 31, or 31-Jan-26
	`\d:\d.*\d\pZ*[ap]\.?m\b`, // 08:00 PM EST, with or without a date
}, "|"))
