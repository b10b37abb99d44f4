package field

import (
	"bytes"
	"strconv"
)

// A Cell classifies a value for a database whose columns have types. An export to SQL uses the
// cells of a column to choose its type.
//
// A Cell makes finer distinctions than a Class (compare.go), which decides how kvsh compares
// values. The reason is that such a database has only 64 bits for a number, and forgets how the
// number was spelled: stored as an integer, the postcode 01234 would come back as 1234.
type Cell uint8

// The kinds of cells.
const (
	EmptyCell       Cell = iota // missing, null, "" or []
	IntegerCell                 // a plain integer of up to 15 digits, which a float64 holds exactly
	LongIntegerCell             // a longer plain integer that fits an int64; a float64 might round it
	FloatCell                   // any other number in the range of a float64, such as 1.5, 1e3 or -0
	PlusCell                    // a number with a plus sign, which may be a gain or a phone number
	CodeCell                    // digits that a number would not preserve: 01234, or an integer beyond 64 bits
	BoolCell                    // true or false in JSON
	BoolTextCell                // the text true or false, in any case
	PlaceholderCell             // what tables write for an unknown number, such as NA
	TextCell                    // anything else, including arrays and objects

	CellCount // the number of kinds
)

// maxFloatPoint is about the largest decimal exponent of a float64, in either direction.
const maxFloatPoint = 308

// CellOf returns the kind of cell that v would be.
func CellOf(v Value) Cell {
	if v.Empty() {
		return EmptyCell
	}

	var d decimal
	switch text := v.Text(); {
	case v.Kind == Bool:
		return BoolCell
	case d.parse(text):
		// Only text can be an identifier. A JSON number such as 0e8 is a number however it is
		// spelled.
		d.isIdentifier = d.isIdentifier && v.Kind != Number
		return d.cell()
	case isPlaceholder(text):
		return PlaceholderCell
	}
	if _, ok := v.Bit(); ok {
		return BoolTextCell
	}
	return TextCell
}

// cell classifies a parsed number. For an integer, d.point is the number of its digits.
func (d *decimal) cell() Cell {
	switch {
	case d.text[0] == '+':
		// A number such as +0123 would lose more than its sign.
		if CellOf(Value{Kind: Text, Raw: d.text[1:]}) == CodeCell {
			return CodeCell
		}
		return PlusCell
	case d.isIdentifier, d.isBeyondFloat():
		return CodeCell
	case bytes.ContainsAny(d.text, ".eE"), string(d.text) == "-0":
		return FloatCell
	case d.point <= floatDigits:
		return IntegerCell
	}
	if _, err := strconv.ParseInt(string(d.text), 10, 64); err != nil {
		return CodeCell
	}
	return LongIntegerCell
}

// isBeyondFloat reports whether a float64 would turn d into infinity or zero, as it would the commit hash 12e4567.
func (d *decimal) isBeyondFloat() bool {
	if max(d.point, -d.point) < maxFloatPoint {
		return false
	}
	x, err := strconv.ParseFloat(string(d.text), 64)
	return err != nil || x == 0
}

// Bit returns "1" for true and "0" for false, as SQLite and MySQL write them. v may be a boolean, or a text in any case.
func (v Value) Bit() (bit string, ok bool) {
	switch text := v.Text(); {
	case bytes.EqualFold(text, []byte("true")):
		return "1", true
	case bytes.EqualFold(text, []byte("false")):
		return "0", true
	}
	return "", false
}
