package tables

import (
	"bytes"
	"slices"
	"strconv"
	"strings"
	"unicode/utf8"

	"kvsh/format"
	"kvsh/format/charset"
	"kvsh/format/files/internal/codec"
)

// This file converts the current row of a Reader to a record. If the options select fields (--key,
// --value or --number), they say which columns to use, and emitSelected builds the record. For the
// row 7,Ann below the header id,name:
//
//	options                key        value
//	--key id               7          {"name":"Ann"}
//	--key id --value name  7          Ann
//	--key id,name          7:Ann      {"id":"7","name":"Ann"}
//	--number               000000001  {"id":"7","name":"Ann"}
//
// Otherwise the columns must be named as in an export, and emitWithMetadata builds the record.

// recordBuffers holds the memory that is reused from one record to the next.
type recordBuffers struct {
	decodedKey []byte   // a key that was decoded from base64
	keyParts   [][]byte // the cells of a composite key
	joinedKey  []byte   // the composite key itself
	value      []byte   // a value that was decoded from base64, or built as a JSON object
	names      codec.NameEncoder

	convertedCells []byte // the amounts and dates of the row, one after another
	unconvertedKey []byte
}

// importRow converts the current row to a record and emits it.
func (t *Reader) importRow() error {
	if t.base.at.exists() {
		t.takeBase()
	}

	cols := &t.cols
	cellCount := len(t.fields)
	if cellCount != len(cols.names) {
		if err := t.fitRow(); err != nil {
			return err
		}
	}
	if t.isSheet {
		// Remove the marks that kept a spreadsheet from converting the cells, as in '007.
		for i := range t.fields {
			t.fields[i] = bytes.TrimPrefix(t.fields[i], []byte{format.SheetMark})
		}
	}
	if t.commaCheck.survey != nil && t.commaCheck.rows < SampleRows {
		t.surveyRow(&t.commaCheck)
	}
	if survey := t.notations.survey; survey != nil {
		if !survey.IsDecided() {
			t.surveyRow(&t.notations)
			t.Out.HasRecords = true // The survey needs no record.
			return nil
		}
		t.convertRow()
	}

	r := codec.Record{Key: cols.key.plain.cellIn(t.fields), Value: cols.value.plain.cellIn(t.fields)}
	if t.isFilled(cols.key.base64) || t.isFilled(cols.value.base64) {
		if err := t.decodeBase64(&r); err != nil {
			return err
		}
	}
	if !t.Opt.MakesObjects() {
		t.countDropped(cols.extra...)
	}

	if t.Opt.SelectsFields() {
		return t.emitSelected(&r, cellCount)
	}
	return t.emitWithMetadata(&r)
}

// fitRow pads or trims the current row to the number of columns. It returns an error if a required
// field is missing or data would be lost.
func (t *Reader) fitRow() error {
	// Empty fields beyond the last column do not count.
	width := len(t.fields)
	for width > len(t.cols.names) && len(t.fields[width-1]) == 0 {
		width--
	}

	lastRequired := t.cols.lastRequired()
	if width <= int(lastRequired) {
		return t.shortRowError(lastRequired)
	}
	mayAddColumns := t.Opt.Ragged || (!t.header.exists() && t.Opt.MakesObjects())
	if width > len(t.cols.names) && !mayAddColumns {
		return t.longRowError()
	}
	for len(t.cols.names) < width {
		t.cols.addUnnamed()
	}

	// Spreadsheets leave out empty fields at the end. Pad with empty cells, because nil would mean
	// NULL. An error about such a cell points at the start of the row.
	for len(t.fields) < len(t.cols.names) {
		t.fields = append(t.fields, []byte{})
		t.starts = append(t.starts, t.starts[0])
	}
	t.fields = t.fields[:len(t.cols.names)]
	return nil
}

// decodeBase64 sets the key and the value of r from a row that has at least one of them in base64.
func (t *Reader) decodeBase64(r *codec.Record) error {
	key, ok := t.cols.key.decode(t.fields, &t.buf.decodedKey)
	if !ok {
		return t.base64Error(t.cols.key)
	}
	value, ok := t.cols.value.decode(t.fields, &t.buf.value)
	if !ok {
		return t.base64Error(t.cols.value)
	}

	r.Key, r.Value = key, value
	t.seen.hasBase64 = true
	return nil
}

// emitWithMetadata completes r from the other columns that the commands export, get and log print,
// and emits it.
func (t *Reader) emitWithMetadata(r *codec.Record) error {
	cols := &t.cols
	mayBeFromGet := cols.time.exists() && !cols.isLog()
	if mayBeFromGet && !codec.IsRevAndTime(t.fields[cols.rev], t.fields[cols.time]) {
		// These cells are the user's data rather than metadata, so their loss is reported.
		t.countDropped(cols.rev, cols.time)
	}
	if cols.family.exists() {
		r.Family = t.Out.InternFamily(t.fields[cols.family])
	}

	// If several expiry columns are filled, the rightmost wins, and the others count as dropped.
	for i, col := range slices.Backward(cols.expiries) {
		if !t.isFilled(col) {
			continue
		}
		expires, fault := codec.ParseExpiry(strings.ToLower(cols.names[col]), t.fields[col])
		if fault != "" {
			return t.In.ErrorAt(t.starts[col], fault, codec.KeepAsDataSuggestion())
		}
		r.Expires = expires
		t.Report.UseAsExpiry(cols.names[col])
		t.countDropped(cols.expiries[:i]...)
		break
	}

	if cols.isLog() {
		return t.emitLogRow(r)
	}
	return t.emitRow(r)
}

