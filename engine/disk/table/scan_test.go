package table

import (
	"bytes"
	"fmt"
	"io/fs"
	"os"
	"runtime"
	"sync/atomic"
	"testing"

	"kvsh/engine/vfs"
	"kvsh/scripts/search"
)

// A scan with Match yields exactly the versions that match.
func TestScanMatches(t *testing.T) {
	r := search.Rand(t)
	for _, compress := range []bool{false, true} {
		o := smallTable
		o.Compress = compress
		vs := randomVersions(r, 800)
		path, _ := writeTable(t, o, vs)
		for range 30 {
			tab, err := Open(vfs.OS, path, "tables/t.kvt", Assigned{})
			if err != nil {
				t.Fatal(err)
			}
			rare := UserKey(vs[r.IntN(len(vs))].Key)
			for _, suffix := range []string{string(rare), "a", "none has this"} {
				o := Query{Reverse: r.IntN(2) == 0, Match: func(key []byte) bool { return bytes.HasSuffix(key, []byte(suffix)) }}
				if r.IntN(3) == 0 {
					o.Lo = vs[r.IntN(len(vs)/4)].Key
				}
				if r.IntN(3) == 0 {
					o.Hi = vs[len(vs)-1-r.IntN(len(vs)/4)].Key
				}
				what := fmt.Sprintf("suffix %.20q, lo %.20q, hi %.20q, reverse %t", suffix, o.Lo, o.Hi, o.Reverse)
				checkSource(t, what, tab.Iter(o), selectVersions(vs, o))
			}
			tab.Release()
		}
	}
}

// A countedFS is the real file system. It counts the files that are open.
type countedFS struct {
	vfs.FS
	open *atomic.Int64
}

type countedFile struct {
	vfs.File
	open *atomic.Int64
}

func (c countedFS) OpenFile(name string, flag int, perm fs.FileMode) (vfs.File, error) {
	f, err := c.FS.OpenFile(name, flag, perm)
	if err != nil {
		return nil, err
	}
	c.open.Add(1)
	return countedFile{f, c.open}, nil
}

func (f countedFile) Close() error {
	f.open.Add(-1)
	return f.File.Close()
}

// An open table keeps no file open: a database may have more tables than the limit on open files.
func TestTableKeepsNoFile(t *testing.T) {
	r := search.Rand(t)
	vs := randomVersions(r, 800)
	for _, gone := range []bool{false, true} {
		path, _ := writeTable(t, smallTable, vs)
		var open atomic.Int64
		tab, err := Open(countedFS{vfs.OS, &open}, path, "tables/t.kvt", Assigned{})
		if err != nil {
			t.Fatal(err)
		}
		defer tab.Release()
		if gone {
			if err := os.Remove(path); err != nil {
				t.Fatal(err)
			}
		}
		if n := open.Load(); n != 0 {
			t.Errorf("an open table keeps %d files open, want none", n)
		}
		o := Query{Match: func(key []byte) bool { return len(key)%7 == 0 }}
		checkSource(t, fmt.Sprintf("scan, file gone: %t", gone), tab.Iter(o), selectVersions(vs, o))
		if n := open.Load(); n != 0 {
			t.Errorf("after a scan %d files are open, want none", n)
		}
	}
}

// A panic in Match reaches the goroutine that scans, also if workers search the table.
func TestScanPassesOnPanic(t *testing.T) {
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(2))
	versions := randomVersions(search.Rand(t), 800)
	path, _ := writeTable(t, smallTable, versions)
	tab, err := Open(vfs.OS, path, "tables/t.kvt", Assigned{})
	if err != nil {
		t.Fatal(err)
	}
	defer tab.Release()
	for _, at := range []int{0, len(versions) / 2, len(versions) - 1} {
		q := Query{Match: func(key []byte) bool {
			if bytes.Equal(key, UserKey(versions[at].Key)) {
				panic(at)
			}
			return true
		}}
		if tab.newMatchFeed(q) == nil {
			t.Fatal("the table is too small for workers")
		}
		scan := func() (recovered any) {
			defer func() { recovered = recover() }()
			it := tab.Iter(q)
			defer it.Close()
			for it.Next() {
			}
			return nil
		}
		if got := scan(); got != at {
			t.Errorf("recover() = %v, want %d", got, at)
		}
	}
}
