package datafile

import (
	"bufio"
	"fmt"
	"os"
	"slices"

	"kvsh/cmd/internal/dbpath"
	"kvsh/cmd/internal/message/exit"
	"kvsh/cmd/internal/message/notice"
	"kvsh/format/files"
)

// IsSQLite reports whether name is a regular file that holds a database of sqlite3.
func IsSQLite(name string) bool {
	const magic = "SQLite format 3\x00"
	if info, err := os.Stat(name); err != nil || !info.Mode().IsRegular() {
		return false // Opening a named pipe could block.
	}
	f, err := os.Open(name)
	if err != nil {
		return false
	}
	defer f.Close()
	start, _ := bufio.NewReader(f).Peek(len(magic))
	return string(start) == magic
}

// SQLiteError rewords openErr, the error of opening a SQLite file (see IsSQLite) as a kvsh
// database. Its hint is a command that imports a table into a new database.
func SQLiteError(path string, openErr error) error {
	conversion := files.SQLiteConversion(&files.ImportOptions{})
	command := notice.Sh(slices.Concat([]string{"kvsh", unusedDatabaseFor(path), "import"}, conversion.Flags)...)
	command.Source, _ = Conversion(conversion, path) // The output is JSON, whatever the name says.
	return &exit.Error{
		Err:  openErr,
		Msg:  path + " is a SQLite database, which kvsh cannot open",
		Hint: notice.Note(conversion.Text, command),
	}
}

// unusedDatabaseFor returns a name for a new database, such as app.kv or app-2.kv for app.db. If
// the obvious name is taken, the file was probably imported before, and its stale rows must not
// replace the newer values in that database.
func unusedDatabaseFor(path string) string {
	name := stemOf(path) + ".kv"
	for n := 2; dbpath.IsDatabase(name); n++ {
		name = fmt.Sprintf("%s-%d.kv", stemOf(path), n)
	}
	return name
}
