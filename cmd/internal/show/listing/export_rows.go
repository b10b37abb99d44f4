package listing

import (
	"bufio"
	"bytes"
	"context"
	"encoding/base64"
	"errors"
	"fmt"
	"slices"
	"sync/atomic"
	"unicode/utf8"

	"kvsh/cmd/internal/message/exit"
	"kvsh/cmd/internal/message/notice"
	"kvsh/cmd/internal/query"
	"kvsh/cmd/internal/session"
	"kvsh/engine"
	"kvsh/format"
	"kvsh/format/field"
	"kvsh/format/files"
)

// This file writes the rows of a table export, in one of two styles: writeRows gives every row the
// same columns, and writeObjects gives each JSON object only the fields of its own value.
//
// Both use a query.EncodingJob. Encoders format entries on several goroutines, and one function
// writes their output in order. If an entry arrives there without output, that function formats the
// entry itself.

// writeRows writes the entries with the same columns in every row.
func (x *exportColumns) writeRows(
	ctx context.Context, s *session.Session, tx engine.Tx, r engine.Range, out tableOutput,
) (exportReport, error) {
	names, keyPositions := x.columnOrder()
	if len(names) == 0 {
		return exportReport{columns: x}, nil
	}
	w := x.newRowWriter(out, names, keyPositions)

	// A CSV header must say which columns need base64, so the binary rows are announced first.
	if x.hasBinary && w.rows.NeedsLookahead() {
		announce := binaryJob(func(e *engine.Entry) { w.rows.Expect(w.cellsOf(e)...) })
		if err := query.Each(ctx, s, tx, r, announce); err != nil {
			return exportReport{}, err
		}
	}

	newEncoder := func() query.Encoder { return w.newEncoder(w.newCellFinder()) }
	if err := query.Each(ctx, s, tx, r, query.EncodingJob(newEncoder, w.write)); err != nil {
		return exportReport{}, err
	}

	report := exportReport{columns: x, formulaCount: w.formulaCount.Load()}
	if w.hasRows {
		for _, i := range w.unseen {
			report.unseenFields = append(report.unseenFields, names[i])
		}
	}
	return report, w.rows.Close()
}

// A rowWriter writes the rows of a table in order, while its encoders prepare them concurrently.
// Only the goroutine of the scan may use cellsOf, hasRows and unseen.
type rowWriter struct {
	rows    *format.Rows
	cellsOf func(*engine.Entry) []any
	hasRows bool

	// newCellFinder returns a function like cellsOf for another goroutine.
	newCellFinder func() func(*engine.Entry) []any

	// unseen has the positions of the fields that the user named, and that no value has had so far.
	unseen []int

	// Formulas are counted only in plain CSV, where nothing protects them from a spreadsheet.
	isPlainCSV   bool
	formulaCount atomic.Int64
}

func (x *exportColumns) newRowWriter(out tableOutput, names []string, keyPositions []int) *rowWriter {
	w := &rowWriter{isPlainCSV: out.format == files.CSV}
	w.newCellFinder = func() func(*engine.Entry) []any { return x.cellFinder(names, keyPositions) }
	columns := make([]format.Column, len(names))
	for i, name := range names {
		columns[i] = format.Column{Name: name, Kind: format.Field}
		if slices.Contains(keyPositions, i) {
			columns[i].Kind = format.Bytes
		} else if x.fieldsArePaths {
			w.unseen = append(w.unseen, i)
		}
		// A spreadsheet would evaluate the header's cells too.
		w.countFormulas(&name)
	}
	if out.origin != nil {
		columns = append(columns, format.Column{Name: format.SheetBaseColumn, Kind: format.Bytes})
		w.newCellFinder = func() func(*engine.Entry) []any {
			return out.origin.withBase(names, x.cellFinder(names, keyPositions))
		}
	}

	w.cellsOf = w.newCellFinder()
	w.rows = format.NewRows(out.w, out.options, columns...)
	return w
}

// newEncoder returns an encoder for one goroutine. If it cannot encode a row, it appends nothing,
// and w.write then formats the row and counts its formulas.
func (w *rowWriter) newEncoder(cellsOf func(*engine.Entry) []any) query.Encoder {
	encoder := w.rows.Encoder()
	return func(dst []byte, e *engine.Entry) []byte {
		// The encoder is not ready while the first rows still decide the layout.
		if !encoder.Ready() {
			return dst
		}
		cells := cellsOf(e)
		extended := encoder.Append(dst, cells...)
		if len(extended) > len(dst) {
			w.countFormulas(cells...)
		}
		return extended
	}
}

// write writes the row of an entry. encoded is an encoder's output for it, and may be empty. While
// a named field is still unseen, write ignores encoded, because it must look at the cells.
func (w *rowWriter) write(e *engine.Entry, encoded []byte) error {
	w.hasRows = true
	isEncoded := len(encoded) > 0
	if isEncoded && len(w.unseen) == 0 {
		return w.rows.WriteEncoded(encoded)
	}

	cells := w.cellsOf(e)
	if !isEncoded {
		w.countFormulas(cells...)
	}
	isPresent := func(i int) bool { return cells[i].(*field.Value).Kind != field.Missing }
	w.unseen = slices.DeleteFunc(w.unseen, isPresent)
	return WithLongCellKey(w.rows.Row(cells...), e.Key)
}

// WithLongCellKey adds the key of a row and a hint to a format.ErrLongCell. It returns any other
// error unchanged.
func WithLongCellKey(err error, key string) error {
	if !errors.Is(err, format.ErrLongCell) {
		return err
	}
	return &exit.Error{
		Msg: fmt.Sprintf("export %s: %v", format.QuoteStart([]byte(key)), err), Err: err,
		Hint: notice.Hint("leave out the column with --key and --fields, or the key with --where; --format csv has no such limit"),
	}
}

