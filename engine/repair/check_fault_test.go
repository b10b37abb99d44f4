package repair_test

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"kvsh/engine"
	"kvsh/engine/disk/log"
	"kvsh/engine/disk/table"
	"kvsh/engine/disk/table/tabletest"
	"kvsh/engine/internal/fixture"
	"kvsh/engine/internal/localtest"
	"kvsh/engine/local"
	"kvsh/engine/repair"
)

// MARK may be older than a damaged record. If a later record says that everything before it was
// durable, the damaged one had been acknowledged, and the check says so.
func TestCheckProvesAcknowledged(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "t.kv")
	db := localtest.Open(t, dir, local.Options{})
	fixture.Update(t, db, fixture.SetKey("a"))
	old, err := os.ReadFile(filepath.Join(dir, log.MarkFile))
	if err != nil {
		t.Fatal(err)
	}
	for _, key := range []string{"b", "c", "d"} {
		fixture.Update(t, db, fixture.SetKey(key))
	}
	if err := db.Close(); err != nil {
		t.Fatal(err)
	}
	bad := recordsTest(t, dir, 3, 3)[0]
	fixture.Flip(t, filepath.Join(dir, bad.File), bad.Offset+bad.Length-5, 0)
	for _, mark := range [][]byte{nil, old} {
		if mark != nil {
			if err := os.WriteFile(filepath.Join(dir, log.MarkFile), mark, 0o600); err != nil {
				t.Fatal(err)
			}
		}
		rep := checkTest(t, dir, false)
		if len(rep.Faults) != 1 || rep.Faults[0].Acknowledged != repair.AcknowledgedYes || rep.Faults[0].Rev != 3 ||
			!slices.Equal(rep.Faults[0].Keys, []string{"c"}) {
			t.Errorf("Check with MARK %x = %+v, want revision 3, acknowledged, key c", mark, rep.Faults)
		}
	}
}

// If a block of a table is damaged, the check reports the keys of that block. If a page of the
// index is damaged, it reports the range of keys of the page.
func TestCheckNamesKeysOfTables(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "t.kv")
	db := localtest.Open(t, dir, local.Options{})
	fixture.Update(t, db, func(ctx context.Context, tx engine.Tx) error {
		for i := range 3000 {
			if err := tx.Set(fmt.Sprintf("k%04d", i), make([]byte, 100)); err != nil {
				return err
			}
		}
		return nil
	})
	if err := db.Compact(t.Context(), local.CompactOptions{}); err != nil {
		t.Fatal(err)
	}
	names, err := filepath.Glob(filepath.Join(dir, table.Dir, "*"+table.Suffix))
	if err != nil || len(names) != 1 {
		t.Fatalf("tables %v, %v", names, err)
	}
	data, err := os.ReadFile(names[0])
	if err != nil {
		t.Fatal(err)
	}
	blocks, sum := 0, int64(0)
	for _, p := range tabletest.Parts(data) {
		at := p.Off + p.Size/2
		fixture.Flip(t, names[0], at, 3)
		rep := checkTest(t, dir, false)
		fixture.Flip(t, names[0], at, 3)
		if len(rep.Faults) != 1 || rep.Faults[0].Acknowledged != repair.AcknowledgedYes {
			t.Errorf("Check with damaged %s = %+v, want one fault, acknowledged", p.Name, rep.Faults)
			continue
		}
		f := rep.Faults[0]
		switch {
		case f.KeysTo == "" || f.KeysFrom > f.KeysTo:
			t.Errorf("%s: keys from %q to %q, want a span", p.Name, f.KeysFrom, f.KeysTo)
		case p.Name == "values":
			blocks++
			sum += f.Affected
			if len(f.Keys) != 20 || f.Keys[0] < f.KeysFrom || f.Keys[19] > f.KeysTo {
				t.Errorf("values: keys %q in %q to %q, want the first of the block", f.Keys, f.KeysFrom, f.KeysTo)
			}
		case p.Name == "keys" && (f.Affected == 0 || len(f.Keys) != 0):
			t.Errorf("keys: %d entries, %q, want a number and no keys", f.Affected, f.Keys)
		}
	}
	if blocks < 3 || sum != 3000 {
		t.Errorf("%d blocks have %d entries, want 3 blocks or more and 3000", blocks, sum)
	}
}
