package notation

import (
	"bytes"

	"kvsh/format/field"
)

// A cell with a digit either fits a notation or is a misfit. A cell without one, such as NA, does
// not count. A column is converted if some cell needs it, and no misfit shows that the column holds
// something else. A few other misfits stay as they are, so that a footnote in one night's file does
// not change the form of every stored record. With the decimal mark ",":
//
//	cells                               result
//	13.400  870,50  NA                  converted
//	20 amounts, and "see note 3"        converted, except for the note
//	2 amounts, and "see note 3"         stays, and nearly fits
//	20 amounts in €, and $5             stays, and nearly fits
//	20 cells like 1.200, and 1.2.3      stays, as versions, but mostly fits

// fitsPerMisfit is how many cells must fit for each misfit that a converted column has.
const fitsPerMisfit = 9

// A tally counts the cells of a column that fit a notation.
type tally struct {
	notation      Notation
	isNamed       bool // the user has named the column, so no cell has to show that it needs converting
	fits, misfits int64

	// These fields describe the cells that fit. The type reading defines evident, clear and signed.
	hasEvidentCell, hasClearCell bool
	hasPrice                     bool   // a clear cell has a unit or cents, unlike the list 3,7
	signed                       int64  // the number of signed cells
	misreadCell                  []byte // an evident cell that a query would misread, such as 13.400
	unit                         []byte // the currency or percent sign of the column, or nil
	lacksUnit                    bool   // some cell has no unit

	// These fields describe the date with the latest year among the dates that have years of two digits.
	latestGuessedYear int
	latestGuessedCell []byte

	// These fields describe the misfits.
	firstMisfit   []byte // the first misfit that conflicts, or else the first of all
	hasConflict   bool   // a misfit has another unit, or is evidently in the opposite notation
	hasCodeMisfit bool   // a misfit looks like a version, an address or a list of numbers
}

func (t *tally) add(cell []byte, scratch *[]byte) {
	var r reading
	*scratch, r = t.notation.parse((*scratch)[:0], cell)
	isZero := string(cell) == "0" // It means the same in every unit.
	if !r.fits || (!isZero && !t.addUnit(r.unit)) {
		t.addMisfit(cell, r.fits, scratch)
		return
	}

	t.fits++
	if r.isSigned {
		t.signed++
	}
	if r.guessedYear > t.latestGuessedYear {
		t.latestGuessedYear, t.latestGuessedCell = r.guessedYear, bytes.Clone(cell)
	}
	t.hasEvidentCell = t.hasEvidentCell || r.isEvident
	t.hasClearCell = t.hasClearCell || r.isClear
	t.hasPrice = t.hasPrice || (r.isClear && (r.unit != nil || endsInCents(cell)))
	if r.isEvident && t.misreadCell == nil && t.notation.Value == "," && field.IsNumber(cell) {
		t.misreadCell = bytes.Clone(cell)
	}
}

func endsInCents(cell []byte) bool {
	return len(cell) > len(",00") && cell[len(cell)-len(",00")] == ','
}

func (t *tally) addMisfit(cell []byte, hasOtherUnit bool, scratch *[]byte) {
	t.misfits++
	t.hasCodeMisfit = t.hasCodeMisfit || t.mayBeCode(cell)
	if t.hasConflict {
		return
	}

	var opposite reading
	other := t.notation.opposite()
	*scratch, opposite = other.parse((*scratch)[:0], cell)
	t.hasConflict = hasOtherUnit || opposite.isEvident
	if t.misfits == 1 || t.hasConflict {
		t.firstMisfit = bytes.Clone(cell)
	}
}

// mayBeCode reports whether a misfit looks like a version, an address or a list of numbers.
func (t *tally) mayBeCode(cell []byte) bool {
	if t.notation.Flag == DatesFlag && len(cell) == len("31.06.25") && cell[2] == cell[5] {
		return false // It is a date that does not exist.
	}
	isWord := bytes.IndexByte(cell, ' ') < 0
	return (isWord && isVersionLike(cell)) || len(bytes.Trim(cell, "+-.,0123456789")) == 0
}

// addUnit reports whether a cell with a unit, or with none, is still comparable with the earlier
// cells once the units are dropped. A statement often shows the currency in only some rows, but 5%
// beside 5 means something else.
func (t *tally) addUnit(unit []byte) bool {
	switch {
	case unit == nil:
		t.lacksUnit = true
	case t.unit == nil:
		t.unit = bytes.Clone(unit)
	case !bytes.Equal(unit, t.unit):
		return false
	}
	return !t.lacksUnit || string(t.unit) != percent
}

// isHopeless reports whether so few cells fit that the rest of the column is not worth parsing.
func (t *tally) isHopeless() bool { return t.misfits > 100 && t.misfits > 10*t.fits }

func (t *tally) allFit() bool { return t.fits > 0 && t.misfits == 0 }

// needsConverting reports whether some cell that fits needs converting. (80) does beside plain
// numbers, whereas a column of only (1) and (2) has footnotes.
func (t *tally) needsConverting() bool {
	if t.isNamed {
		return t.fits > 0
	}
	return t.hasEvidentCell || (t.signed > 0 && t.signed < t.fits)
}

// mayBeCodes reports whether the cells that fit may be versions or addresses that do so by chance.
func (t *tally) mayBeCodes() bool { return t.hasCodeMisfit && !t.hasClearCell }

// mostlyFits reports whether the column needs converting, and has few misfits.
func (t *tally) mostlyFits() bool { return t.needsConverting() && t.misfits*fitsPerMisfit <= t.fits }

func (t *tally) isConvertible() bool { return t.mostlyFits() && !t.hasConflict && !t.mayBeCodes() }

// nearlyFits reports whether a column seems meant to be converted, but has cells that prevent it.
func (t *tally) nearlyFits() bool {
	return t.needsConverting() && !t.isConvertible() && t.fits >= t.misfits && (t.hasConflict || !t.mayBeCodes())
}