// countFormulas counts the cells that a spreadsheet would evaluate. It is safe for concurrent use.
func (w *rowWriter) countFormulas(cells ...any) {
	if !w.isPlainCSV {
		return
	}
	for _, cell := range cells {
		isFormula := false
		switch cell := cell.(type) {
		case *field.Value:
			isText := cell.Kind == field.String || cell.Kind == field.Text
			isFormula = isText && format.IsFormula(cell.Text())
		case *string:
			isFormula = format.IsFormula([]byte(*cell))
		case []byte:
			isFormula = format.IsFormula(cell)
		}
		if isFormula {
			w.formulaCount.Add(1)
		}
	}
}

// cellFinder returns a function that finds the cells of an entry. The cells are valid until its
// next call, so each goroutine needs its own function.
func (x *exportColumns) cellFinder(names []string, keyPositions []int) func(*engine.Entry) []any {
	fieldsOf := x.fieldFinder(names)
	cells := make([]any, len(names))
	return func(e *engine.Entry) []any {
		values := fieldsOf(e.Key, e.Value)
		for i := range values {
			cells[i] = &values[i]
		}

		// A single key column is the usual case, and needs no copy of the key.
		if len(keyPositions) == 1 {
			cells[keyPositions[0]] = &e.Key
			return cells
		}
		for i, cell := range x.keyCells(e.Key) {
			cells[keyPositions[i]] = cell
		}
		return cells
	}
}

// fieldFinder returns a function that finds the named fields of a value. Its result has an element
// for each name, and is valid until its next call.
func (x *exportColumns) fieldFinder(names []string) func(key string, value []byte) []field.Value {
	if !x.fieldsArePaths {
		return topLevelFinder(names)
	}

	paths := make([]string, len(names))
	for i, name := range names {
		paths[i] = x.pathOf(name)
	}
	return field.NewSet(paths...).Find
}

// topLevelFinder is like fieldFinder for names that are not paths. As in appendMembers, a value
// that is not an object has only the field "value".
func topLevelFinder(names []string) func(key string, value []byte) []field.Value {
	columns := field.NewColumns(names...)
	nonObjectFields := make([]field.Value, len(names))
	wholeValueIndex := slices.Index(names, field.Whole)
	return func(_ string, value []byte) []field.Value {
		if values, isObject := columns.Find(value); isObject && utf8.Valid(value) {
			return values
		}
		if wholeValueIndex >= 0 {
			nonObjectFields[wholeValueIndex] = field.Value{Kind: field.Text, Raw: value}
		}
		return nonObjectFields
	}
}

// A framing is the text around a series of JSON objects. If there are none, empty is all the text.
type framing struct{ start, separator, end, empty string }

// writeObjects writes each entry as a JSON object: first the key, and then the fields of the value
// in their stored order.
func (x *exportColumns) writeObjects(
	ctx context.Context, s *session.Session, tx engine.Tx, r engine.Range, out tableOutput,
) error {
	frame := framing{separator: "\n", end: "\n"}
	if out.format == files.JSON {
		frame = framing{start: "[\n", separator: ",\n", end: "\n]\n", empty: "[]\n"}
	}

	w := bufio.NewWriterSize(out.w, 64<<10)
	encode := x.objectEncoder()
	isEmpty := true
	write := func(e *engine.Entry, encoded []byte) error {
		if len(encoded) == 0 {
			encoded = encode(nil, e)
		}
		if isEmpty {
			w.WriteString(frame.start)
		} else {
			w.WriteString(frame.separator)
		}
		isEmpty = false
		_, err := w.Write(encoded)
		return err
	}
	if err := query.Each(ctx, s, tx, r, query.EncodingJob(x.objectEncoder, write)); err != nil {
		return err
	}

	if isEmpty {
		w.WriteString(frame.empty)
	} else {
		w.WriteString(frame.end)
	}
	return w.Flush()
}

// objectEncoder returns an encoder for the objects that writeObjects writes.
func (x *exportColumns) objectEncoder() query.Encoder {
	checker := field.NewColumns()
	var key, object []byte
	return func(dst []byte, e *engine.Entry) []byte {
		// Each member of the key is followed by a comma. The last line removes a comma that is left
		// over at the end.
		dst = append(dst, '{')
		if len(x.keyColumns) == 1 {
			key = append(key[:0], e.Key...)
			dst = appendStringMember(dst, x.keyColumns[0], key)
		} else {
			for i, cell := range x.keyCells(e.Key) {
				dst = appendStringMember(dst, x.keyColumns[i], cell)
			}
		}

		isObject, _ := checker.Check(e.Value)
		if isObject && utf8.Valid(e.Value) {
			object = format.AppendEmbedded(object[:0], bytes.TrimSpace(e.Value))
			withoutBraces := object[1 : len(object)-1]
			dst = append(dst, withoutBraces...)
		} else {
			dst = appendStringMember(dst, "value", e.Value)
		}
		return append(bytes.TrimSuffix(dst, []byte{','}), '}')
	}
}

// appendStringMember appends a JSON member with a string value, and a comma. Text that is not UTF-8
// is written as base64, under the name NAME_b64.
func appendStringMember(dst []byte, name string, text []byte) []byte {
	if !utf8.Valid(text) {
		name, text = name+"_b64", base64.StdEncoding.AppendEncode(nil, text)
	}
	dst = append(format.AppendJSON(dst, []byte(name)), ':')
	return append(format.AppendJSON(dst, text), ',')
}
