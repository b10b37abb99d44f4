package format

import (
	"bytes"
	"slices"

	"kvsh/format/abbrev"
)

// This file fits a table to the terminal, for the modes Pretty, Table and Markdown. It sees one
// sample of rows at a time. If the rows are too wide, it takes these steps until they fit:
//
//  1. Leave out the columns that have no cells.
//  2. Narrow values and text to comfortableWidth. Keys stay whole.
//  3. Show times as ages, which are shorter, and narrow values and text to tightWidth. Keys may
//     shrink to half of the terminal.
//  4. Leave out a column and try again. Once no optional column can go, keys may shrink to a
//     third of the terminal.
//
// All widths count the character cells of a terminal. A Column (mode.go) says what may happen to
// its cells, and a cellStyle (shorten.go) turns a cell into text of a given width.

const (
	comfortableWidth = 32
	tightWidth       = 16

	// scrolledWidth is the additional width for each column if the reader can scroll sideways.
	scrolledWidth = 40

	// usefulSpareWidth is the least width at which a shortened spare column is worth showing.
	usefulSpareWidth = 16
)

// A layout chooses the columns of a table that are shown, and their widths.
type layout struct {
	columns  []*layoutColumn
	style    cellStyle
	maxWidth int // of a line, or unlimitedWidth

	// hasBorders means that cells are drawn as "| a | b |", instead of being separated by gap.
	hasBorders bool

	// allowsPlaceholders means that a column of numbers is aligned right despite some texts such
	// as #N/A.
	allowsPlaceholders bool

	// startScrolling is Options.Scroll. It is nil if the reader cannot scroll, or already does.
	startScrolling func() bool

	// previousKey is the last key of the previous sample, before it was shortened.
	previousKey string

	// shown has the columns that fit has chosen for the latest sample, from left to right.
	shown []*layoutColumn

	// maxHidden is the highest number of columns that were left out of any sample; see countHidden.
	maxHidden int
}

// A layoutColumn is a Column with its measurements.
type layoutColumn struct {
	Column
	index      int  // the position of its cell in a row
	isFirstKey bool // it is the first column that identifies the rows

	// These fields sum up the samples so far.
	fullWidth int // the width of the widest cell or of the heading
	hasCells  bool
	contents  cellCounts

	// These fields are the result of fit. They matter only if the column is shown.
	width       int
	alignsRight bool
}

func newLayout(o Options, cols []Column) *layout {
	l := &layout{
		style:          cellStyle{now: o.Now},
		maxWidth:       max(o.Width, unlimitedWidth),
		startScrolling: o.Scroll,

		// Only mode Pretty on a terminal does this, because a program may depend on the alignment
		// of any other output.
		allowsPlaceholders: o.Terminal && o.ForPeople(),
	}
	firstKey := slices.IndexFunc(cols, Column.isKey)
	for i, c := range cols {
		l.columns = append(l.columns, &layoutColumn{Column: c, index: i, isFirstKey: i == firstKey})
	}
	return l
}

func (l *layout) hasWidthLimit() bool { return l.maxWidth != unlimitedWidth }

// fit lays out a sample, which must not be empty. It also notes in the cells how to shorten them.
func (l *layout) fit(sample [][]cell) {
	l.markDifferences(sample)

	// If columns would be lost, ask the caller to let the reader scroll sideways, and lay the
	// sample out again with more width.
	shown := l.chooseColumns(sample)
	canScrollInstead := l.startScrolling != nil && l.countHidden(shown) > 0
	if canScrollInstead && l.startScrolling() {
		l.startScrolling = nil
		l.maxWidth += scrolledWidth * len(l.columns)
		l.style.showsAges = false
		shown = l.chooseColumns(sample)
	}
	l.maxHidden = max(l.maxHidden, l.countHidden(shown))

	l.abbreviateKeys(sample)
	l.shown = l.withSpareColumn(shown)
	for _, column := range l.shown {
		column.alignsRight = l.holdsNumbers(column)
	}
}

// markDifferences notes in each version of a value where it differs from the version in the next
// row. The last row is compared with the row above it.
func (l *layout) markDifferences(sample [][]cell) {
	for i, column := range l.columns {
		if !column.Versions {
			continue
		}
		for n := range len(sample) - 1 {
			newer, older := &sample[n][i], &sample[n+1][i]
			offset := firstDifference(newer.b, older.b)
			newer.differs, older.differs = offset, offset
		}
	}
}

