package digest

import (
	"testing"

	"kvsh/engine/disk/table"
)

// Stored digests must stay valid in later releases.
func TestHashIsStable(t *testing.T) {
	var d Digest
	for _, v := range []table.Version{
		{Key: table.AppendKey(nil, "", "k"), Rev: 1, Stamp: 2},
		{Key: table.AppendKey(nil, "orders", "a key of several words"), Rev: 1 << 50, Stamp: 1 << 60},
		{Key: table.AppendKey(nil, "", "deleted"), Rev: 3, Deleted: true},
		{Key: table.AppendKey(nil, "", "expiring"), Rev: 3, Expires: 1},
		{Key: table.AppendKey(nil, ".sync", "note"), Rev: 3},
	} {
		d.Add(&v)
	}
	if want := (Digest{Keys: 2, Sum: 0xb270298cbfecbb8a}); d != want {
		t.Errorf("digest = %#v, want %#v", d, want)
	}
}
