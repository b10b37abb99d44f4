package notation

import "bytes"

// This file answers questions about a single cell for the rest of kvsh, which has no parser of
// regional amounts or dates. No notation has been chosen yet, so each function tries both.

// IsAmount reports whether --decimal, with either mark, can convert a cell.
func IsAmount(cell []byte) bool {
	cell = bytes.TrimSpace(cell)
	if !hasDigit(cell) {
		return false
	}
	var scratch [32]byte
	_, withPoint := appendAmount(scratch[:0], cell, '.')
	_, withComma := appendAmount(scratch[:0], cell, ',')
	return withPoint.fits || withComma.fits
}

// IsDate reports whether --dates, with either order, can convert a cell.
func IsDate(cell []byte) bool {
	cell = bytes.TrimSpace(cell)
	if !hasDigit(cell) {
		return false
	}
	_, monthFirst := appendDate(nil, cell, false)
	_, dayFirst := appendDate(nil, cell, true)
	return monthFirst.fits || dayFirst.fits
}

// PlainNumbers returns the numbers that an amount may stand for:
//
//	$1,200.50   1200.50
//	1.200 €     1.200 and 1200
//	1,200       1200 only, because a comma before three digits is rarely a decimal mark
//	USD5        5, although an import would leave it alone as a possible code
//	5%          none
func PlainNumbers(cell []byte) (numbers [][]byte) {
	cell = bytes.TrimSpace(cell)
	if !IsAmount(cell) {
		cell = withoutCurrencyNames(cell)
	}
	if !hasDigit(cell) || bytes.Contains(cell, []byte(percent)) {
		return nil
	}

	withPoint, r := appendAmount(nil, cell, '.')
	if r.fits {
		numbers = append(numbers, withPoint)
	}
	hasOnlyPoints := bytes.ContainsRune(cell, '.') && !bytes.ContainsRune(cell, ',')
	if r.fits && !hasOnlyPoints {
		return numbers
	}

	withComma, r := appendAmount(nil, cell, ',')
	if r.fits {
		numbers = append(numbers, withComma)
	}
	return numbers
}
