package backups

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"kvsh/engine"
	"kvsh/engine/backup"
	"kvsh/engine/local"
	"kvsh/engine/repair"
	"kvsh/scripts/search"
)

// A snapshot in any encoding that is cut at any byte gives a healthy database with only true values, and with all but the last few
// blocks before the cut.
func TestLawCutSnapshot(t *testing.T) {
	const slack = 160 << 10 // a chunk of age, and three blocks
	r := search.Rand(t)
	var inner bytes.Buffer
	other, _ := openDatabase(t, []byte("of another"), []byte("database"))
	if _, err := WritePlain(t.Context(), other, &inner, engine.Newest); err != nil {
		t.Fatal(err)
	}
	values := make([][]byte, 6000) // They fill more than one page of the index.
	truth := make(map[string][]byte)
	for i := range values {
		for range r.IntN(120) {
			values[i] = fmt.Appendf(values[i], "%x", r.Uint64())
		}
		if r.IntN(20) == 0 {
			values[i] = inner.Bytes()
		}
		truth[fmt.Sprint("key", i)] = values[i]
	}
	db, database := openDatabase(t, values...)
	recipients, keys := newKey(t)
	for _, c := range []struct {
		name string
		db   DB
		to   Recipients
	}{
		{"plain.kvs", db, nil},
		{"history.kvs", WithHistory{db, database}, nil},
		{"gzip.kvs.gz", db, nil},
		{"age.kvs.age", db, recipients},
	} {
		path := filepath.Join(t.TempDir(), c.name)
		if _, err := Save(t.Context(), c.db, database, path, c.to); err != nil {
			t.Fatal(err)
		}
		file, err := os.ReadFile(path)
		if err != nil {
			t.Fatal(err)
		}
		for step := range search.Steps(t, 3) {
			cut := len(file) - 1 - r.IntN([]int{len(file), len(file) / 10, 2000}[step%3])
			got := repairCut(t, file[:cut], keys, truth)
			if want := int64(len(values)) * int64(cut-slack) / int64(len(file)); got < want {
				t.Errorf("%s cut at %d of %d: got %d keys, want at least %d", c.name, cut, len(file), got, want)
			}
		}
	}
}

// repairCut repairs a truncated snapshot, checks the result, and returns its number of keys.
func repairCut(t *testing.T, file []byte, keys *Keys, truth map[string][]byte) (n int64) {
	t.Helper()
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatalf("cut at %d: %v", len(file), err)
		}
	}
	ctx, dir := t.Context(), t.TempDir()
	defer os.RemoveAll(dir)
	path, target := filepath.Join(dir, "cut"), filepath.Join(dir, "new.kv")
	must(os.WriteFile(path, file, 0o600))
	plain, _, err := UnpackReadable(ctx, path, dir, keys)
	if errors.Is(err, engine.ErrDamaged) {
		return 0
	}
	must(err)
	defer plain.Close()
	_, err = repair.To(ctx, plain.Path, target, repair.Options{})
	if errors.Is(err, backup.ErrNoSnapshot) {
		return 0
	}
	must(err)
	if entries, _ := os.ReadDir(dir); len(entries) != 2 {
		t.Errorf("files = %v, want only the snapshot and the database", entries)
	}
	report, err := repair.Check(ctx, nil, target, true)
	must(errors.Join(err, report.Err()))
	db, err := local.Open(target, local.Options{ReadOnly: true})
	must(err)
	defer db.Close()
	_, err = db.Snapshot(ctx, filepath.Join(dir, "new.kvs"))
	must(err)
	must(db.View(ctx, func(tx engine.Tx) error {
		for e, err := range tx.Scan(engine.Range{}) {
			must(err)
			if want, ok := truth[e.Key]; !ok || !bytes.Equal(e.Value, want) {
				return fmt.Errorf("%q = %.40q, want %.40q", e.Key, e.Value, want)
			}
			n++
		}
		return nil
	}))
	return n
}
