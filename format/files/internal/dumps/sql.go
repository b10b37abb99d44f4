package dumps

import (
	"bufio"
	"bytes"
	"encoding/hex"
	"strconv"
	"time"
	"unicode/utf8"

	"kvsh/format"
	"kvsh/format/files/internal/codec"
)

// The SQL format is a single transaction of statements for sqlite3, with one row for each record:
//
//	BEGIN;
//	CREATE TABLE IF NOT EXISTS kv (key, value, …, PRIMARY KEY (cf, key));
//	INSERT OR REPLACE INTO kv VALUES ('a','1','2026-12-01T00:00:00.000Z','',912,'2026-11-20T17:30:00.000Z');
//	COMMIT;
//
// Keys and values are stored as TEXT if they are UTF-8 without NUL bytes, so that "where key = 'a'"
// finds them, and as blobs otherwise. A truncated file has no COMMIT, so sqlite3 rolls all of it
// back.
//
// The reader is not an SQL parser. It accepts only statements in the form that the encoder writes.

// An sqlEncoder writes one INSERT statement for each record.
type sqlEncoder struct{ w *bufio.Writer }

const sqlHeader = `BEGIN;
CREATE TABLE IF NOT EXISTS kv (
  key NOT NULL,
  value NOT NULL,
  expires TEXT,
  cf TEXT NOT NULL,
  rev INTEGER,
  time TEXT,
  PRIMARY KEY (cf, key)
);
`

const (
	sqlInsert = "INSERT OR REPLACE INTO kv VALUES ("
	sqlEnd    = "COMMIT;\n"
)

// NewSQL returns an encoder of statements, and writes their header.
func NewSQL(w *bufio.Writer, _ codec.ExportOptions) codec.Encoder {
	w.WriteString(sqlHeader)
	return sqlEncoder{w}
}

func (e sqlEncoder) Write(r *codec.Record) error {
	b := append(e.w.AvailableBuffer(), sqlInsert...)
	b = append(appendSQL(b, r.Key), ',')
	b = append(appendSQL(b, r.Value), ',')
	b = append(appendSQLTime(b, r.Expires), ",'"...)
	b = append(b, r.Family...) // family names never need escaping
	b = strconv.AppendUint(append(b, "',"...), r.Rev, 10)
	b = appendSQLTime(append(b, ','), r.Time)
	_, err := e.w.Write(append(b, ");\n"...))
	return err
}

func (e sqlEncoder) End() error {
	_, err := e.w.WriteString(sqlEnd)
	return err
}

// appendSQL appends b as an SQL literal: a string if b is UTF-8 without NUL bytes, and otherwise a
// blob.
func appendSQL(dst, b []byte) []byte {
	switch {
	case !utf8.Valid(b) || bytes.IndexByte(b, 0) >= 0:
		return append(hex.AppendEncode(append(dst, "X'"...), b), '\'')
	case bytes.IndexByte(b, '\r') >= 0: // sqlite3 would strip a CR at the end of a line
		return appendSQLHexText(dst, b)
	}
	return append(append(append(dst, '\''), bytes.ReplaceAll(b, []byte(`'`), []byte(`''`))...), '\'')
}

// appendSQLHexText appends an expression of type TEXT that spells text in hexadecimal, so that
// sqlite3 preserves every byte.
func appendSQLHexText(dst, text []byte) []byte {
	return append(hex.AppendEncode(append(dst, "CAST(X'"...), text), "' AS TEXT)"...)
}

func appendSQLTime(dst []byte, t time.Time) []byte {
	if t.IsZero() {
		return append(dst, "NULL"...)
	}
	return append(format.AppendTime(append(dst, '\''), t), '\'')
}

// StartsSQL reports whether text begins with the header that NewSQL writes.
func StartsSQL(text []byte, _ *codec.Job) bool { return bytes.HasPrefix(text, []byte(sqlHeader)) }

// ReadSQL imports the output of NewSQL. It ignores the columns rev and time.
func ReadSQL(j *codec.Job) error {
	if !bytes.HasPrefix(j.In.Window(), []byte(sqlHeader)) {
		return j.In.ErrorAt(0, "only SQL that export has written can be imported; load other SQL into sqlite3, and import the database")
	}
	j.In.Consume(len(sqlHeader))

	for {
		if err := j.In.Ensure(len(sqlInsert)); err != nil {
			return err
		}
		if j.In.EOF && string(j.In.Window()) == sqlEnd {
			return nil
		}

		// Read more input until the window (the buffered part of the input) has the whole
		// statement.
		cells, n := splitInsert(j.In.Window())
		for n == 0 && !j.In.EOF && bytes.HasPrefix(j.In.Window(), []byte(sqlInsert)) {
			if err := j.In.Fill(); err != nil {
				return err
			}
			cells, n = splitInsert(j.In.Window())
		}

		// The cells are the columns of sqlHeader: key, value, expires, cf, rev and time.
		if len(cells) != 6 {
			return j.In.LineError("cut off, or not a statement that export writes")
		}

		expires, fault := codec.ParseExpiry("expires", cells[2])
		if fault != "" {
			return j.In.LineError(fault)
		}
		if err := j.Out.Emit(0, codec.Record{Key: cells[0], Value: cells[1], Expires: expires, Family: j.Out.InternFamily(cells[3])}); err != nil {
			return err
		}
		j.In.Consume(n)
	}
}

// splitInsert parses the INSERT statement at the start of text and returns its values and its
// length. The length is 0 if the statement is incomplete or malformed. Numbers and NULL are
// returned as nil.
func splitInsert(text []byte) (cells [][]byte, n int) {
	rest, ok := bytes.CutPrefix(text, []byte(sqlInsert))
	for ok {
		var cell []byte
		cell, rest, ok = cutSQL(rest)
		if !ok {
			break
		}
		cells = append(cells, cell)
		if bytes.HasPrefix(rest, []byte(");\n")) {
			return cells, len(text) - len(rest) + len(");\n")
		}
		rest, ok = bytes.CutPrefix(rest, []byte{','})
	}
	return nil, 0
}

// cutSQL decodes the SQL value at the start of text, and returns the text after it. ok is false if
// a string or blob is incomplete or invalid.
func cutSQL(text []byte) (value, rest []byte, ok bool) {
	// Try the two hexadecimal forms, each given by the text before and after its digits.
	for _, blob := range [][2]string{{"X'", "'"}, {"CAST(X'", "' AS TEXT)"}} {
		digits, isBlob := bytes.CutPrefix(text, []byte(blob[0]))
		if isBlob {
			digits, rest, ok = bytes.Cut(digits, []byte(blob[1]))
			value, err := hex.AppendDecode(nil, digits)
			return value, rest, ok && err == nil
		}
	}

	// An unquoted value is NULL or a revision number. Neither is needed, so skip its characters.
	if !bytes.HasPrefix(text, []byte{'\''}) {
		return nil, bytes.TrimLeft(text, "NUL0123456789"), true
	}

	// In a string, a quote is written twice. Each iteration copies the text up to the next quote.
	for rest = text; ; value = append(value, '\'') {
		var part []byte
		part, rest, ok = bytes.Cut(rest[1:], []byte{'\''})
		value = append(value, part...)
		if !bytes.HasPrefix(rest, []byte{'\''}) {
			return value, rest, ok
		}
	}
}
