package formatpage

import (
	"context"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"kvsh/engine"
	"kvsh/engine/backup"
	"kvsh/engine/local"
)

// A law of all: what the decoder reads by the page is what the engine reads.

// filesOf is every file of a database.
func filesOf(t *testing.T, dir string) map[string][]byte {
	t.Helper()
	files := map[string][]byte{}
	err := filepath.WalkDir(dir, func(name string, d fs.DirEntry, err error) error {
		if err != nil || d.IsDir() {
			return err
		}
		below, _ := filepath.Rel(dir, name)
		files[filepath.ToSlash(below)], err = os.ReadFile(name)
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	return files
}

// copyOf is a copy of a database, which may be written to.
func copyOf(t *testing.T, files map[string][]byte) string {
	t.Helper()
	dir := filepath.Join(t.TempDir(), "copy.kv")
	if err := os.MkdirAll(filepath.Join(dir, "history"), 0o700); err != nil { // which may be empty
		t.Fatal(err)
	}
	for name, b := range files {
		path := filepath.Join(dir, name)
		if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(path, b, 0o600); err != nil {
			t.Fatal(err)
		}
	}
	return dir
}

// compare compares states of a store with versions that were decoded.
func compare(t *testing.T, store engine.Store, rev engine.Rev, decoded func(moment uint64) map[string]version) {
	t.Helper()
	ctx := t.Context()
	err := store.ViewAt(ctx, rev, func(tx engine.Tx) error {
		want := decoded(uint64(tx.Now().UnixMilli()))
		families, err := tx.Families()
		if err != nil {
			return err
		}
		n := 0
		for _, family := range append([]string{""}, families...) {
			for e, err := range tx.In(family).Scan(engine.Range{}) {
				if err != nil {
					return err
				}
				n++
				expires := uint64(0)
				if !e.Expires.IsZero() {
					expires = uint64(e.Expires.UnixMilli())
				}
				got := version{family: family, key: e.Key, value: string(e.Value), rev: uint64(e.Rev), stamp: uint64(e.Stamp), expires: expires}
				decoded := want[family+"\x00"+e.Key]
				got.origin = decoded.origin // which the engine does not tell
				if got != decoded {
					t.Errorf("at revision %d the engine has %.200v, the page %.200v", rev, got, decoded)
				}
			}
		}
		if n != len(want) {
			t.Errorf("at revision %d the engine has %d keys, the page %d", rev, n, len(want))
		}
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
}

// compareAll compares every state of a database that can be read.
func compareAll(t *testing.T, files map[string][]byte) *database {
	t.Helper()
	decoded, err := decode(readPage(t), files)
	if err != nil {
		t.Fatal(err)
	}
	db, err := local.Open(copyOf(t, files), local.Options{ReadOnly: true})
	if err != nil {
		t.Fatal(err)
	}
	defer db.Close()
	first := max(decoded.manifest.history-1, 1)
	for _, rev := range append([]uint64{first}, decoded.revisions...) {
		if rev < first {
			continue
		}
		compare(t, db, engine.Rev(rev), func(moment uint64) map[string]version { return decoded.at(rev, moment) })
	}
	return decoded
}

// The database that stands in the page is one, and reads as the page says.
func TestExample(t *testing.T) {
	db := compareAll(t, readPage(t).files)
	got := db.at(db.newest, 0)["\x00color"]
	if len(db.versions) != 1 || got.value != "red" || got.rev != 1 {
		t.Errorf("the example has %d versions and color is %q at revision %d, want 1, red and 1", len(db.versions), got.value, got.rev)
	}
}

// A database made by the first version of the format reads by the page.
func TestGolden(t *testing.T) {
	files := filesOf(t, "../../engine/local/testdata/golden-v1")
	db := compareAll(t, files)
	if db.newest != 162 || len(db.manifest.tables) != 8 {
		t.Errorf("revision %d and %d tables, want 162 and 8", db.newest, len(db.manifest.tables))
	}
	for name, b := range files {
		line := fmt.Sprintf(" %s: %d bytes from byte ", name, len(b))
		if strings.HasPrefix(name, "quarantine/") && !strings.Contains(string(files["repair.log"]), line) {
			t.Errorf("repair.log has no line with %q", line)
		}
	}
}

// So does a database with parity.
func TestGoldenWithParity(t *testing.T) {
	if db := compareAll(t, filesOf(t, "../../engine/local/testdata/golden-parity")); db.newest != 162 {
		t.Errorf("revision %d, want 162", db.newest)
	}
}

// So does a database that was restored twice.
func TestGoldenWithForks(t *testing.T) {
	db := compareAll(t, filesOf(t, "../../engine/local/testdata/golden-forks"))
	if got := db.at(db.newest, 0)["\x00k"]; len(db.revisions) != 6 || got.value != "d" || got.rev < 2*uint64(engine.MinFork) {
		t.Errorf("the log has the revisions %d, and k is %+v; want four writes, two forks, and d", db.revisions, got)
	}
}

// fresh is a database that this program makes: bulk loads that are in the log
// alone, tables of several blocks, values without end, families and expiries.
func fresh(t *testing.T) (*local.DB, string) {
	t.Helper()
	ctx, dir := t.Context(), filepath.Join(t.TempDir(), "fresh.kv")
	db, err := local.Open(dir, local.Options{})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { db.Close() })
	update(t, db, func(tx engine.Tx) error {
		return tx.SetExpiring("soon", []byte("gone"), time.Now().Add(24*time.Hour))
	})
	load(t, db, 0, 40_000)
	update(t, db, func(tx engine.Tx) error { return tx.In("other").Set("item:5", []byte{0, 255}) })
	if err := db.Compact(ctx, local.CompactOptions{}); err != nil {
		t.Fatal(err)
	}
	load(t, db, 30_000, 70_000)
	update(t, db, func(tx engine.Tx) error { return tx.Delete("item:000007") })
	update(t, db, func(tx engine.Tx) error {
		return tx.In("other").SetExpiring("later", []byte("gone"), time.Now().Add(time.Hour))
	})
	return db, dir
}

func update(t *testing.T, db *local.DB, fn func(engine.Tx) error) {
	t.Helper()
	if err := db.Update(t.Context(), fn); err != nil {
		t.Fatal(err)
	}
}

// load loads items so many that they are a table at once.
func load(t *testing.T, db *local.DB, from, to int) {
	t.Helper()
	items := func(yield func(engine.Write, error) bool) {
		for i := from; i < to; i++ {
			value := strings.Repeat("value ", i%40) + fmt.Sprint(to)
			if !yield(engine.Write{Key: fmt.Sprintf("item:%06d", i), Value: []byte(value)}, nil) {
				return
			}
		}
	}
	if _, err := db.Load(t.Context(), items, engine.Replace); err != nil {
		t.Fatal(err)
	}
}

func TestFresh(t *testing.T) {
	_, dir := fresh(t)
	db := compareAll(t, filesOf(t, dir))
	if len(db.manifest.tables) == 0 || db.newest-db.manifest.folded != 2 {
		t.Errorf("%d tables, %d records behind them, want some and 2", len(db.manifest.tables), db.newest-db.manifest.folded)
	}
}

// A snapshot, which is compressed, read by the page.
func TestSnapshot(t *testing.T) {
	ctx := context.Background()
	db, _ := fresh(t)
	dir, p := t.TempDir(), readPage(t)
	snapshot, err := db.Snapshot(ctx, filepath.Join(dir, "s.kvs"))
	if err != nil {
		t.Fatal(err)
	}
	files := filesOf(t, dir)
	full, err := p.table(files["s.kvs"])
	if err != nil {
		t.Fatal(err)
	}
	if full.kind != 4 || full.properties.number("revision") != uint64(snapshot.Rev) {
		t.Errorf("the snapshot has kind %d and revision %d, want 4 and %d", full.kind, full.properties.number("revision"), snapshot.Rev)
	}
	state := &database{versions: full.versions}
	store, err := local.Open(filepath.Join(dir, "s.kvs"), local.Options{ReadOnly: true})
	if err != nil {
		t.Fatal(err)
	}
	defer store.Close()
	compare(t, store, engine.Newest, func(moment uint64) map[string]version { return state.at(uint64(snapshot.Rev), moment) })
}

const historyDir, historyFile = "../../engine/backup/testdata", "history-v1.kvs"

// A snapshot with history, read by the page, has every state of the restored database. The history of this file is complete, so
// the log section alone has them too.
func TestSnapshotWithHistory(t *testing.T) {
	p, target := readPage(t), filepath.Join(t.TempDir(), "restored.kv")
	file, err := p.table(filesOf(t, historyDir)[historyFile])
	if err != nil {
		t.Fatal(err)
	}
	if _, err := backup.Restore(t.Context(), filepath.Join(historyDir, historyFile), target, backup.Options{}); err != nil {
		t.Fatal(err)
	}
	store, err := local.Open(target, local.Options{ReadOnly: true})
	if err != nil {
		t.Fatal(err)
	}
	defer store.Close()
	for name, decoded := range map[string]*database{"log": {page: p}, "ver": {page: p, versions: file.versions}} {
		for b := file.sections[name]; len(b) > 0; {
			length, n := varint(b)
			if _, err := decoded.record(b[n:][:length], part{}); err != nil {
				t.Fatal(err)
			}
			b = b[n+length:]
		}
		for rev := file.history.number("from"); rev <= file.properties.number("revision"); rev++ {
			compare(t, store, engine.Rev(rev), func(moment uint64) map[string]version { return decoded.at(rev, moment) })
		}
	}
}

// A page that is wrong in any one number of its tables is noticed.
func TestWrongPage(t *testing.T) {
	_, dir := fresh(t)
	databases := []map[string][]byte{filesOf(t, "../../engine/local/testdata/golden-v1"), filesOf(t, dir)}
	databases = append(databases, filesOf(t, "../../engine/local/testdata/golden-forks"))
	databases[0][historyFile] = filesOf(t, historyDir)[historyFile]
	for section, rows := range readPage(t).layouts {
		for i := range rows {
			if rows[i].size == "*" {
				continue
			}
			p := readPage(t)
			p.layouts[section][i].size += "0"
			isRefused := func(files map[string][]byte) bool { return readAll(p, files) != nil }
			if !slices.ContainsFunc(databases, isRefused) {
				t.Errorf("%s: %s of %s bytes is not noticed", section, rows[i].name, p.layouts[section][i].size)
			}
		}
	}
}

// readAll is the decoding of a database; a panic, such as of a slice that a
// wrong number made, is an error.
func readAll(p page, files map[string][]byte) (err error) {
	defer func() {
		if r := recover(); r != nil {
			err = fmt.Errorf("panic: %v", r)
		}
	}()
	if snapshot, ok := files[historyFile]; ok {
		if _, err := p.table(snapshot); err != nil {
			return err
		}
	}
	_, err = decode(p, files)
	return err
}
