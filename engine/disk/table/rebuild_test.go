package table

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"kvsh/engine"
	"kvsh/engine/vfs"
	"kvsh/scripts/search"
)

// tableOfSize returns the bytes of a table with parity that has about so many bytes of values.
func tableOfSize(t testing.TB, r *rand.Rand, size int) []byte {
	t.Helper()
	var vs []Version
	for size > 0 {
		value := make([]byte, min(size, 1+r.IntN(9000)))
		for i := range value {
			value[i] = byte(r.Uint32())
		}
		vs = append(vs, Version{Key: fmt.Appendf(nil, "\x00%06d", len(vs)), Rev: 1, Value: value, Size: len(value)})
		size -= len(value)
	}
	path, _ := writeTable(t, Options{ID: 7, Kind: KindMerge}, vs)
	data, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	return data
}

// A badRangeFS is a disk that cannot read the same range of bytes in any file.
type badRangeFS struct {
	vfs.FS
	from, to int64
}

type badRangeFile struct {
	vfs.File
	from, to int64
}

func (s badRangeFS) Open(name string) (vfs.File, error) {
	f, err := s.FS.Open(name)
	return badRangeFile{f, s.from, s.to}, err
}

func (f badRangeFile) ReadAt(b []byte, offset int64) (int, error) {
	if offset+int64(len(b)) <= f.from || offset >= f.to {
		return f.File.ReadAt(b, offset)
	}
	n, _ := f.File.ReadAt(b[:max(f.from-offset, 0)], offset)
	return n, vfs.ErrUnreadable
}

// rebuilt stores a table at path, and returns how it reads after Rebuild, or nil if Rebuild has
// added no patch.
func rebuilt(t testing.TB, fsys vfs.FS, path string, data []byte) []byte {
	t.Helper()
	if err := os.WriteFile(path, data, 0o600); err != nil {
		t.Fatal(err)
	}
	patched := &vfs.Patched{FS: fsys}
	if isPatched, _ := Rebuild(t.Context(), patched, path); !isPatched {
		return nil
	}
	content, err := vfs.ReadFrom(patched, path, 0)
	if err != nil {
		t.Fatal(err)
	}
	return content
}

func tryOpen(data []byte) (*Table, error) {
	return OpenReader(io.NewSectionReader(bytes.NewReader(data), 0, int64(len(data))), "t.kvt")
}

// Any w adjacent sectors of a file are rebuilt, whether they hold zeros or garbage, or cannot be
// read.
func TestLawRebuildAdjacentSectors(t *testing.T) {
	search.Rounds(t, 8, func(t *testing.T, r *rand.Rand) {
		path := filepath.Join(t.TempDir(), "t.kvt")
		for _, size := range []int{r.IntN(3000), r.IntN(60 << 10), 1<<20 + r.IntN(2<<20)} {
			intact := tableOfSize(t, r, size)
			n, _ := bodySectors(int64(len(intact)))
			w, all := parityWidth(n), sectorsUpTo(int64(len(intact)))
			for first := range all {
				// In a large file, try the sectors near both ends, and a sample of the others.
				if first > 1 && first < n-w-1 && r.Int64N(n) >= 20 {
					continue
				}
				from, to := first*paritySector, min((first+w)*paritySector, int64(len(intact)))
				damaged, fsys := slices.Clone(intact), vfs.OS
				switch r.IntN(3) {
				case 0:
					clear(damaged[from:to])
				case 1:
					for i := from; i < to; i++ {
						damaged[i] = byte(r.Uint32())
					}
				default:
					fsys = badRangeFS{vfs.OS, from, to}
				}
				if got := rebuilt(t, fsys, path, damaged); !bytes.Equal(got, intact) {
					t.Fatalf("%d sectors from sector %d of %d are not rebuilt", w, first, all)
				}
			}
		}
	})
}

