package files

import (
	"io"
	"time"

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

// These serve the methods of files.Exporter, and are documented there.

func (e *rowsEncoder) needsLookahead() bool { return e.rows.NeedsLookahead() }

func (e *rowsEncoder) expect(r *Record) { e.rows.Expect(e.cellsOf(r)...) }

func (e *rowsEncoder) fork() func(dst []byte, r *Record) []byte {
	own, encoder := rowsEncoder{isJSON: e.isJSON, families: e.families}, e.rows.Encoder()
	return func(dst []byte, r *Record) []byte { return encoder.Append(dst, own.cellsOf(r)...) }
}

func (e *rowsEncoder) writeEncoded(record []byte) error {
	e.count++
	return e.rows.WriteEncoded(record)
}

func (e *rowsEncoder) flush() error { return e.rows.Flush() }

func (e *rowsEncoder) end() error { return e.rows.Close() }

// ExportOptions control the metadata and layout of an exported file.
type ExportOptions struct {
	Database  string    // where the records come from: a path or an id; may be empty
	Rev       uint64    // the revision they were read at
	Time      time.Time // when they were read; zero to omit
	Families  bool      // records name their column family
	EnvPrefix string    // prefix that Env strips from variable names
	Terminal  bool      // the file is for a terminal: control bytes are shown as escapes
}

// An encoder writes the records of one format.
type encoder interface {
	write(r *Record) error
	end() error
}
