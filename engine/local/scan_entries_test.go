package local

import (
	"bytes"
	"context"
	"fmt"
	"path/filepath"
	"testing"

	"kvsh/engine"
	"kvsh/engine/disk/view"
	"kvsh/engine/internal/fixture"
)

// The caller may keep and change the entries of a scan and append to their values. That does not
// change other entries, whatever their sizes are.
func TestScanEntriesAreApart(t *testing.T) {
	r := lawRand(t)
	db := openTest(t, filepath.Join(t.TempDir(), "t.kv"), Options{})
	want := make(map[string][]byte)
	fixture.Update(t, db, func(ctx context.Context, tx engine.Tx) error {
		for i := range 400 {
			key := fmt.Sprintf("%0*d", 3+r.IntN(5)*r.IntN(60), i)
			size := []int{0, 1, 10, 100, 1000, 8191, 8192, 8193}[min(r.IntN(8), r.IntN(8))]
			want[key] = bytes.Repeat([]byte{byte(i)}, size)
			if err := tx.Set(key, want[key]); err != nil {
				return err
			}
		}
		return nil
	})
	for _, limit := range []int{0, 1, 2, 70, 399, 1000} {
		var got []engine.Entry
		err := db.View(t.Context(), func(tx engine.Tx) error {
			for e, err := range tx.Scan(engine.Range{Limit: limit}) {
				if err != nil {
					return err
				}
				got = append(got, e)
			}
			return nil
		})
		if err != nil {
			t.Fatal(err)
		}
		if n := len(want); (limit > 0 && len(got) != min(limit, n)) || (limit == 0 && len(got) != n) {
			t.Fatalf("Scan(Limit: %d) yields %d of %d entries", limit, len(got), n)
		}
		for _, e := range got {
			_ = append(e.Value, "appended"...)
		}
		for i, e := range got {
			if !bytes.Equal(e.Value, want[e.Key]) || e.Value == nil {
				t.Fatalf("Scan(Limit: %d) yields %d bytes for key %q, want %d, or others", limit, len(e.Value), e.Key, len(want[e.Key]))
			}
			for j := range e.Value {
				e.Value[j] ^= 0xff
			}
			if i > 0 && got[i-1].Key >= e.Key {
				t.Fatalf("Scan yields %q before %q", got[i-1].Key, e.Key)
			}
		}
	}
}

// With Range.Borrow, the values of a scan are valid until the transaction ends, even if merges
// delete the tables that they are in.
func TestLentValuesOutliveTables(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "t.kv")
	o := Options{sizes: lawSizes}
	db, other := openTest(t, dir, o), openTest(t, dir, o)
	value := func(i int) []byte { return bytes.Repeat([]byte{byte(i), 1}, 500) }
	for i := range 3 {
		fixture.Update(t, other, func(ctx context.Context, tx engine.Tx) error {
			for j := range 100 {
				if err := tx.Set(fmt.Sprintf("%03d", 3*j+i), value(3*j+i)); err != nil {
					return err
				}
			}
			return nil
		})
		if err := other.flush(t.Context()); err != nil {
			t.Fatal(err)
		}
	}
	err := db.View(t.Context(), func(tx engine.Tx) error {
		var lent []engine.Entry
		for e, err := range tx.Scan(engine.Range{Borrow: true}) {
			if err != nil {
				return err
			}
			lent = append(lent, e)
		}
		compactAll(t, other)
		// Another transaction of this DB lets it close the tables that were deleted.
		if err := db.View(t.Context(), func(engine.Tx) error { return nil }); err != nil {
			return err
		}
		if err := tx.(*familyTx).renewBase(view.ErrVanished); err != nil {
			return err
		}
		if len(lent) != 300 {
			t.Errorf("Scan lends %d values, want 300", len(lent))
		}
		for i, e := range lent {
			if !bytes.Equal(e.Value, value(i)) {
				t.Errorf("value lent of %q = %d bytes %x…, want %x…", e.Key, len(e.Value), e.Value[:2], value(i)[:2])
			}
		}
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
}
