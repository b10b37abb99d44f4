package eval

import (
	"slices"

	"kvsh/cmd/internal/query/syntax"
	"kvsh/format/field"
	"kvsh/format/files"
)

// An Outcome is the result of a test, such as total>100, for one entry. Beside true or false, it
// may have a caveat: a reason why the result may not be what the user meant (see field.Caveat).
//
// A test compares each element of its field with each of its terms, or operands. The outcome is
// taken from the comparison that ranks highest:
//
//  1. any match without a caveat
//  2. the first match with a caveat
//  3. the first mismatch with a caveat other than AsText
//  4. the last mismatch with the caveat AsText
//
// Outcomes are updated in place, because a scan computes one for every test and key.
type Outcome struct {
	// IsTrue alone decides whether the entry is selected.
	IsTrue bool

	// Caveat says why IsTrue may not be what the user meant. Unless it is NoCaveat, Value is the
	// element that the caveat is about.
	Caveat field.Caveat
	Value  field.Value

	// IsAccident means that a negation is true only because of letter case, or because the value is
	// no record. It is set only if the entry is selected.
	IsAccident bool

	// isRisky means that acting on the outcome may be a mistake. It is false if the only caveats are
	// about values that clearly differ from the operand, as "timeout" does from 200.
	isRisky bool

	// missesMatch means that a test of equality may have matched Value if kvsh could read it, as
	// total=1200 would match "1,200".
	missesMatch bool
}

// isCertain reports whether the outcome has no caveat. EmptyField does not count as one, because it
// only marks a documented difference from SQL.
func (o *Outcome) isCertain() bool { return o.Caveat == field.NoCaveat || o.Caveat == field.EmptyField }

// reset makes o a mismatch without a caveat.
func (o *Outcome) reset() {
	o.IsTrue = false
	o.Caveat = field.NoCaveat
	o.IsAccident = false
	o.isRisky = false
	o.missesMatch = false
}

// addCertainMatch merges a match without a caveat into o.
func (o *Outcome) addCertainMatch() {
	o.IsTrue = true
	o.Caveat = field.NoCaveat
}

// addWithCaveat merges a comparison that has a caveat into o, by the ranking above. passes says
// whether v has matched the term.
func (o *Outcome) addWithCaveat(term *syntax.Term, v field.Value, passes bool, caveat field.Caveat) {
	if !o.isRisky {
		o.isRisky = !clearlyDiffers(term, v, caveat)
	}
	if o.IsTrue {
		return
	}

	isReplaceable := o.Caveat == field.NoCaveat || o.Caveat == field.AsText
	if passes || isReplaceable {
		o.IsTrue = passes
		o.setCaveat(caveat, v)
	}
}

// addIncomparable follows addWithCaveat if a test of equality could not compare v with a term.
func (o *Outcome) addIncomparable(term *syntax.Term, v field.Value) {
	// Few outcomes are risky, so testing that first keeps a scan fast.
	if !o.isRisky || o.IsTrue || o.missesMatch {
		return
	}

	// An earlier term of a list may have set isRisky. Test this term too, so that the order of the
	// list does not change the outcome.
	if clearlyDiffers(term, v, field.Incomparable) {
		return
	}
	if isSpelledAs(term.Operand, v) || (term.Operand.MayBeTime() && isDateInOtherFormat(v.Text())) {
		o.missesMatch = true
		o.setCaveat(field.Incomparable, v)
	}
}

// isSpelledAs reports whether v would equal a number without its currency and its separators. So
// 1200 is spelled as "$1,200.00" and as "1.200,00 €", and 20261101 as the date 2026-11-01.
func isSpelledAs(operand *field.Operand, v field.Value) bool {
	if operand.Class() != field.NumberClass {
		return false
	}
	isOperand := func(number []byte) bool {
		order, caveat := operand.Compare(field.Value{Kind: field.Number, Raw: number})
		return order == 0 && caveat != field.Incomparable
	}
	return operand.IsDigitsOfDate(v) || slices.ContainsFunc(files.PlainNumbers(v.Text()), isOperand)
}

// clearlyDiffers reports whether v is incomparable with a single operand, and cannot be another
// spelling of it.
func clearlyDiffers(term *syntax.Term, v field.Value, caveat field.Caveat) bool {
	isRange := term.UpperBound != nil
	return caveat == field.Incomparable && !isRange && !term.Operand.MayBeSpelledAs(v)
}

// setCaveat replaces the caveat of o with a caveat about v.
func (o *Outcome) setCaveat(caveat field.Caveat, v field.Value) {
	o.Caveat = caveat
	o.Value = v
}

// setRiskyCaveat is like setCaveat, and marks the outcome as risky.
func (o *Outcome) setRiskyCaveat(caveat field.Caveat, v field.Value) {
	o.setCaveat(caveat, v)
	o.isRisky = true
}

// setSQLCaveat sets a caveat if SQL would have another outcome for v: an empty field fails a negation
// there, and true and false are 1 and 0. The negation of the test is already applied to o.
func (o *Outcome) setSQLCaveat(test *syntax.Test, v field.Value) {
	matchesSomeTerm := o.IsTrue != test.IsNegated
	if matchesSomeTerm {
		return
	}

	switch {
	case o.Caveat == field.NoCaveat && v.Empty():
		o.setCaveat(field.EmptyField, v)
	case o.Caveat != field.NoCaveat && test.BoolNumbers != nil:
		for leaf := range v.Leaves() {
			if bit, ok := leaf.Bit(); ok && slices.Contains(test.BoolNumbers, bit) {
				o.setRiskyCaveat(field.BoolAsNumber, leaf)
				return
			}
		}
	}
}
