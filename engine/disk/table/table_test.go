package table

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"kvsh/engine"
	"kvsh/engine/vfs"
	"kvsh/scripts/search"
	"kvsh/scripts/testenv"
)

// smallTable are options for tables whose blocks and pages have few versions.
var smallTable = Options{ID: 7, Database: [16]byte{1, 2, 3}, Kind: KindMerge, Created: 1e12, blockSize: 256, pageSize: 300}

// writeTable writes a table and returns its path and description.
func writeTable(t testing.TB, o Options, vs []Version) (string, Info) {
	t.Helper()
	path := filepath.Join(t.TempDir(), "t.kvt")
	w, err := NewWriter(vfs.OS, path, o)
	if err != nil {
		t.Fatal(err)
	}
	defer w.Abort()
	for i := range vs {
		if err := w.Add(&vs[i]); err != nil {
			t.Fatalf("Add(%d) = %v", i, err)
		}
	}
	info, err := w.Finish()
	if err != nil {
		t.Fatalf("Finish() = %v", err)
	}
	return path, info
}

// makeTable writes a table and opens it.
func makeTable(t testing.TB, o Options, vs []Version) *Table {
	t.Helper()
	path, info := writeTable(t, o, vs)
	tab, err := Open(vfs.OS, path, "tables/t.kvt", Assigned{})
	if err != nil {
		t.Fatalf("Open() = %v", err)
	}
	t.Cleanup(tab.Release)
	if got := fmt.Sprintf("%+v", tab.Info); got != fmt.Sprintf("%+v", info) {
		t.Fatalf("Info = %s, want what Finish returned: %+v", got, info)
	}
	return tab
}

// randomVersions returns n or more versions in the order of a table. Some keys have many
// versions, and some keys, values and numbers are large.
func randomVersions(r *rand.Rand, n int) []Version {
	var vs []Version
	seen := map[string]bool{}
	for len(vs) < n {
		family := []string{"", "", "", "a", "a.b", "zz"}[r.IntN(6)]
		size := 1 + r.IntN(12)
		if r.IntN(200) == 0 {
			size = 1 + r.IntN(engine.MaxKeySize)
		}
		key := make([]byte, size)
		for i := range key {
			key[i] = "\x00\x01abc\xff"[r.IntN(6)]
		}
		ikey := AppendKey(nil, family, string(key))
		if seen[string(ikey)] {
			continue
		}
		seen[string(ikey)] = true
		versions := 1
		if r.IntN(20) == 0 {
			versions = 1 + r.IntN(60)
		}
		rev := engine.Rev(0)
		for range versions {
			rev += engine.Rev(1 + r.Uint64N(1<<r.IntN(20)))
			v := Version{Key: ikey, Rev: rev, Stamp: engine.Stamp(r.Uint64() >> r.IntN(64)), Origin: uint64(r.IntN(3) / 2 * r.IntN(1<<30))}
			switch r.IntN(8) {
			case 0:
				v.Deleted = true
			case 1:
				v.Expires = int64(r.Uint64() >> (1 + r.IntN(60)))
				fallthrough
			default:
				n := r.IntN(40)
				if r.IntN(300) == 0 {
					n = r.IntN(1 << 20)
				}
				v.Value = make([]byte, n)
				for i := range v.Value {
					v.Value[i] = byte(r.IntN(4))
				}
				v.Size = n
			}
			vs = append(vs, v)
		}
	}
	Sort(vs)
	return vs
}

func sameVersion(a, b *Version) bool {
	return bytes.Equal(a.Key, b.Key) && bytes.Equal(a.Value, b.Value) && a.Size == b.Size && a.Rev == b.Rev &&
		a.Stamp == b.Stamp && a.Origin == b.Origin && a.Expires == b.Expires && a.Deleted == b.Deleted
}

func (v *Version) String() string {
	key, value := v.Key[:min(20, len(v.Key))], v.Value[:min(20, len(v.Value))]
	return fmt.Sprintf("{%q=%q size %d rev %d stamp %d origin %d expires %d deleted %t}", key, value, v.Size, v.Rev, v.Stamp, v.Origin, v.Expires, v.Deleted)
}

