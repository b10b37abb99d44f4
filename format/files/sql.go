package files

import (
	"bufio"
	"bytes"
	"encoding/hex"
	"strconv"
	"time"
	"unicode/utf8"

	"kvsh/format"
)

// SQL is one transaction of statements for sqlite3. The reader takes only what the encoder writes.
//
//	BEGIN;
//	CREATE TABLE IF NOT EXISTS kv (key, value, …, PRIMARY KEY (cf, key));
//	INSERT OR REPLACE INTO kv VALUES ('a','1','2026-12-01T00:00:00.000Z','',912,'2026-11-20T17:30:00.000Z');
//	COMMIT;
//
// Keys and values are TEXT if they are UTF-8, so "where key = 'a'" finds them, and
// blobs if not. A file that was cut has no COMMIT, so sqlite3 keeps nothing of it.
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

func (e sqlEncoder) write(r *Record) error {
	b := append(e.w.AvailableBuffer(), sqlInsert...)
	b = append(appendSQL(b, r.Key), ',')
	b = append(appendSQL(b, r.Value), ',')
	b = append(appendSQLTime(b, r.Expires), ",'"...)
	b = append(b, r.Family...) // whose letters need no escape
	b = strconv.AppendUint(append(b, "',"...), r.Rev, 10)
	b = appendSQLTime(append(b, ','), r.Time)
	_, err := e.w.Write(append(b, ");\n"...))
	return err
}

func (e sqlEncoder) end() error {
	_, err := e.w.WriteString(sqlEnd)
	return err
}

// appendSQL appends a string, or a blob if b is no text for sqlite3.
func appendSQL(dst, b []byte) []byte {
	switch {
	case !utf8.Valid(b) || bytes.IndexByte(b, 0) >= 0:
		return append(hex.AppendEncode(append(dst, "X'"...), b), '\'')
	case bytes.IndexByte(b, '\r') >= 0: // which sqlite3 takes off the end of a line
		return append(hex.AppendEncode(append(dst, "CAST(X'"...), b), "' AS TEXT)"...)
	}
	return append(append(append(dst, '\''), bytes.ReplaceAll(b, []byte(`'`), []byte(`''`))...), '\'')
}

func appendSQLTime(dst []byte, t time.Time) []byte {
	if t.IsZero() {
		return append(dst, "NULL"...)
	}
	return append(format.AppendTime(append(dst, '\''), t), '\'')
}

func (m *Importer) readSQL() error {
	if !bytes.HasPrefix(m.window(), []byte(sqlHeader)) {
		return m.fail(0, "only SQL that export has written can be imported; load other SQL into sqlite3, and import the database")
	}
	m.use(len(sqlHeader))
	for {
		if err := m.atLeast(len(sqlInsert)); err != nil {
			return err
		}
		if m.eof && string(m.window()) == sqlEnd {
			return nil
		}
		cells, n := splitInsert(m.window())
		for n == 0 && !m.eof && bytes.HasPrefix(m.window(), []byte(sqlInsert)) {
			if err := m.more(); err != nil {
				return err
			}
			cells, n = splitInsert(m.window())
		}
		if len(cells) != 6 {
			return m.failLine("cut off, or not a statement that export writes")
		}
		expires, fault := parseExpiry("expires", cells[2])
		if fault != "" {
			return m.failLine(fault)
		}
		if err := m.put(0, Record{Key: cells[0], Value: cells[1], Expires: expires, Family: m.familyOf(cells[3])}); err != nil {
			return err
		}
		m.use(n)
	}
}

// splitInsert returns the values of the statement that text begins with, and its length, or 0 if there is no complete
// statement. A number or NULL is returned as nil.
func splitInsert(text []byte) (cells [][]byte, n int) {
	rest, ok := bytes.CutPrefix(text, []byte(sqlInsert))
	for ok {
		var cell []byte
		if cell, rest, ok = cutSQL(rest); !ok {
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

// cutSQL decodes the value that text begins with.
func cutSQL(text []byte) (value, rest []byte, ok bool) {
	for _, blob := range [][2]string{{"X'", "'"}, {"CAST(X'", "' AS TEXT)"}} {
		if digits, isBlob := bytes.CutPrefix(text, []byte(blob[0])); isBlob {
			digits, rest, ok = bytes.Cut(digits, []byte(blob[1]))
			value, err := hex.AppendDecode(nil, digits)
			return value, rest, ok && err == nil
		}
	}
	if !bytes.HasPrefix(text, []byte{'\''}) {
		return nil, bytes.TrimLeft(text, "NUL0123456789"), true
	}
	for rest = text; ; value = append(value, '\'') { // a quote inside the string is written twice
		var part []byte
		part, rest, ok = bytes.Cut(rest[1:], []byte{'\''})
		value = append(value, part...)
		if !bytes.HasPrefix(rest, []byte{'\''}) {
			return value, rest, ok
		}
	}
}
