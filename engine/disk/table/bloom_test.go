package table

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"testing"

	"kvsh/engine"
	"kvsh/engine/disk/table/tabletest"
	"kvsh/scripts/search"
)

// missOften looks up enough missing keys for a filter to be due. They sort after the other keys.
func missOften(t *testing.T, tab *Table) {
	t.Helper()
	for i := range 2 * minMisses {
		checkGet(t, tab, fmt.Appendf(nil, "\xff\xff\x00%d", i), Newest, nil)
	}
}

// Get finds every version through the filter, including deletes and old versions.
func TestFilterHidesNoVersion(t *testing.T) {
	search.Run(t, func(t *testing.T, r *rand.Rand) {
		vs := randomVersions(r, 500)
		tab := makeTable(t, smallTable, vs)
		missOften(t, tab)
		if tab.filter.Load() == nil {
			t.Fatal("the table has no filter")
		}
		for i := range vs {
			checkGet(t, tab, vs[i].Key, vs[i].Rev, &vs[i])
		}
	})
}

// A key in a damaged block never counts as missing, however many misses came before.
func TestFilterHidesNoDamage(t *testing.T) {
	data, vs := damageable(t, false)
	for _, part := range tabletest.Parts(data) {
		if part.Name == "keys" {
			data[part.Off] ^= 1
		}
	}
	tab, err := Open(oneFileFS{data: data}, "", "tables/t.kvt", Assigned{})
	if err != nil {
		t.Fatal(err)
	}
	defer tab.Release()

	missOften(t, tab)
	if ok, err := tab.Get(vs[0].Key, Newest, new(Version)); !errors.Is(err, engine.ErrDamaged) {
		t.Errorf("Get(%q) = %v, %v, want damage", vs[0].Key, ok, err)
	}
}