// wantGet returns the version that Get must find, or nil. It looks at every version of the key.
func wantGet(byKey map[string][]Version, key []byte, at engine.Rev) *Version {
	vs := byKey[string(key)]
	for i := range vs {
		if vs[i].Rev <= at {
			return &vs[i]
		}
	}
	return nil
}

// versionsByKey groups versions by key and keeps their order.
func versionsByKey(vs []Version) map[string][]Version {
	m := map[string][]Version{}
	for _, v := range vs {
		m[string(v.Key)] = append(m[string(v.Key)], v)
	}
	return m
}

func checkGet(t *testing.T, tab *Table, key []byte, at engine.Rev, want *Version) {
	t.Helper()
	var got Version
	ok, err := tab.Get(key, at, &got)
	switch {
	case err != nil:
		t.Fatalf("Get(%.40q, %d) = %v", key, at, err)
	case ok != (want != nil):
		t.Fatalf("Get(%.40q, %d) = %t, want %v", key, at, ok, want)
	case ok && !sameVersion(&got, want):
		t.Fatalf("Get(%.40q, %d) = %v, want %v", key, at, &got, want)
	}
}

// checkSource reads a source to its end and compares it with want.
func checkSource(t *testing.T, what string, src Source, want []Version) {
	t.Helper()
	defer src.Close()
	for i := range want {
		if !src.Next() {
			t.Fatalf("%s: ended with %v after %d of %d versions", what, src.Err(), i, len(want))
		}
		if got := src.Cur(); !sameVersion(got, &want[i]) {
			t.Fatalf("%s: version %d = %v, want %v", what, i, got, &want[i])
		}
	}
	if src.Next() {
		t.Fatalf("%s: goes on with %v after %d versions", what, src.Cur(), len(want))
	}
	if err := src.Err(); err != nil {
		t.Fatalf("%s: Err() = %v", what, err)
	}
}

// selectVersions returns the versions that Iter must yield for o.
func selectVersions(vs []Version, o Query) []Version {
	var out []Version
	for _, v := range vs {
		if (o.Lo != nil && bytes.Compare(v.Key, o.Lo) < 0) || (o.Hi != nil && bytes.Compare(v.Key, o.Hi) >= 0) {
			continue
		}
		if _, key := SplitKey(v.Key); o.Match != nil && !o.Match(key) {
			continue
		}
		if o.KeysOnly {
			v.Value = nil
		}
		out = append(out, v)
	}
	if o.Reverse {
		slices.Reverse(out)
	}
	return out
}

// Get and Iter return the versions that were written, for any size of blocks and pages.
func TestTableRoundTrip(t *testing.T) {
	r := search.Rand(t)
	for _, o := range []Options{
		{},
		{blockSize: 1, pageSize: 1},
		{blockSize: 300, pageSize: 400},
		{blockSize: 300, pageSize: 400, Compress: true},
		{blockSize: 5000, pageSize: 300},
		{Compress: true},
	} {
		o.ID, o.Kind = r.Uint64(), KindFlush
		t.Run(fmt.Sprintf("block %d page %d compress %t", o.blockSize, o.pageSize, o.Compress), func(t *testing.T) {
			vs := randomVersions(r, 1500)
			tab := makeTable(t, o, vs)
			tab.Verify(context.Background(), func(err error, _ *Part) { t.Errorf("Verify: %v", err) })
			byKey := versionsByKey(vs)
			for i := range vs {
				v := &vs[i]
				checkGet(t, tab, v.Key, v.Rev, v)
				checkGet(t, tab, v.Key, v.Rev-1, wantGet(byKey, v.Key, v.Rev-1))
				checkGet(t, tab, v.Key, Newest, wantGet(byKey, v.Key, Newest))
				other := append(bytes.Clone(v.Key), "\x00\xffb"[r.IntN(3)])
				checkGet(t, tab, other, Newest, wantGet(byKey, other, Newest))
			}
			for range testenv.SizeFor(t, 38, 150) {
				checkSelection(t, r, tab, vs)
			}
		})
	}
}

