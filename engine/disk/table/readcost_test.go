package table

import (
	"io/fs"
	"testing"

	"kvsh/engine/vfs"
)

// Repeated lookups in one block of a compressed table inflate it once, so they return the same memory.
func TestGetReusesInflatedBlock(t *testing.T) {
	data, versions := damageable(t, true)
	tab, err := Open(oneFileFS{data: data}, "", "t", Assigned{})
	if err != nil {
		t.Fatal(err)
	}
	defer tab.Release()
	for _, want := range versions {
		var first, second Version
		for _, got := range []*Version{&first, &second} {
			if ok, err := tab.Get(want.Key, want.Rev, got); !ok || err != nil || !sameVersion(got, &want) {
				t.Fatalf("Get(%q) = %v, %t, %v, want %v", want.Key, got, ok, err, &want)
			}
		}
		if &first.Key[0] != &second.Key[0] || (want.Size > 0 && &first.Value[0] != &second.Value[0]) {
			t.Fatalf("the second Get(%q) inflated its block again", want.Key)
		}
	}
}

// An advisedFS counts the calls of AdviseScan on its one file.
type advisedFS struct {
	oneFileFS
	calls *int
}

type advisedFile struct {
	oneFile
	calls *int
}

func (a advisedFS) OpenFile(string, int, fs.FileMode) (vfs.File, error) {
	return advisedFile{oneFile{data: a.data}, a.calls}, nil
}

func (f advisedFile) AdviseScan([]byte) { *f.calls++ }

// Long scans and Verify turn on read-ahead. Lookups and short scans do not.
func TestReadAheadOnlyForScans(t *testing.T) {
	data, versions := damageable(t, false)
	for _, c := range []struct {
		name string
		read func(*Table)
		want int
	}{
		{"lookups", func(tab *Table) {
			for _, v := range versions {
				tab.Get(v.Key, Newest, new(Version))
			}
		}, 0},
		{"a short scan", func(tab *Table) { collectVersions(t, tab.Iter(Query{Hi: versions[10].Key})) }, 0},
		{"a full scan", func(tab *Table) { collectVersions(t, tab.Iter(Query{})) }, 1},
		{"Verify", func(tab *Table) { tab.VerifyAll(t.Context()) }, 1},
	} {
		calls := 0
		tab, err := Open(advisedFS{oneFileFS{data: data}, &calls}, "", "t", Assigned{})
		if err != nil {
			t.Fatal(err)
		}
		c.read(tab)
		tab.Release()
		if calls != c.want {
			t.Errorf("%s: %d calls of AdviseScan, want %d", c.name, calls, c.want)
		}
	}
}
