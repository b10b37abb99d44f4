package dumps_test

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"path/filepath"
	"slices"
	"testing"

	"kvsh/format/files"
	"kvsh/format/files/internal/filetest"
	"kvsh/scripts/testenv"

	"kvsh/format"
)

// Tests with the programs whose formats these are. One that is not there is a
// visible SKIP.

// Ensure that db_load takes a dump, and that what db_dump writes comes back.
func TestDumpBerkeleyDB(t *testing.T) {
	testenv.NeedPrograms(t, "Berkeley DB takes a dump and gives it back", "db_load", "db_dump")
	rnd := rand.New(rand.NewPCG(1, 0))
	want := filetest.DistinctRecords(rnd, 500, 600)
	for i := range want {
		want[i].Family = [...]string{"first", "second"}[i*2/len(want)]
	}
	mixed := slices.Clone(want)
	for i := range mixed[:len(mixed)/2] {
		mixed[i].Family = ""
	}
	for _, test := range []struct {
		name string
		want []files.Record
		args []string
	}{
		{"one", filetest.DistinctRecords(rnd, 500, 600), nil},
		{"one hash", filetest.DistinctRecords(rnd, 500, 600), []string{"-t", "hash"}},
		{"named", want, nil},
		{"mixed", mixed, nil},
		{"none", nil, nil},
	} {
		db := filepath.Join(t.TempDir(), "a.db")
		filetest.Run(t, filetest.Exported(t, files.Dump, test.want), "db_load", append(test.args, db)...)
		for _, args := range [][]string{{db}, {"-p", db}} {
			got := filetest.LastRecords(filetest.MustImport(t, files.Dump, filetest.Run(t, nil, "db_dump", args...)))
			if d := filetest.Differ(got, test.want); d != "" {
				t.Errorf("%s: db_dump %q: %s", test.name, args, d)
			}
		}
	}
}

// Ensure that mdb_load takes a dump, and that what mdb_dump writes comes back.
func TestDumpLMDB(t *testing.T) {
	testenv.NeedPrograms(t, "but LMDB allows only a dump and gives it back", "mdb_load", "mdb_dump")
	rnd := rand.New(rand.NewPCG(1, 0))
	const longestKey = 511 // of LMDB
	named := filetest.DistinctRecords(rnd, 300, longestKey)
	for i := range named {
		named[i].Family = [...]string{"first", "second"}[i*2/len(named)]
	}
	large := filetest.DistinctRecords(rnd, 3000, longestKey)
	large[0].Value = bytes.Repeat([]byte("x"), 2<<20) // LMDB has room for 1 MiB if nobody asks for more
	mixed := slices.Clone(named)
	for i := range mixed[:150] {
		mixed[i].Family = ""
	}
	for _, want := range [][]files.Record{large, named, mixed, nil} {
		dir := t.TempDir()
		filetest.Run(t, filetest.Exported(t, files.LMDB, want), "mdb_load", dir)
		args := []string{dir}
		if filetest.HasFamilies(want) {
			args = []string{"-a", dir}
		}
		got := filetest.MustImport(t, files.Dump, filetest.Run(t, nil, "mdb_dump", args...))
		if d := filetest.Differ(filetest.LastRecords(got), want); d != "" {
			t.Errorf("mdb_dump %q: %s", args, d)
		}
	}
}

// Ensure that sqlite3 holds, byte for byte, what was exported for it, also after
// a second time, and nothing of a file that was cut.
func TestSQLProgram(t *testing.T) {
	testenv.NeedPrograms(t, "sqlite3 takes an export", "sqlite3")
	rnd := rand.New(rand.NewPCG(1, 0))
	records := filetest.RandomRecords(rnd, files.JSONL, 300)
	records = append(records, files.Record{Key: []byte("large"), Value: bytes.Repeat([]byte{0, '\'', 0xff}, 1<<16)})
	records = append(records, files.Record{Key: []byte("it's"), Value: []byte("text")})
	file := filetest.Exported(t, files.SQL, records)
	db := filepath.Join(t.TempDir(), "a.db")
	const query = "SELECT cf, hex(key), hex(value), coalesce(rev, 0), coalesce(time, ''), coalesce(expires, '') FROM kv ORDER BY cf, CAST(key AS BLOB)"
	want := ""
	for _, r := range filetest.LastRecords(records) {
		at := ""
		if !r.Expires.IsZero() {
			at = r.Expires.Format(format.TimeLayout)
		}
		when := ""
		if !r.Time.IsZero() {
			when = r.Time.Format(format.TimeLayout)
		}
		want += fmt.Sprintf("%s|%X|%X|%d|%s|%s\n", r.Family, r.Key, r.Value, r.Rev, when, at)
	}
	for range 2 {
		filetest.Run(t, file, "sqlite3", "-bail", db)
		if got := string(filetest.Run(t, nil, "sqlite3", db, query)); got != want {
			t.Fatalf("sqlite3 holds\n%.2000s\nwant\n%.2000s", got, want)
		}
	}
	if got := string(filetest.Run(t, nil, "sqlite3", db, "SELECT typeof(value) FROM kv WHERE key = 'it''s'")); got != "text\n" {
		t.Errorf("the type of a text found by its key is %q, want text", got)
	}
	db = filepath.Join(t.TempDir(), "cut.db")
	filetest.Run(t, file[:len(file)-len("COMMIT;\n")], "sqlite3", db)
	if got := string(filetest.Run(t, nil, "sqlite3", db, "SELECT count(*) FROM sqlite_master")); got != "0\n" {
		t.Errorf("sqlite3 holds %s tables of a file that was cut, want 0", got)
	}
}