// checkSelection compares the result of a random query with that of selectVersions.
func checkSelection(t *testing.T, r *rand.Rand, tab *Table, vs []Version) {
	t.Helper()
	bound := func() []byte {
		switch k := vs[r.IntN(len(vs))].Key; r.IntN(5) {
		case 0:
			return nil
		case 1:
			return append(bytes.Clone(k), 0)
		case 2:
			return bytes.Clone(k[:r.IntN(len(k)+1)])
		default:
			return k
		}
	}
	o := Query{Lo: bound(), Hi: bound(), Reverse: r.IntN(2) == 0, KeysOnly: r.IntN(2) == 0}
	what := fmt.Sprintf("Iter(%.40q, %.40q, reverse %t)", o.Lo, o.Hi, o.Reverse)
	if r.IntN(2) == 0 {
		suffix := []byte{"ab\xff"[r.IntN(3)]}
		o.Match = func(key []byte) bool { return bytes.HasSuffix(key, suffix) }
		what += fmt.Sprintf(" suffix %q", suffix)
	}
	checkSource(t, what, tab.Iter(o), selectVersions(vs, o))
}

func TestTableEmpty(t *testing.T) {
	tab := makeTable(t, Options{Kind: KindSnapshot, SnapshotRev: 9}, nil)
	checkGet(t, tab, []byte("\x00a"), Newest, nil)
	for _, o := range []Query{{}, {Reverse: true}, {Lo: []byte("a")}, {Hi: []byte("a"), Reverse: true}} {
		checkSource(t, fmt.Sprintf("Iter(%+v)", o), tab.Iter(o), nil)
	}
	tab.Verify(context.Background(), func(err error, _ *Part) { t.Errorf("Verify: %v", err) })
	if i := tab.Info; i.SnapshotRev != 9 || i.Entries != 0 {
		t.Errorf("Info = %+v, want snapshot 9, history from 3, no entries", i)
	}
}

// A value of the largest size gets its own block.
func TestTableLargest(t *testing.T) {
	big := bytes.Repeat([]byte{1, 2, 3, 4}, engine.MaxValueSize/4)
	vs := []Version{
		{Key: []byte("\x00a"), Rev: 1, Value: []byte("x"), Size: 1},
		{Key: []byte("\x00b"), Rev: 1, Value: big, Size: len(big)},
		{Key: append([]byte{0}, bytes.Repeat([]byte("c"), engine.MaxKeySize)...), Rev: 1, Value: big, Size: len(big)},
	}
	for _, compress := range []bool{false, true} {
		tab := makeTable(t, Options{Kind: KindFlush, Compress: compress}, vs)
		for i := range vs {
			checkGet(t, tab, vs[i].Key, 1, &vs[i])
		}
		if got, want := tab.Info.blocks, uint64(3); got != want {
			t.Errorf("blocks = %d, want %d", got, want)
		}
	}
}

// If versions are written without a revision, they get the one that Open is called with.
func TestTableAssigned(t *testing.T) {
	vs := []Version{{Key: []byte("\x00a"), Value: []byte("1"), Size: 1}, {Key: []byte("\x00b"), Deleted: true}}
	path, _ := writeTable(t, Options{Kind: KindIngest, blockSize: 1}, vs)
	as := Assigned{Rev: 40, Stamp: 41, Origin: 42}
	tab, err := Open(vfs.OS, path, "t", as)
	if err != nil {
		t.Fatal(err)
	}
	defer tab.Release()
	for i := range vs {
		vs[i].Rev, vs[i].Stamp, vs[i].Origin = as.Rev, as.Stamp, as.Origin
		checkGet(t, tab, vs[i].Key, 40, &vs[i])
		checkGet(t, tab, vs[i].Key, 39, nil)
	}
	checkSource(t, "iter", tab.Iter(Query{}), vs)
	if i := tab.Info; i.MinRev != 40 || i.MaxRev != 40 || i.minStamp != 41 || i.MaxStamp != 41 {
		t.Errorf("Info = %+v, want revision 40 and stamp 41", i)
	}
	tab.Verify(context.Background(), func(err error, _ *Part) { t.Errorf("Verify: %v", err) })
}

