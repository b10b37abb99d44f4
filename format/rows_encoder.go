package format

// A RowEncoder encodes rows for a Rows on another goroutine. Each goroutine needs its own.
type RowEncoder struct {
	rows *Rows
	row  row
}

// Encoder returns a new RowEncoder for r.
func (r *Rows) Encoder() *RowEncoder {
	return &RowEncoder{rows: r, row: row{resolvesEscapes: r.row.resolvesEscapes}}
}

// Ready reports whether Append can encode rows. It cannot while the first rows still decide the layout, and never in
// the modes that align their columns.
func (e *RowEncoder) Ready() bool { return e.rows.steady.Load() }

// Append appends the bytes that Rows.Row would write for the cells, to be passed to Rows.WriteEncoded. It appends
// nothing if e is not ready or the mode refuses the row. Pass such a row to Rows.Row, which writes it or returns the error.
func (e *RowEncoder) Append(dst []byte, cells ...any) []byte {
	if !e.Ready() {
		return dst
	}
	r := e.rows
	e.row.set(r.cols, cells)
	encoded, err := r.enc.row(dst, e.row.cells)
	if err != nil {
		return dst
	}
	return encoded
}

// WriteEncoded writes a row that a RowEncoder has encoded. It returns errors as Row does.
func (r *Rows) WriteEncoded(row []byte) error {
	if r.err != nil {
		return r.err
	}
	r.count++
	return r.put(row)
}
