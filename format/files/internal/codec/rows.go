package codec

import (
	"io"

	"kvsh/format"
)

// A RowsEncoder writes the formats that are also output modes (json, csv, tsv, env and kvsh), and the records of jsonl.
// The columns are key, value and expires, then cf if there are column families, then rev and time for JSON.
type RowsEncoder struct {
	rows     *format.Rows
	isJSON   bool
	families bool
	cells    []any
}

// NewRows returns an encoder for a mode of output. isSheet protects the cells of CSV from spreadsheets.
func NewRows(w io.Writer, mode format.Mode, o ExportOptions, isSheet bool) *RowsEncoder {
	e := &RowsEncoder{isJSON: mode == format.JSON || mode == format.JSONL, families: o.Families || mode == format.Kvsh}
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

func (e *RowsEncoder) Write(r *Record) error {
	return e.rows.Row(e.cellsOf(r)...)
}

// cellsOf returns the cells of a record. They point into r, and are valid until the next call.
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

// Expect announces a later record, so that a CSV header has the columns for it.
func (e *RowsEncoder) Expect(r *Record) { e.rows.Expect(e.cellsOf(r)...) }

// Fork returns a function that encodes records for WriteEncoded on another goroutine.
func (e *RowsEncoder) Fork() func(dst []byte, r *Record) []byte {
	own, encoder := RowsEncoder{isJSON: e.isJSON, families: e.families}, e.rows.Encoder()
	return func(dst []byte, r *Record) []byte { return encoder.Append(dst, own.cellsOf(r)...) }
}

// WriteEncoded writes a record that a function of Fork has encoded.
func (e *RowsEncoder) WriteEncoded(record []byte) error { return e.rows.WriteEncoded(record) }

// Flush writes the buffered records, but not the end of the file.
func (e *RowsEncoder) Flush() error { return e.rows.Flush() }

// End writes the end of the file.
func (e *RowsEncoder) End() error { return e.rows.Close() }
