package format

// A RowEncoder lets other goroutines share the work of encoding the rows of a Rows. Each worker has
// its own RowEncoder and calls Append. The goroutine that owns the Rows then passes the results to
// Rows.WriteEncoded, in the order in which they should appear.
//
// The first rows must go through Rows.Row, because they affect the rest of the output: they choose
// the header of a CSV file, for example. After that, the encoder of the mode no longer changes, so
// the workers can share it without a lock.
type RowEncoder struct {
	rows *Rows
	row  row // the cells of the current row; reused
}

// Encoder returns a new RowEncoder for r.
func (r *Rows) Encoder() *RowEncoder {
	return &RowEncoder{rows: r, row: row{resolvesEscapes: r.row.resolvesEscapes}}
}

// Ready reports whether Append can encode rows. It is false until the Rows has encoded its first
// row, and stays false in the modes that align their columns.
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