func TestTableWriterRefuses(t *testing.T) {
	a := func(rev engine.Rev) Version { return Version{Key: []byte("\x00a"), Rev: rev} }
	for _, c := range []struct {
		name string
		vs   []Version
		want error
	}{
		{"same version twice", []Version{a(3), a(3)}, engine.ErrInvalid},
		{"older before newer", []Version{a(3), a(4)}, engine.ErrInvalid},
		{"keys descend", []Version{{Key: []byte("\x00b"), Rev: 1}, a(1)}, engine.ErrInvalid},
		{"no key", []Version{{Rev: 1}}, engine.ErrInvalid},
		{"long key", []Version{{Key: make([]byte, maxIKeySize+1), Rev: 1}}, engine.ErrInvalid},
		{"long value", []Version{{Key: []byte("\x00a"), Value: make([]byte, engine.MaxValueSize+1), Size: engine.MaxValueSize + 1}}, engine.ErrTooLarge},
		{"delete with value", []Version{{Key: []byte("\x00a"), Value: []byte("x"), Size: 1, Deleted: true}}, engine.ErrInvalid},
		{"with and without revision", []Version{a(0), {Key: []byte("\x00b"), Rev: 1}}, engine.ErrInvalid},
		{"size without value", []Version{{Key: []byte("\x00a"), Size: 1}}, engine.ErrInvalid},
	} {
		path := filepath.Join(t.TempDir(), "t")
		w, err := NewWriter(vfs.OS, path, Options{Kind: KindFlush})
		if err != nil {
			t.Fatal(err)
		}
		for i := range c.vs {
			err = w.Add(&c.vs[i])
		}
		if !errors.Is(err, c.want) {
			t.Errorf("%s: Add = %v, want %v", c.name, err, c.want)
		}
		if _, err := w.Finish(); !errors.Is(err, c.want) {
			t.Errorf("%s: Finish after a refused Add = %v, want %v", c.name, err, c.want)
		}
		w.Abort()
		if _, err := os.Stat(path); !errors.Is(err, os.ErrNotExist) {
			t.Errorf("%s: Stat after Abort = %v, want that it is gone", c.name, err)
		}
	}
}

// A table is locked until Abort is called. If it is finished, Abort does not delete it.
func TestTableWriterLock(t *testing.T) {
	path := filepath.Join(t.TempDir(), "t")
	w, err := NewWriter(vfs.OS, path, Options{Kind: KindFlush})
	if err != nil {
		t.Fatal(err)
	}
	other, err := vfs.OS.Open(path)
	if err != nil {
		t.Fatal(err)
	}
	defer other.Close()
	if ok, err := other.Lock(false); ok || err != nil {
		t.Errorf("Lock of an unfinished table = %t, %v, want false", ok, err)
	}
	if _, err := NewWriter(vfs.OS, path, Options{Kind: KindFlush}); !errors.Is(err, os.ErrExist) {
		t.Errorf("NewWriter on a file that exists = %v, want %v", err, os.ErrExist)
	}
	if _, err := w.Finish(); err != nil {
		t.Fatal(err)
	}
	w.Abort()
	if ok, err := other.Lock(false); !ok || err != nil {
		t.Errorf("Lock of a finished table = %t, %v, want true", ok, err)
	}
	if fi, err := os.Stat(path); err != nil || fi.Mode().Perm() != 0o600 {
		t.Errorf("Stat of a finished table = %v, %v, want mode 0600", fi, err)
	}
}

// An open table works after its file is deleted, until the last reference is released.
func TestTableLifetime(t *testing.T) {
	vs := []Version{{Key: []byte("\x00a"), Rev: 1, Value: []byte("x"), Size: 1}}
	path, _ := writeTable(t, Options{Kind: KindFlush}, vs)
	tab, err := Open(vfs.OS, path, "t", Assigned{})
	if err != nil {
		t.Fatal(err)
	}
	if err := os.Remove(path); err != nil {
		t.Fatal(err)
	}
	src := tab.Iter(Query{})
	if !tab.Retain() {
		t.Error("Retain() of an open table = false")
	}
	tab.Release()
	tab.Release()
	checkSource(t, "Iter of a table without a file or other references", src, vs)
	if tab.Retain() {
		t.Error("Retain() of a closed table = true")
	}
	if src := tab.Iter(Query{}); src.Next() || !errors.Is(src.Err(), engine.ErrClosed) {
		t.Errorf("Iter of a closed table = %v, want %v", src.Err(), engine.ErrClosed)
	}
}
