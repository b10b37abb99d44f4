package codec

import (
	"io"

	"kvsh/format"
)

// A RowsEncoder adapts format.Rows, with which commands print their results, to the Encoder
// interface. It writes the formats json, csv, tsv, env and kvsh, and the records of jsonl. Each
// record becomes a row with these columns:
//
//	key, value, expires  always
//	cf                   if the export names column families, and always in the format kvsh
//	rev, time            in json and jsonl
type RowsEncoder struct {
	rows     *format.Rows
	isJSON   bool
	families bool  // the rows have the column cf
	cells    []any // reused by cellsOf
}

// NewRows returns an encoder that writes records to w in an output mode. If isSheet is set, CSV
// cells are marked so that a spreadsheet does not convert them to numbers or dates.
func NewRows(w io.Writer, mode format.Mode, o ExportOptions, isSheet bool) *RowsEncoder {
	e := &RowsEncoder{isJSON: mode == format.JSON || mode == format.JSONL, families: o.Families || mode == format.Kvsh}
	columns := []format.Column{{Name: "key"}, {Name: "value"}, {Name: "expires", Kind: format.Time}}
	if e.families {
		columns = append(columns, format.Column{Name: "cf", Kind: format.Text})
	}
	if e.isJSON {
		columns = append(columns, format.Column{Name: "rev", Kind: format.Int}, format.Column{Name: "time", Kind: format.Time})
	}

	options := format.Options{
		Mode: mode, Header: true, Terminal: o.Terminal,
		CRLF: true, Sheet: isSheet, Separator: o.Separator,
		Dotenv: true, EnvPrefix: o.EnvPrefix,
	}
	e.rows = format.NewRows(w, options, columns...)
	return e
}

func (e *RowsEncoder) Write(r *Record) error {
	return e.rows.Row(e.cellsOf(r)...)
}

// cellsOf returns the cells of a record. They point into r, and are valid until the next call. A
// cell is nil for the value of a delete, the default column family, and an unknown revision.
func (e *RowsEncoder) cellsOf(r *Record) []any {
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

// NeedsLookahead reports whether each record that is not UTF-8 must first be passed to Expect.
func (e *RowsEncoder) NeedsLookahead() bool { return e.rows.NeedsLookahead() }

// Expect announces a later record, so that a CSV header gets the base64 columns that it needs.
func (e *RowsEncoder) Expect(r *Record) { e.rows.Expect(e.cellsOf(r)...) }

// Fork returns a function that encodes records for WriteEncoded, and may run on another goroutine.
// Each goroutine needs its own function. If it appends nothing to dst, pass the record to Write.
func (e *RowsEncoder) Fork() func(dst []byte, r *Record) []byte {
	own, encoder := RowsEncoder{isJSON: e.isJSON, families: e.families}, e.rows.Encoder()
	return func(dst []byte, r *Record) []byte { return encoder.Append(dst, own.cellsOf(r)...) }
}

// WriteEncoded writes a record that was encoded by a function that Fork returned.
func (e *RowsEncoder) WriteEncoded(record []byte) error { return e.rows.WriteEncoded(record) }

// Flush writes the buffered records, but not the end of the file.
func (e *RowsEncoder) Flush() error { return e.rows.Flush() }

// End writes the end of the file.
func (e *RowsEncoder) End() error { return e.rows.Close() }
