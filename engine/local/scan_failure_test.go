package local

import (
	"bytes"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"kvsh/engine"
)

// A scan that fails at a damaged record keeps no table open.
func TestFailedScanReleasesTables(t *testing.T) {
	if _, err := os.Stat("/proc/self/maps"); err != nil {
		t.Skip("only Linux lists what is mapped")
	}
	ctx, path := t.Context(), filepath.Join(t.TempDir(), "a.kv")
	open := func(o Options) *DB {
		db, err := Open(path, o)
		if err != nil {
			t.Fatal(err)
		}
		return db
	}
	db := open(Options{})
	for _, key := range []string{"first", "intact", "damaged", "last"} {
		if err := engine.Set(ctx, db, key, []byte(key)); err != nil {
			t.Fatal(err)
		}
		if key != "first" {
			continue
		}
		if err := db.Compact(ctx, CompactOptions{}); err != nil { // which puts it into a table
			t.Fatal(err)
		}
	}
	if err := db.Close(); err != nil {
		t.Fatal(err)
	}
	segments, err := filepath.Glob(filepath.Join(path, "log", "*"))
	if err != nil {
		t.Fatal(err)
	}
	damaged := false
	for _, name := range segments {
		content, err := os.ReadFile(name)
		if err != nil {
			t.Fatal(err)
		}
		if i := bytes.Index(content, []byte("damaged")); i >= 0 {
			content[i]++
			damaged = true
			if err := os.WriteFile(name, content, 0o600); err != nil {
				t.Fatal(err)
			}
		}
	}
	db = open(Options{ReadOnly: true})
	err = db.ViewAt(ctx, 2, func(tx engine.Tx) error {
		_, err := tx.Get("first")
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	err = db.View(ctx, func(tx engine.Tx) error {
		for _, err := range tx.Scan(engine.Range{}) {
			if err != nil {
				return err
			}
		}
		return nil
	})
	if !damaged || err == nil {
		t.Fatalf("the log is damaged: %t, scan = %v", damaged, err)
	}
	if err := db.Close(); err != nil {
		t.Fatal(err)
	}
	maps, err := os.ReadFile("/proc/self/maps")
	if err != nil {
		t.Fatal(err)
	}
	if strings.Contains(string(maps), path) {
		t.Error("a table is still mapped after Close")
	}
}
