package eval

import (
	"bytes"
	"strings"

	"kvsh/cmd/internal/query/search"
	"kvsh/cmd/internal/query/syntax"
	"kvsh/format/field"
)

// A caveat, of type field.Doubt, is a reason why the outcome of a test may not be what the user
// meant. For example, price>5 is false for "$90", with the caveat Incomparable. This file counts the
// caveats that could have changed whether an entry is selected.

// hasCaveat reports whether any test has raised a caveat for the latest entry.
func (m *Machine) hasCaveat() bool {
	for i := range m.Outcomes {
		if m.Outcomes[i].Caveat != field.NoDoubt {
			return true
		}
	}
	return false
}

// countCaveats adds the caveats of the latest entry to the observations.
func (m *Machine) countCaveats(key string, isSelected bool) {
	m.EachDecisive(func(test *syntax.Test) {
		o, seen := &m.Outcomes[test.ID], &m.Seen.Tests[test.ID]
		if o.isCertain() {
			return
		}
		seen.flag(test, key, o)

		// A key that may have been selected by mistake can make a command such as del refuse.
		hasSelectedKey := isSelected && o.IsTrue
		if hasSelectedKey && o.isRisky {
			seen.Selected[o.Caveat].Add(key, o.Value)
		}
	})

	if isSelected {
		m.countEmptyFields(&m.tree.Formula)
	}
}

// flag adds the value that has raised the caveat of o to the tally for a warning.
func (seen *TestObservations) flag(test *syntax.Test, key string, o *Outcome) {
	// As its example, a tally prefers a figure: a probable number or time, such as $90, rather than
	// a placeholder such as NA. It would miss a date with as many letters as the output of date(1).
	tally := &seen.Flagged[o.Caveat]
	if !tally.MayHoldNumbers() && isUnparsedDate(test, o) {
		tally.Merge(tallyOfFigure(key, o.Value))
	} else {
		tally.Add(key, o.Value)
	}

	if o.Caveat == field.TextOrder && !seen.WidthsDiffer {
		seen.WidthsDiffer = differsInWidth(o.Value.Text(), test.Terms[0])
	}
}

// isUnparsedDate reports whether a test that orders times has met a date that kvsh cannot read.
func isUnparsedDate(test *syntax.Test, o *Outcome) bool {
	return o.Caveat == field.Incomparable && test.OrdersTimes() && LooksLikeDate(o.Value.Text())
}

// tallyOfFigure returns a tally of the single value v, which counts as a figure whatever its text.
func tallyOfFigure(key string, v field.Value) field.Tally {
	var tally field.Tally
	tally.Add(key, v)
	tally.IsFigure = true
	return tally
}

// differsInWidth reports whether the numbers in text fail to line up with a term or its upper bound.
func differsInWidth(text []byte, term *syntax.Term) bool {
	for bound := term; bound != nil; bound = bound.UpperBound {
		if field.WidthsDiffer(text, []byte(bound.Text)) {
			return true
		}
	}
	return false
}

// countEmptyFields counts the tests that are to blame if f is true, but would be false in SQL, where
// an empty field fails a negation.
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

// EachDecisive calls visit with each test that could change the result for the latest entry.
func (m *Machine) EachDecisive(visit func(*syntax.Test)) { m.eachDecisive(&m.tree.Formula, visit) }

// eachDecisive visits the tests of f, but skips a part if another part settles f by itself.
func (m *Machine) eachDecisive(f *syntax.Formula, visit func(*syntax.Test)) {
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
		m.eachDecisive(settling, visit)
		return
	}
	for i := range f.Parts {
		m.eachDecisive(&f.Parts[i], visit)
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
	case field.Incomparable, field.BoolAsNumber, field.LetterCase:
		return true
	}
	return m.isTrue(test)
}

// LooksLikeDate tells a date in any format from a placeholder such as "never".
func LooksLikeDate(text []byte) bool {
	// This check often saves the time to compile the expressions.
	if !bytes.ContainsAny(text, "0123456789") {
		return false
	}
	return yearOrClock().Match(text) || UnsortableTime().Match(text)
}

// yearOrClock matches a year such as 2026, or a time of day such as 8:00 or 8 pm.
var yearOrClock = search.Lazy(`\b(19|20)\d\d\b|\b\d\d?(:\d\d|\s?[ap]m\b)`)

// UnsortableTime matches a date or time that does not begin with its largest unit. Such texts are
// out of order even if they all have the same width.
var UnsortableTime = search.Lazy(strings.Join([]string{
	`^\d\d?/\d\d?/\d\d`,                // 01/31/26
	`^\d\d?[.-]\d\d?[.-](19|20)\d\d\b`, // 31.01.2026
	`^(\d\d?\W?)?(jan|feb|mar|apr|may|jun|jul|aug|sep|oct|nov|dec)[a-z]*\W*(\d|$)`, // Jan 31, or 31-Jan-26
	`^\d\d?:\d\d.*[ap]m$`, // 08:00 PM
}, "|"))
