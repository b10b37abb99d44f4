package acceptance

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// A refused export appends nothing, even beyond its buffers. The rows of an accepted one start on a new
// line, and have the line endings of the file.
func TestShellAppendsWholeExport(t *testing.T) {
	dir := t.TempDir()
	tables := map[string]struct{ before, after string }{
		"refused.csv": {"id,qty,staus\nz,1,\n", "id,qty,staus\nz,1,\n"},
		"open.csv":    {"id,qty\nz,1", "id,qty\nz,1\na,11\n"},
		"crlf.csv":    {"\uFEFFid,qty\r\nz,1\r\n", "\uFEFFid,qty\r\nz,1\r\na,11\r\n"},
	}
	write := func(name, text string) {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	for name, table := range tables {
		write(name, table.before)
	}
	write("large.csv", "status,qty\n"+strings.Repeat("open,1\n", 20_000))

	term := shellIn(t, dir, "t.kv")
	do(t, term, `set a {"qty":11}`, "OK rev 1")
	do(t, term, "export --key id >> open.csv; export --key id >> crlf.csv; count", "1")
	term.Finish("import --number large.csv; export --key id --fields qty,staus >> refused.csv\r")
	term.WaitText("did you mean")
	for name, table := range tables {
		if got, err := os.ReadFile(filepath.Join(dir, name)); string(got) != table.after {
			t.Errorf("%s has %.80q, %v, want %q", name, got, err, table.after)
		}
	}
}