// However much is damaged, each sector of the body is either rebuilt as it was or left alone, and
// Verify accepts no wrong byte.
func TestLawRebuildInventsNothing(t *testing.T) {
	search.Rounds(t, 8, func(t *testing.T, r *rand.Rand) {
		path := filepath.Join(t.TempDir(), "t.kvt")
		intact := tableOfSize(t, r, r.IntN([]int{20 << 10, 2 << 20}[r.IntN(2)]))
		n, _ := bodySectors(int64(len(intact)))
		for range 30 {
			damaged := slices.Clone(intact)
			for range 2 + r.IntN(5) {
				// Prefer the parity and the sums, and let some sectors land in the wrong place.
				at := r.IntN(len(damaged))
				switch r.IntN(4) {
				case 0:
					damaged[len(damaged)-1-r.IntN(len(damaged)-int(n)*paritySector)] ^= 1 << r.IntN(8)
				case 1:
					copy(damaged[at-at%paritySector:], intact[r.Int64N(n)*paritySector:][:paritySector])
				default:
					damaged[at] ^= 1 << r.IntN(8)
				}
			}
			got := rebuilt(t, vfs.OS, path, damaged)
			if got == nil {
				continue
			}

			for i := range n {
				is := func(other []byte) bool {
					return bytes.Equal(got[i*paritySector:][:paritySector], other[i*paritySector:][:paritySector])
				}
				if !is(intact) && !is(damaged) {
					t.Fatalf("sector %d has bytes that it never had", i)
				}
			}
			tab, err := tryOpen(got)
			if err != nil {
				t.Fatalf("the patched table cannot be opened: %v", err)
			}
			if tab.VerifyAll(t.Context()) == nil && !bytes.Equal(got[:tab.footerEnd], intact[:tab.footerEnd]) {
				t.Fatal("Verify accepts a table that was rebuilt wrongly")
			}
		}
	})
}

// Damage to any byte after the footer stops no read, and VerifyParity finds it.
func TestDamagedParity(t *testing.T) {
	intact := tableOfSize(t, search.Rand(t), 5000)
	tab, err := tryOpen(intact)
	if err != nil || tab.VerifyParity(t.Context()) != nil {
		t.Fatalf("the intact table is rejected: %v", err)
	}
	for at := tab.footerEnd; at < int64(len(intact)); at++ {
		damaged := slices.Clone(intact)
		damaged[at] ^= 1
		tab, err := tryOpen(damaged)
		if err != nil {
			t.Fatalf("byte %d: Open = %v", at, err)
		}
		if err := tab.VerifyAll(t.Context()); err != nil {
			t.Fatalf("byte %d: VerifyAll = %v", at, err)
		}
		if err := tab.VerifyParity(t.Context()); !errors.Is(err, engine.ErrDamaged) {
			t.Fatalf("byte %d: VerifyParity = %v, want damage", at, err)
		}
	}
}

// A file that is cut off after its footer is reported as truncated, and can be rebuilt. Appended
// bytes are reported too, and are never dropped.
func TestRebuildWrongSize(t *testing.T) {
	path := filepath.Join(t.TempDir(), "t.kvt")
	intact := tableOfSize(t, search.Rand(t), 5000)
	tab, _ := tryOpen(intact)
	end := int(tab.footerEnd)
	for _, test := range []struct {
		data       []byte
		reason     string
		isMendable bool
	}{
		{intact[:end-1], "probably truncated", false},
		{intact[:end], "is truncated", true},
		{intact[:2*paritySector+100], "is truncated", true},
		{intact[:len(intact)-1], "is truncated", true},
		{slices.Concat(intact, []byte("\n")), "other bytes follow", false},
		{slices.Concat(intact, intact), "other bytes follow", false},
	} {
		if _, err := tryOpen(test.data); err == nil || !strings.Contains(err.Error(), test.reason) {
			t.Errorf("%d bytes: Open = %v, want %q", len(test.data), err, test.reason)
		}
		got := rebuilt(t, vfs.OS, path, test.data)
		if (got != nil) != test.isMendable || (got != nil && !bytes.Equal(got, intact)) {
			t.Errorf("%d bytes: Rebuild gives %d bytes, want mendable = %t", len(test.data), len(got), test.isMendable)
		}
	}
}

// The size of a file determines its layout, and parity adds less than 1% to a large one.
func TestSizeWithParity(t *testing.T) {
	for n := int64(1); n < 100_000; n++ {
		size := sizeWithParity(n)
		if got, ok := bodySectors(size); !ok || got != n {
			t.Fatalf("bodySectors(%d) = %d, %t, want %d", size, got, ok, n)
		}
		if n >= 128 && size > n*paritySector*101/100 {
			t.Fatalf("a body of %d sectors takes %d bytes", n, size)
		}
	}
}

// Rebuild accepts any bytes, and what it has patched can be opened.
func FuzzRebuild(f *testing.F) {
	intact := tableOfSize(f, search.Rand(f), 100)
	f.Add(intact[:1000])
	f.Add(slices.Concat(make([]byte, paritySector), intact[paritySector:]))
	f.Fuzz(func(t *testing.T, data []byte) {
		got := rebuilt(t, vfs.OS, filepath.Join(t.TempDir(), "t.kvt"), data)
		if _, err := tryOpen(got); got != nil && err != nil {
			t.Errorf("the patched table cannot be opened: %v", err)
		}
	})
}
