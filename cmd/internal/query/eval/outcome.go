package eval

import (
	"slices"

	"kvsh/cmd/internal/query/syntax"
	"kvsh/format/field"
	"kvsh/format/files"
)

// An Outcome is the result of a test, such as total>100, for one entry. Beside true or false, it
// may have a doubt: a reason why the result may not be what the user meant (see field.Doubt).
//
// A test compares each element of its field with each of its terms, or operands. The outcome is
// taken from the comparison that ranks highest:
//
//  1. any match without a doubt
//  2. the first match with a doubt
//  3. the first mismatch with a doubt other than AsText
//  4. the last mismatch with the doubt AsText
//
// Outcomes are updated in place, because a scan computes one for every test and key.
type Outcome struct {
	// IsTrue alone decides whether the entry is selected.
	IsTrue bool

	// Doubt says why IsTrue may not be what the user meant. Unless it is NoDoubt, Value is the
	// element that the doubt is about.
	Doubt field.Doubt
	Value field.Value

	// IsAccident means that a negation is true only because of letter case, or because the value is
	// no record. It is set only if the entry is selected.
	IsAccident bool

	// isRisky means that acting on the outcome may be a mistake. It is false if the only doubts are
	// about values that clearly differ from the operand, as "timeout" does from 200.
	isRisky bool

	// missesMatch means that a test of equality may have matched Value if kvsh could read it, as
	// total=1200 would match "1,200".
	missesMatch bool
}

// isCertain reports whether the outcome has no doubt. EmptyField does not count as one, because it
// only marks a documented difference from SQL.
func (o *Outcome) isCertain() bool { return o.Doubt == field.NoDoubt || o.Doubt == field.EmptyField }

// reset makes o a mismatch without a doubt.
func (o *Outcome) reset() {
	o.IsTrue = false
	o.Doubt = field.NoDoubt
	o.IsAccident = false
	o.isRisky = false
	o.missesMatch = false
}

// addCertainMatch merges a match without a doubt into o.
func (o *Outcome) addCertainMatch() {
	o.IsTrue = true
	o.Doubt = field.NoDoubt
}

// addDoubtful merges a comparison that has a doubt into o, by the ranking above. passes says
// whether v has matched the term.
func (o *Outcome) addDoubtful(term *syntax.Term, v field.Value, passes bool, doubt field.Doubt) {
	if !o.isRisky {
		o.isRisky = !clearlyDiffers(term, v, doubt)
	}
	if o.IsTrue {
		return
	}

	isReplaceable := o.Doubt == field.NoDoubt || o.Doubt == field.AsText
	if passes || isReplaceable {
		o.IsTrue = passes
		o.setDoubt(doubt, v)
	}
}

// addIncomparable follows addDoubtful if a test of equality could not compare v with a term.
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
		o.setDoubt(field.Incomparable, v)
	}
}

// isSpelledAs reports whether v would equal a number without its currency and its separators. So
// 1200 is spelled as "$1,200.00" and as "1.200,00 €", and 20261101 as the date 2026-11-01.
func isSpelledAs(operand *field.Operand, v field.Value) bool {
	if operand.Class() != field.NumberClass {
		return false
	}
	isOperand := func(number []byte) bool {
		order, doubt := operand.Compare(field.Value{Kind: field.Number, Raw: number})
		return order == 0 && doubt != field.Incomparable
	}
	return operand.IsDigitsOfDate(v) || slices.ContainsFunc(files.PlainNumbers(v.Text()), isOperand)
}

// clearlyDiffers reports whether v is incomparable with a single operand, and cannot be another
// spelling of it.
func clearlyDiffers(term *syntax.Term, v field.Value, doubt field.Doubt) bool {
	isRange := term.UpperBound != nil
	return doubt == field.Incomparable && !isRange && !term.Operand.MayBeSpelledAs(v)
}

// setDoubt replaces the doubt of o with a doubt about v.
func (o *Outcome) setDoubt(doubt field.Doubt, v field.Value) {
	o.Doubt = doubt
	o.Value = v
}

// setRiskyDoubt is like setDoubt, and marks the outcome as risky.
func (o *Outcome) setRiskyDoubt(doubt field.Doubt, v field.Value) {
	o.setDoubt(doubt, v)
	o.isRisky = true
}

// setSQLDoubt sets a doubt if SQL would have another outcome for v: an empty field fails a negation
// there, and true and false are 1 and 0. The negation of the test is already applied to o.
func (o *Outcome) setSQLDoubt(test *syntax.Test, v field.Value) {
	matchesSomeTerm := o.IsTrue != test.IsNegated
	if matchesSomeTerm {
		return
	}

	switch {
	case o.Doubt == field.NoDoubt && v.Empty():
		o.setDoubt(field.EmptyField, v)
	case o.Doubt != field.NoDoubt && test.BoolNumbers != nil:
		for leaf := range v.Leaves() {
			if bit, ok := leaf.Bit(); ok && slices.Contains(test.BoolNumbers, bit) {
				o.setRiskyDoubt(field.BoolAsNumber, leaf)
				return
			}
		}
	}
}
