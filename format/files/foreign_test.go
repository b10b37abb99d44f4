package files_test

import (
	"strings"
	"testing"

	"kvsh/format/files"
	"kvsh/format/files/internal/filetest"
)

func TestForeignFileSuggestsConversion(t *testing.T) {
	const (
		sqlite     = "SQLite format 3\x00"
		fromDuckDB = `duckdb -json -c "from read_parquet('/dev/stdin')" < %s`
	)
	fromSQLite := files.SQLiteConversion(&files.ImportOptions{}).Convert
	for _, c := range []struct{ name, file, reason, ways string }{
		{"a.ods", "PK\x03\x04", "a spreadsheet", ""},
		{"a", "PAR1\x15", "a Parquet file", fromDuckDB + " --number | " + fromDuckDB},
		{"a", sqlite, "a sqlite3 database", fromSQLite + " --number"},
		{"a", sqlite + "CREATE TABLE t(id int primary key)", "a sqlite3 database", fromSQLite + " --number"},
		{"a", sqlite + "CREATE TABLE t(key, value)", "a sqlite3 database", fromSQLite + " --number"},
	} {
		_, err := files.NewImporter(strings.NewReader(c.file), files.ImportOptions{Name: c.name})
		if err == nil || !strings.Contains(err.Error(), c.reason) || filetest.Ways(err) != c.ways {
			t.Errorf("import of %q = %v with %q, want %q with %q", c.file, err, filetest.Ways(err), c.reason, c.ways)
		}
	}
}
