package view_test

import (
	"os"
	"path/filepath"
	"testing"
	"time"

	"kvsh/engine/disk/manifest"
	"kvsh/engine/disk/table"
	"kvsh/engine/internal/fixture"
	"kvsh/engine/internal/localtest"
	"kvsh/engine/internal/testhook"
	"kvsh/engine/local"
)

// A merge may drop a tombstone only if the tables outside the merge certainly do not have the key.
func TestBottomLooksAtOtherTables(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "a.kv")
	db := localtest.Open(t, dir, local.Options{})
	fixture.MustUpdate(t, db, map[string]*fixture.Cell{fixture.UserKey("a"): {Value: "1"}, fixture.UserKey("c"): {Value: "3"}})
	if err := db.Compact(t.Context(), local.CompactOptions{Keep: new(time.Duration)}); err != nil {
		t.Fatal(err)
	}
	db.Close()

	isBottom := func(key string) bool {
		db := localtest.Open(t, dir, local.Options{ReadOnly: true})
		defer db.Close()
		base, _, err := testhook.InternalsOf(db).Reload()
		if err != nil {
			t.Fatal(err)
		}
		defer base.Release()
		noTable := base.Select(func(*manifest.TableLine) bool { return false })
		return noTable.Retention(time.Now()).Bottom([]byte(fixture.UserKey(key)))
	}
	if isBottom("a") {
		t.Error(`Bottom("a") = true, but another table has that key`)
	}
	if !isBottom("b") {
		t.Error(`Bottom("b") = false, but no table has that key`)
	}

	tables, err := filepath.Glob(filepath.Join(dir, table.Dir, "*"+table.Suffix))
	if err != nil || len(tables) != 1 {
		t.Fatalf("the tables are %q, %v, want one", tables, err)
	}
	data, err := os.ReadFile(tables[0])
	if err != nil {
		t.Fatal(err)
	}
	clear(data)
	if err := os.WriteFile(tables[0], data, 0o600); err != nil {
		t.Fatal(err)
	}
	if isBottom("b") {
		t.Error(`Bottom("b") = true, but a damaged table may have that key`)
	}
}
