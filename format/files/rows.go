package files

import (
	"io"

	"kvsh/format"
)

// A rowsEncoder writes the formats that are also output modes (json, csv, tsv, env and kvsh), and the records of jsonl.
// The columns are key, value and expires, then cf if there are column families, then rev and time for JSON.
type rowsEncoder struct {
	rows     *format.Rows
	isJSON   bool
	families bool
	cells    []any
	count    int64 // of the records so far
}

func newRows(w io.Writer, mode format.Mode, o ExportOptions, isSheet bool) *rowsEncoder {
	e := &rowsEncoder{isJSON: mode == format.JSON || mode == format.JSONL, families: o.Families || mode == format.Kvsh}
	columns := []format.Column{{Name: "key"}, {Name: "value"}, {Name: "expires", Kind: format.Time}}
	if e.families {
		columns = append(columns, format.Column{Name: "cf", Kind: format.Text})
	}
	if e.isJSON {
		columns = append(columns, format.Column{Name: "rev", Kind: format.Int}, format.Column{Name: "time", Kind: format.Time})
	}
	options := format.Options{Mode: mode, Header: true, Terminal: o.Terminal, CRLF: true, Sheet: isSheet, Dotenv: true, EnvPrefix: o.EnvPrefix}
	e.rows = format.NewRows(w, options, columns...)
	return e
}

func (e *rowsEncoder) write(r *Record) error {
	e.count++
	return e.rows.Row(e.cellsOf(r)...)
}

// cellsOf returns the cells of a record. They point into r, and are valid until the next call.
func (e *rowsEncoder) cellsOf(r *Record) []any {
	e.cells = append(e.cells[:0], &r.Key, &r.Value, &r.Expires)
	if r.Delete {
		e.cells[1] = nil
	}
	if e.families {
		e.cells = append(e.cells, nil)
		if r.Family != "" {
			e.cells[3] = &r.Family
		}
	}
	if e.isJSON {
		e.cells = append(e.cells, nil, &r.Time)
		if r.Rev != 0 {
			e.cells[len(e.cells)-2] = &r.Rev
		}
	}
	return e.cells
}

func (e *rowsEncoder) end() error { return e.rows.Close() }
