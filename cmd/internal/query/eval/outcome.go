package eval

import (
	"slices"

	"kvsh/cmd/internal/query/syntax"
	"kvsh/format/field"
)

// An Outcome is the result of a test for one entry.
//
// A test compares each element of its field with each of its terms. The outcome is taken from the
// comparison that ranks highest:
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

	// Caveat says why IsTrue may not be what the user meant. Unless it is NoDoubt, Value is the
	// element that has raised it.
	Caveat field.Doubt
	Value  field.Value

	// isRisky means that acting on the outcome may be a mistake. It is false if the only caveats are
	// about values that clearly differ from the operand, as "timeout" does from 200.
	isRisky bool
}

// isCertain reports whether the outcome has no caveat, other than the documented EmptyField.
func (o *Outcome) isCertain() bool { return o.Caveat == field.NoDoubt || o.Caveat == field.EmptyField }

// reset makes o a mismatch without a caveat.
func (o *Outcome) reset() {
	o.IsTrue = false
	o.Caveat = field.NoDoubt
	o.isRisky = false
}

// addCertainMatch merges a match without a caveat into o.
func (o *Outcome) addCertainMatch() {
	o.IsTrue = true
	o.Caveat = field.NoDoubt
}

// addDoubtful merges a comparison of v with a term into o, given that it has raised a caveat.
func (o *Outcome) addDoubtful(term *syntax.Term, v field.Value, passes bool, caveat field.Doubt) {
	if !o.isRisky {
		o.isRisky = !clearlyDiffers(term, v, caveat)
	}
	if o.IsTrue {
		return
	}

	isReplaceable := o.Caveat == field.NoDoubt || o.Caveat == field.AsText
	if passes || isReplaceable {
		o.IsTrue = passes
		o.raise(caveat, v)
	}
}

// clearlyDiffers reports whether v is incomparable with a single operand, and cannot be another
// spelling of it.
func clearlyDiffers(term *syntax.Term, v field.Value, caveat field.Doubt) bool {
	isRange := term.UpperBound != nil
	return caveat == field.Incomparable && !isRange && !term.Operand.MayBeSpelledAs(v)
}

// raise replaces the caveat of o with a caveat about v.
func (o *Outcome) raise(caveat field.Doubt, v field.Value) {
	o.Caveat = caveat
	o.Value = v
}

// raiseRisky is like raise, and marks the outcome as risky.
func (o *Outcome) raiseRisky(caveat field.Doubt, v field.Value) {
	o.raise(caveat, v)
	o.isRisky = true
}

// raiseSQLCaveats raises a caveat if SQL would have another outcome for v: an empty field fails a
// negation there, and true and false are 1 and 0. The negation of the test is already applied to o.
func (o *Outcome) raiseSQLCaveats(test *syntax.Test, v field.Value) {
	matchesSomeTerm := o.IsTrue != test.IsNegated
	if matchesSomeTerm {
		return
	}

	switch {
	case o.Caveat == field.NoDoubt && v.Empty():
		o.raise(field.EmptyField, v)
	case o.Caveat != field.NoDoubt && test.Bits != nil:
		for leaf := range v.Leaves() {
			if bit, ok := leaf.Bit(); ok && slices.Contains(test.Bits, bit) {
				o.raiseRisky(field.BoolAsNumber, leaf)
				return
			}
		}
	}
}
