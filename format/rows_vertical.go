package format

import "strings"

// verticalRows is the encoder (see rows.go) of mode Vertical. It writes each cell on a line of its
// own after the name of its column, as psql does with \x. An empty line separates the rows:
//
//	key    user:1
//	value  Ada
//
//	key    user:2
//	value  Grace
//
// Cells look as they do in mode Pretty, but are never shortened.
type verticalRows struct {
	cols    []Column
	style   cellStyle
	labels  []string // the padded name of each column
	isFirst bool     // no row has been written yet
}

func newVerticalRows(o Options, cols []Column) *verticalRows {
	v := &verticalRows{cols: cols, style: cellStyle{now: o.Now}, isFirst: true}
	colors := painter{usesColor: o.Color}

	widest := 0
	for i := range cols {
		widest = max(widest, Width(cols[i].heading()))
	}

	// Pad the names so that the cells line up, but do not let one very long name indent all cells.
	const maxLabelWidth = 40
	for i := range cols {
		name := cols[i].heading()
		padding := max(min(widest, maxLabelWidth)-Width(name), 0)
		v.labels = append(v.labels, colors.paint(faint, name)+strings.Repeat(" ", padding)+gap)
	}
	return v
}

func (v *verticalRows) begin(dst []byte, _ [][]cell) []byte { return dst }

func (v *verticalRows) row(dst []byte, cells []cell) ([]byte, error) {
	if v.isFirst {
		v.isFirst = false
	} else {
		dst = append(dst, '\n')
	}

	for i := range cells {
		text, _ := v.style.text(&v.cols[i], &cells[i], unlimitedWidth)
		dst = append(dst, strings.TrimRight(v.labels[i]+text, " ")...)
		dst = append(dst, '\n')
	}
	return dst, nil
}

// tally reports that nothing was hidden or shortened.
func (v *verticalRows) tally() Tally { return Tally{Columns: len(v.labels)} }