// emitLogRow imports a row printed by the log command.
func (t *Reader) emitLogRow(r *codec.Record) error {
	op := string(t.fields[t.cols.op])
	isKnownOp := op == "" || op == "set" || op == "del"
	rev, err := strconv.ParseUint(string(t.fields[t.cols.rev]), 10, 64)
	if err != nil || !isKnownOp {
		return t.rowError("expected a revision, and set or del, as log prints them")
	}
	if op == "" {
		t.Report.Skipped[codec.EmptyCommit]++
		return nil
	}

	t.Report.AssumeLog(codec.IsRevAndTime(t.fields[t.cols.rev], t.fields[t.cols.time]))
	r.Delete = op == "del"
	return t.Out.EmitChange(0, *r, rev)
}

// emitSelected completes and emits a record using the key and value columns that the options
// select. r already holds the Key and Value cells if each is a single column. cellCount is the
// width of the row before it was padded.
func (t *Reader) emitSelected(r *codec.Record, cellCount int) (err error) {
	switch {
	case t.Opt.Number:
		r.Key, err = t.Out.NextNumber()
		if err != nil {
			return err
		}
	case t.cols.hasCompositeKey():
		r.Key = t.joinKeyParts()
	}

	if !t.cols.value.exists() {
		r.Value, err = t.encodeObject(t.objectFields(cellCount))
		if err != nil {
			return err
		}
	}
	return t.emitRow(r)
}

// joinKeyParts builds the composite key of the current row.
func (t *Reader) joinKeyParts() []byte {
	buf := &t.buf
	buf.keyParts = buf.keyParts[:0]
	for _, col := range t.cols.keyParts {
		buf.keyParts = append(buf.keyParts, t.decodeKeyPart(col))
	}
	buf.joinedKey = codec.JoinKey(buf.joinedKey[:0], buf.keyParts)
	return buf.joinedKey
}

// decodeKeyPart returns the cell in a column of a composite key. An export leaves the cell of a
// binary part empty, and writes the part to the column NAME_b64.
func (t *Reader) decodeKeyPart(col column) []byte {
	cell := t.fields[col]
	if len(cell) > 0 {
		return cell
	}

	pair := columnPair{plain: col, base64: t.cols.find(t.cols.names[col] + base64Suffix)}
	part, ok := pair.decode(t.fields, new([]byte))
	if !ok {
		// Despite its name, the column holds ordinary data.
		return cell
	}
	if len(part) > 0 {
		t.seen.hasBase64 = true
	}
	return part
}

// objectFields returns the cells of the current row that go into its JSON object. It leaves out the
// empty cells of unnamed columns at the end. Other empty cells are kept, so that later cells stay
// in place. When merging into stored records, it returns at most the cellCount cells that the row
// had before it was padded, so that padding does not overwrite stored fields.
func (t *Reader) objectFields(cellCount int) [][]byte {
	width := len(t.fields)
	for width > 0 && t.cols.unnamed[width-1] && len(t.fields[width-1]) == 0 {
		width--
	}
	if t.Opt.IsMerged {
		width = min(width, cellCount)
	}
	return t.fields[:width]
}

// encodeObject returns the fields as a JSON object, without the key column.
func (t *Reader) encodeObject(fields [][]byte) ([]byte, error) {
	// The cells need no check for UTF-8 if the whole window has passed one. Splitting at an ASCII
	// separator keeps the text valid, but an escape such as \xff may not.
	isKnownValid := t.checked.isSimple && !t.backslashes && t.separator < utf8.RuneSelf

	object := append(t.buf.value[:0], '{')
	for i, field := range fields {
		if t.cols.key.includes(column(i)) {
			continue
		}
		if !isKnownValid && !utf8.Valid(field) {
			e := t.In.EncodingError()
			if t.Opt.Encoding == charset.Bytes {
				e.Reason += ", which JSON cannot hold; --value stores one column as it is"
			}
			return nil, e
		}

		object = t.buf.names.Append(object, i, t.cols.names[i])
		switch {
		case field == nil:
			object = append(object, "null"...)
		case t.isPlainRow:
			object = append(append(append(object, '"'), field...), '"')
		default:
			object = format.AppendJSON(object, field)
		}
	}
	t.buf.value = append(object, '}')
	return t.buf.value, nil
}

// emitRow emits the record built from the current row.
func (t *Reader) emitRow(r *codec.Record) error {
	if len(r.Key) == 0 {
		return t.rowError("empty key")
	}

	// The parser returns nil for \N, which is NULL in the output of psql and MySQL.
	if r.Value == nil && t.cols.value.plain.exists() {
		t.seen.nullValues++
	}
	if !t.isExport && isPadded(r.Key) {
		t.seen.paddedKeys++
		if t.Kind == Lines {
			r.Key = bytes.TrimSpace(r.Key)
		}
	}

	// An error points at the key column or, if there is none, at the first column.
	at := t.starts[max(t.cols.key.plain, 0)]
	return t.Out.Emit(at, *r)
}

// isPadded reports whether a key begins or ends with a space or a control character.
func isPadded(key []byte) bool { return key[0] <= ' ' || key[len(key)-1] <= ' ' }

// isFilled reports whether a column exists, and its cell in the current row is not empty.
func (t *Reader) isFilled(col column) bool { return col.exists() && len(t.fields[col]) > 0 }

// countDropped counts the cells of the current row that are in the given columns, unless they are
// empty.
func (t *Reader) countDropped(dropped ...column) {
	for _, col := range dropped {
		if len(t.fields[col]) > 0 {
			t.Report.DroppedFields[t.cols.names[col]]++
		}
	}
}