// chooseColumns takes the steps at the top of this file. It returns the columns to show, apart from
// a spare column, and sets their widths.
func (l *layout) chooseColumns(sample [][]cell) []*layoutColumn {
	isSpare := func(c *layoutColumn) bool { return c.Spare }
	shown := slices.DeleteFunc(slices.Clone(l.columns), isSpare)

	l.measure(sample)
	if l.excessWidth(shown) > 0 {
		isDispensable := func(c *layoutColumn) bool { return c.index > 0 && !c.hasCells }
		shown = slices.DeleteFunc(shown, isDispensable)
	}

	if !l.style.showsAges {
		if l.narrow(shown, minWidths{key: l.maxWidth, other: comfortableWidth}) {
			return shown
		}
		l.switchToAges(sample)
	}

	for !l.narrowTightly(shown) {
		position := leastImportant(shown)
		shown = slices.Delete(shown, position, position+1)
	}
	return shown
}

// measure adds a sample to the measurements of each column.
func (l *layout) measure(sample [][]cell) {
	for i, column := range l.columns {
		column.fullWidth = max(column.fullWidth, Width(column.heading()))
		for _, row := range sample {
			text, _ := l.style.text(&column.Column, &row[i], l.maxWidth)
			column.fullWidth = max(column.fullWidth, Width(text))
			column.hasCells = column.hasCells || !row[i].absent
			column.contents.add(row[i].b)
		}
	}
}

// switchToAges shows times as ages from this sample on, and measures the widths afresh.
func (l *layout) switchToAges(sample [][]cell) {
	l.style.showsAges = true
	for _, column := range l.columns {
		column.fullWidth = 0
	}
	l.measure(sample)
}

// excessWidth returns by how much the columns, at their full widths, are wider than the terminal.
// It is negative if there is room to spare, and 0 if the width has no limit.
func (l *layout) excessWidth(shown []*layoutColumn) int {
	if !l.hasWidthLimit() {
		return 0
	}
	lineWidth := len(gap) * (len(shown) - 1)
	if l.hasBorders {
		lineWidth = len("|  ")*len(shown) + len("|")
	}
	for _, column := range shown {
		lineWidth += column.fullWidth
	}
	return lineWidth - l.maxWidth
}

// minWidths says how far the key column and the other columns may be narrowed.
type minWidths struct{ key, other int }

func (m minWidths) of(column *layoutColumn) int {
	if column.isFirstKey {
		return m.key
	}
	return m.other
}

// narrowTightly is narrow with the limits of steps 3 and 4.
func (l *layout) narrowTightly(shown []*layoutColumn) (fits bool) {
	half, third := (l.maxWidth-len(gap))/2, l.maxWidth/3
	if l.narrow(shown, minWidths{key: half, other: tightWidth}) {
		return true
	}
	return !canDropOptional(shown) && l.narrow(shown, minWidths{key: third, other: tightWidth})
}

// narrow sets the widths of the columns so that a line fits, and reports whether the limits allow
// that. A single column cannot be left out, so it ignores the limits and always counts as fitting.
func (l *layout) narrow(shown []*layoutColumn, limits minWidths) (fits bool) {
	isSingle := len(shown) == 1
	if isSingle {
		limits = minWidths{key: 1, other: 1}
	} else if l.cannotFit(shown, min(limits.key, limits.other)) {
		return false
	}

	for _, column := range l.columns {
		column.width = column.fullWidth
	}
	// Take the excess away one character at a time, each from the column that is then the widest.
	for range l.excessWidth(shown) {
		widest, ok := widestNarrowable(shown, limits)
		if !ok {
			return isSingle
		}
		widest.width--
	}
	return true
}

// cannotFit reports whether the cells alone are too wide for the terminal, even if none is wider
// than cellWidth. It is a shortcut for tables with hundreds of columns.
func (l *layout) cannotFit(shown []*layoutColumn, cellWidth int) bool {
	sum := 0
	for _, column := range shown {
		sum += min(column.fullWidth, cellWidth)
		if l.hasWidthLimit() && sum > l.maxWidth {
			return true
		}
	}
	return false
}

