package listing

import (
	"kvsh/engine"
	"kvsh/format"
	"kvsh/format/field"
)

// A sheetOrigin is the place that the rows of a sheet are exported from. Each row records it in its
// format.SheetBase, so that a merge can tell later which cells were edited.
type sheetOrigin struct{ databaseID, family string }

// withBase returns a function that adds the base of a row to the cells that cellsOf finds for the
// named columns. Like those cells, the base is valid until the next call.
func (o *sheetOrigin) withBase(names []string, cellsOf func(*engine.Entry) []any) func(*engine.Entry) []any {
	var base format.SheetBase
	var text []byte
	var row []any
	return func(e *engine.Entry) []any {
		row = append(row[:0], cellsOf(e)...)
		base.Reset(o.databaseID, o.family, e.Key)
		for i, cell := range row {
			switch cell := cell.(type) {
			case *field.Value:
				if cell.Kind != field.Missing && cell.Kind != field.Null {
					base.Add(names[i], cell.Text())
				}
			case []byte:
				// An import keeps the parts of a composite key as fields.
				base.Add(names[i], cell)
			}
		}

		text = base.AppendText(text[:0])
		row = append(row, &text)
		return row
	}
}
