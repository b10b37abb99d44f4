package local

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"kvsh/engine"
	"kvsh/engine/disk/log"
	"kvsh/engine/disk/table"
	"kvsh/engine/internal/fixture"
	"kvsh/engine/vfs"
)

// compactedTest returns a database with n keys, k:0000 and so on, in one table, and the path of
// that table. Each value is the key, repeated 100 times.
func compactedTest(t *testing.T, n int) (db *DB, path string) {
	t.Helper()
	db = openTest(t, filepath.Join(t.TempDir(), "t.kv"), Options{})
	fixture.Update(t, db, func(ctx context.Context, tx engine.Tx) (err error) {
		for i := range n {
			key := fmt.Sprintf("k:%04d", i)
			err = errors.Join(err, tx.Set(key, []byte(strings.Repeat(key, 100))))
		}
		return err
	})
	if err := db.Compact(t.Context(), CompactOptions{}); err != nil {
		t.Fatal(err)
	}
	tables, err := filepath.Glob(filepath.Join(db.path, table.Dir, "*"+table.Suffix))
	if err != nil || len(tables) != 1 {
		t.Fatalf("tables %q, %v, want one", tables, err)
	}
	return db, tables[0]
}

// If a table is truncated while it is open, reading a key in the lost part returns an error, and
// all other keys read as before. Reading mapped memory past the end of a file causes the same fault
// as a bad sector.
func TestTableCutUnderReader(t *testing.T) {
	const keys = 2000
	for _, before := range []string{"nothing", "one key", "everything"} {
		t.Run(before, func(t *testing.T) {
			db, path := compactedTest(t, keys)
			ctx := t.Context()
			open, err := db.Begin(ctx)
			if err != nil {
				t.Fatal(err)
			}
			defer open.Rollback()
			// read returns how many keys it has read. All values must be right.
			read := func(tx engine.Tx, r engine.Range) (n int, err error) {
				for e, err := range tx.Scan(r) {
					if err != nil {
						return n, err
					}
					if !r.KeysOnly && string(e.Value) != strings.Repeat(e.Key, 100) {
						t.Fatalf("the value of %q is wrong", e.Key)
					}
					n++
				}
				return n, nil
			}
			switch before {
			case "one key":
				_, err = open.Get("k:0000")
			case "everything":
				_, err = read(open, engine.Range{})
			}
			if err != nil {
				t.Fatal(err)
			}
			info, err := os.Stat(path)
			if err != nil {
				t.Fatal(err)
			}
			if err := os.Truncate(path, info.Size()/2/vfs.PageSize*vfs.PageSize); err != nil {
				t.Fatal(err)
			}
			damaged := func(what string, err error) {
				t.Helper()
				var bad *engine.CorruptError
				if !errors.As(err, &bad) || !strings.HasPrefix(bad.File, table.Dir+"/") {
					t.Errorf("%s = %v, want damage in %s/", what, err, table.Dir)
				}
			}
			_, err = open.Get(fmt.Sprintf("k:%04d", keys-1))
			damaged("Get of the last key", err)
			all := func([]byte) bool { return true }
			for _, r := range []engine.Range{{}, {Borrow: true}, {Reverse: true}, {KeysOnly: true}, {Match: all}, {Match: all, Borrow: true}} {
				n, err := read(open, r)
				damaged(fmt.Sprintf("Scan(%+v)", r), err)
				if n > 0 && before != "everything" {
					t.Errorf("Scan(%+v) yields %d entries of a table that cannot be opened", r, n)
				}
				damaged(fmt.Sprintf("Scan(%+v) in a View", r), db.View(ctx, func(tx engine.Tx) error {
					_, err := read(tx, r)
					return err
				}))
			}
			for _, err := range db.Versions(ctx, "", fmt.Sprintf("k:%04d", keys-1)) {
				damaged("Versions", err)
			}
			err = db.Update(ctx, func(tx engine.Tx) error {
				_, err := read(tx, engine.Range{})
				return err
			})
			damaged("Update", err)
			_, err = db.Snapshot(ctx, filepath.Join(t.TempDir(), "s.kvs"))
			damaged("Snapshot", err)
		})
	}
}

// If the log is damaged, all earlier states can be read. That also holds after a restart of the
// machine.
func TestStatesBeforeDamage(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "t.kv")
	db := openTest(t, dir, Options{})
	for i := range 10 {
		fixture.Update(t, db, func(ctx context.Context, tx engine.Tx) error { return tx.Set("k", []byte{byte(i)}) })
	}
	db.Close()
	harm := func(name string, change func(b []byte) []byte) {
		t.Helper()
		path := filepath.Join(dir, name)
		b, err := os.ReadFile(path)
		if err == nil {
			err = os.WriteFile(path, change(b), 0o600)
		}
		if err != nil {
			t.Fatal(err)
		}
	}
	harm(log.MarkFile, func(b []byte) []byte { return fixture.AsOtherBoot(t, b) })
	harm(log.Dir+"/"+log.SegmentName(1), func(b []byte) []byte { b[len(b)/2]++; return b })
	db = openTest(t, dir, Options{MustExist: true})
	get := func(at engine.Rev) error {
		return db.ViewAt(t.Context(), at, func(tx engine.Tx) error {
			e, err := tx.Get("k")
			if err == nil && e.Value[0] != byte(at-1) {
				t.Errorf("revision %d has value %d", at, e.Value[0])
			}
			return err
		})
	}
	if err := get(3); err != nil {
		t.Errorf("Get at revision 3 = %v", err)
	}
	if err := get(engine.Newest); !errors.Is(err, engine.ErrDamaged) {
		t.Errorf("Get = %v, want damaged", err)
	}
}