// widestNarrowable returns the widest column that may become narrower.
func widestNarrowable(shown []*layoutColumn, limits minWidths) (widest *layoutColumn, ok bool) {
	for _, column := range shown {
		canNarrow := column.canShorten() && column.width > limits.of(column)
		if canNarrow && (widest == nil || column.width > widest.width) {
			widest = column
		}
	}
	return widest, widest != nil
}

// canDropOptional reports whether two columns would remain if an optional column were left out.
func canDropOptional(shown []*layoutColumn) bool {
	isOptional := func(c *layoutColumn) bool { return c.Optional }
	return len(shown) > 2 && slices.ContainsFunc(shown, isOptional)
}

// leastImportant returns the position of the column to leave out: the last optional column, or else
// the last that holds neither keys nor values, or else the last. The first column always stays.
func leastImportant(shown []*layoutColumn) int {
	dropsOnlyOptional := canDropOptional(shown)
	last := len(shown) - 1
	for position := last; position > 0; position-- {
		column := shown[position]
		if column.Optional || (!dropsOnlyOptional && column.Kind != Bytes) {
			return position
		}
	}
	return last
}

// countHidden returns how many columns a reader would miss. An empty column counts only if it is a
// field, because the user has asked for it.
func (l *layout) countHidden(shown []*layoutColumn) int {
	countWanted := func(columns []*layoutColumn) (count int) {
		for _, column := range columns {
			if !column.Spare && (column.hasCells || column.Kind == Field) {
				count++
			}
		}
		return count
	}
	return countWanted(l.columns) - countWanted(shown)
}

// abbreviateKeys sets shortKey in each key that is wider than its column. Keys are abbreviated
// together, so that each keeps the parts that tell it from its neighbors.
func (l *layout) abbreviateKeys(sample [][]cell) {
	i := slices.IndexFunc(l.columns, func(c *layoutColumn) bool { return c.isFirstKey })
	if i < 0 || !l.hasWidthLimit() {
		return
	}
	column := l.columns[i]

	keys := make([]string, len(sample))
	for n, row := range sample {
		keys[n] = column.display(row[i].b)
	}
	abbreviated := abbrev.Fit(append(keys, l.previousKey), column.width)
	for n, row := range sample {
		if abbreviated[n] != keys[n] {
			row[i].shortKey = abbreviated[n]
		}
	}
	l.previousKey = keys[len(keys)-1]
}

// withSpareColumn gives the free width to the spare column (see Column.Spare), if the table has
// one. The first sample decides whether that column is worth showing, so that the headings need not
// be repeated.
func (l *layout) withSpareColumn(shown []*layoutColumn) []*layoutColumn {
	last := l.columns[len(l.columns)-1]
	room := -l.excessWidth(shown) - len(gap)
	if !last.Spare || room <= 0 || l.maxHidden > 0 {
		return shown
	}

	isFirstSample := len(l.shown) == 0
	isWorthShowing := isFirstSample && room >= min(last.fullWidth, usefulSpareWidth)
	wasShown := slices.Contains(l.shown, last)
	if !isWorthShowing && !wasShown {
		return shown
	}
	last.width = min(last.fullWidth, room)
	return append(shown, last)
}

// holdsNumbers reports whether people read the cells of a column as numbers.
func (l *layout) holdsNumbers(column *layoutColumn) bool {
	switch column.Kind {
	case Int, Count, Size, Age, TTL:
		return true
	case Time:
		return l.style.showsAges
	case Field:
		counts := column.contents
		isMostlyNumbers := l.allowsPlaceholders && counts.numbers > counts.placeholders
		return counts.texts == 0 && (counts.placeholders == 0 || isMostlyNumbers)
	}
	return false
}

// cellCounts says what the cells of a column hold, apart from the empty ones.
type cellCounts struct {
	numbers      int // such as 1,000 or ~5%
	placeholders int // texts that are short enough to stand for a missing number, such as #N/A
	texts        int // longer texts
}

func (c *cellCounts) add(text []byte) {
	const maxPlaceholder = len("not applicable")
	isNumber := len(bytes.Trim(text, "0123456789.,-~<%")) == 0
	switch {
	case len(text) == 0:
	case isNumber:
		c.numbers++
	case len(text) <= maxPlaceholder:
		c.placeholders++
	default:
		c.texts++
	}
}
