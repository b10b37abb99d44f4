package dumps

import (
	"bytes"
	"strconv"
	"strings"
	"unicode/utf8"

	"kvsh/format/field"
)

// An SQLTable encodes a script for sqlite3 that creates one table with typed columns. The script cannot be imported, because
// it does not preserve the values byte for byte.
//
//	.bail on
//	-- A typed table from kvsh, for sqlite3.
//	BEGIN;
//	CREATE TABLE "orders" (
//	  "id" INTEGER,
//	  "city" TEXT
//	);
//	INSERT INTO "orders" VALUES (1001,'Oslo');
//	COMMIT;
//
// Without .bail, sqlite3 would add the rows to a table that already exists. A truncated script has no COMMIT, so sqlite3
// rolls all of it back.
type SQLTable struct {
	quotedName string
	columns    []SQLColumn
}

// SQLTableHeader is the start of the script of an SQLTable.
const SQLTableHeader = ".bail on\n-- A typed table from kvsh, for sqlite3.\n"

// MaxSQLColumns is the most columns that SQLite allows in a table by default (SQLITE_MAX_COLUMN).
const MaxSQLColumns = 2000

// An SQLType is the declared type of a column. It matters for comparisons, because SQLite orders
// every text after every number.
type SQLType string

// The types of columns.
const (
	SQLText    SQLType = "TEXT"
	SQLInteger SQLType = "INTEGER"
	SQLReal    SQLType = "DOUBLE"  // the same as REAL in SQLite, but DuckDB runs the script too, and its REAL has only 32 bits
	SQLNumeric SQLType = "NUMERIC" // each cell is an integer if it can be, and otherwise a float
)

// An SQLColumn is a column of an SQLTable. Its name must come from SQLColumnNames.
type SQLColumn struct {
	Name string
	Type SQLType
}

// NewSQLTable returns the encoder of a table with 1 to MaxSQLColumns columns. It is safe for concurrent use.
func NewSQLTable(name string, columns []SQLColumn) *SQLTable {
	if strings.HasPrefix(foldSQLName(name), "sqlite_") { // SQLite reserves these names
		name = "_" + name
	}
	return &SQLTable{quotedName: quoteSQLName(withoutNUL(name)), columns: columns}
}

// Header returns the part of the script before the rows.
func (t *SQLTable) Header() string {
	var definitions []string
	for _, c := range t.columns {
		definitions = append(definitions, "  "+quoteSQLName(c.Name)+" "+string(c.Type))
	}
	return SQLTableHeader + "BEGIN;\nCREATE TABLE " + t.quotedName + " (\n" + strings.Join(definitions, ",\n") + "\n);\n"
}

// Trailer returns the part of the script after the rows.
func (t *SQLTable) Trailer() string { return sqlEnd }

// AppendRow appends the statement that inserts a row, which has a cell for each column.
func (t *SQLTable) AppendRow(dst []byte, cells []field.Value) []byte {
	dst = append(dst, "INSERT INTO "...)
	dst = append(dst, t.quotedName...)
	dst = append(dst, " VALUES ("...)
	for i, cell := range cells {
		if i > 0 {
			dst = append(dst, ',')
		}
		switch {
		case cell.Empty():
			dst = append(dst, "NULL"...)
		case t.columns[i].Type == SQLText:
			dst = appendSQLText(dst, cell.Text())
		default:
			dst = appendSQLNumber(dst, cell)
		}
	}
	return append(dst, ");\n"...)
}

// appendSQLText is like appendSQL, but UTF-8 text with a NUL character stays text instead of
// becoming a blob.
func appendSQLText(dst, text []byte) []byte {
	if bytes.IndexByte(text, 0) >= 0 && utf8.Valid(text) {
		return appendSQLHexText(dst, text)
	}
	return appendSQL(dst, text)
}

// appendSQLNumber appends a cell of a numeric column. A number keeps its spelling, a boolean
// becomes 0 or 1, and anything else becomes NULL.
func appendSQLNumber(dst []byte, cell field.Value) []byte {
	switch field.CellOf(cell) {
	case field.IntegerCell, field.LongIntegerCell, field.FloatCell, field.PlusCell:
		return append(dst, cell.Text()...)
	case field.BoolCell, field.BoolTextCell:
		bit, _ := cell.Bit()
		return append(dst, bit...)
	}
	return append(dst, "NULL"...)
}

// SQLColumnNames makes names unique under SQLite's rules, which ignore case. A name that collides
// with an earlier one gets a numeric suffix. The suffix is chosen so that it does not take the name
// of another column:
//
//	name, Name          become  name, Name_2
//	name, Name, name_2  become  name, Name_3, name_2
func SQLColumnNames(names []string) []string {
	owners := map[string]int{} // the column that keeps each folded name
	// claim reserves a name for a column if it is free, and reports whether the column owns it.
	claim := func(name string, column int) bool {
		folded := foldSQLName(name)
		if _, isTaken := owners[folded]; !isTaken {
			owners[folded] = column
		}
		return owners[folded] == column
	}

	// Reserve all original names before any suffix is chosen.
	for i, name := range names {
		claim(name, i)
	}

	unique := make([]string, len(names))
	for i, name := range names {
		unique[i] = withoutNUL(name)
		for suffix := 2; !claim(unique[i], i); suffix++ {
			unique[i] = withoutNUL(name) + "_" + strconv.Itoa(suffix)
		}
	}
	return unique
}

// withoutNUL replaces the only character that a name in SQLite cannot contain.
func withoutNUL(name string) string { return strings.ReplaceAll(name, "\x00", "_") }

// foldSQLName converts the ASCII letters of a name to lower case. SQLite ignores the case of only
// those letters when it compares names.
func foldSQLName(name string) string {
	folded := []byte(name)
	for i, c := range folded {
		if 'A' <= c && c <= 'Z' {
			folded[i] += 'a' - 'A'
		}
	}
	return string(folded)
}

// quoteSQLName returns name as a quoted SQL identifier.
func quoteSQLName(name string) string {
	// sqlite3 strips one CR at the end of each line, so add a spare one.
	name = strings.ReplaceAll(name, "\r\n", "\r\r\n")
	return `"` + strings.ReplaceAll(name, `"`, `""`) + `"`
}
