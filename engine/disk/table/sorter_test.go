package table

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"kvsh/engine"
	"kvsh/engine/vfs"
	"kvsh/scripts/search"
	"kvsh/scripts/testenv"
)

// temporaryFiles lists the files in dir.
func temporaryFiles(t *testing.T, dir string) []string {
	t.Helper()
	names, err := filepath.Glob(filepath.Join(dir, "*"))
	if err != nil {
		t.Fatal(err)
	}
	return names
}

// checkSorted adds records to a sorter. It must return the last record of each key, in order.
func checkSorted(t *testing.T, budget int64, in []Version) {
	t.Helper()
	dir := t.TempDir()
	s := NewSorter(vfs.OS, dir, budget)
	defer s.Close()
	last := map[string]Version{}
	scratch := make([]byte, 0, 64)
	for _, v := range in {
		scratch = append(scratch[:0], v.Key...) // the sorter must copy the key
		if err := s.Add(scratch, v.Value, v.Expires, v.Deleted); err != nil {
			t.Fatalf("Add(%.40q) = %v", v.Key, err)
		}
		last[string(v.Key)] = v
	}
	var want []Version
	for _, v := range last {
		want = append(want, v)
	}
	Sort(want)
	src, err := s.Finish()
	if err != nil {
		t.Fatalf("Finish() = %v", err)
	}
	checkSource(t, fmt.Sprintf("sorted %d with budget %d", len(in), budget), src, want)
	if err := s.Add([]byte("\x00a"), nil, 0, false); !errors.Is(err, engine.ErrClosed) {
		t.Errorf("Add after Finish = %v, want %v", err, engine.ErrClosed)
	}
	s.Close()
	if left := temporaryFiles(t, dir); len(left) > 0 {
		t.Errorf("Close leaves %v", left)
	}
}

// sorterRecords returns n random records with at most the given number of keys. A few values are
// large.
func sorterRecords(r *rand.Rand, n, keys int) []Version {
	prefix := []string{"", "user:", "a long prefix that all keys share:"}[r.IntN(3)]
	var vs []Version
	for range n {
		k := r.IntN(keys)
		key := AppendKey(nil, "", fmt.Sprintf("%s%x%s", prefix, k*2654435761%keys, bytes.Repeat([]byte{0}, k%4)))
		v := Version{Key: key}
		switch r.IntN(10) {
		case 0:
			v.Deleted = true
		case 1:
			v.Expires = 1 + r.Int64()
			fallthrough
		default:
			v.Size = r.IntN(30)
			if r.IntN(50) == 0 {
				v.Size = r.IntN(5000)
			}
			v.Value = bytes.Repeat([]byte{byte(r.IntN(256))}, v.Size)
		}
		vs = append(vs, v)
	}
	return vs
}

func TestSorter(t *testing.T) {
	r := search.Rand(t)
	for range testenv.SizeFor(t, 15, 60) {
		n := r.IntN(3000)
		budget := []int64{1, 3000, 20_000, 1 << 20, 64 << 20}[r.IntN(5)]
		if budget == 1 { // each record is a run, so merging is slow
			n /= 10
		}
		in := sorterRecords(r, n, 1+r.IntN(2*n+1))
		switch r.IntN(3) {
		case 0:
			slices.SortStableFunc(in, func(a, b Version) int { return bytes.Compare(a.Key, b.Key) })
		case 1: // nearly sorted
			Sort(in)
			for range min(n, 5) {
				i, j := r.IntN(n), r.IntN(n)
				in[i], in[j] = in[j], in[i]
			}
		}
		checkSorted(t, budget, in)
	}
}

// Many records are sorted in memory, without runs.
func TestSorterMany(t *testing.T) {
	r := search.Rand(t)
	checkSorted(t, 1<<30, sorterRecords(r, 60_000, 40_000))
}

// If a temporary file is damaged, the source returns an error.
func TestSorterDamage(t *testing.T) {
	dir := t.TempDir()
	s := NewSorter(vfs.OS, dir, 80_000)
	defer s.Close()
	for i := range 5000 {
		if err := s.Add(fmt.Appendf(nil, "\x00%06d", i), []byte("value"), 0, false); err != nil {
			t.Fatal(err)
		}
	}
	if err := s.wait(); err != nil {
		t.Fatal(err)
	}
	for _, name := range temporaryFiles(t, dir) {
		b, err := os.ReadFile(name)
		if err != nil {
			t.Fatal(err)
		}
		b[len(b)/4] ^= 1
		if err := os.WriteFile(name, b, 0o600); err != nil {
			t.Fatal(err)
		}
	}
	src, err := s.Finish()
	if err != nil {
		t.Fatal(err)
	}
	defer src.Close()
	for src.Next() {
	}
	if !errors.Is(src.Err(), engine.ErrDamaged) {
		t.Errorf("reading a changed run = %v, want damaged", src.Err())
	}
}

// A temporary file is locked while the sorter uses it.
func TestSorterLock(t *testing.T) {
	dir := t.TempDir()
	s := NewSorter(vfs.OS, dir, 1000)
	defer s.Close()
	for i := range 200 {
		if err := s.Add(fmt.Appendf(nil, "\x00%d", i), bytes.Repeat([]byte("v"), i*3), 0, false); err != nil {
			t.Fatal(err)
		}
	}
	if err := s.wait(); err != nil {
		t.Fatal(err)
	}
	names := temporaryFiles(t, dir)
	if len(names) < 2 {
		t.Fatalf("files = %v, want several runs", names)
	}
	for _, name := range names {
		f, err := vfs.OS.Open(name)
		if err != nil {
			t.Fatal(err)
		}
		if ok, err := f.Lock(false); ok || err != nil {
			t.Errorf("Lock(%s) = %t, %v, want false", name, ok, err)
		}
		f.Close()
	}
}

// Records are sorted correctly if there are several runs, which reuse the chunks of the arena. Close
// frees the memory.
func TestSorterManyRecords(t *testing.T) {
	const records, valueSize = 300_000, 100 // 38 MiB
	s := NewSorter(vfs.OS, t.TempDir(), 24<<20)
	defer s.Close()
	value := make([]byte, valueSize)
	key := func(i int) []byte { return binary.BigEndian.AppendUint32(nil, uint32(i)) }
	valueOf := func(i int) []byte {
		binary.LittleEndian.PutUint32(value[valueSize-4:], uint32(i))
		return value
	}
	for i := range records {
		i = i * 7919 % records // yields each number once
		if err := s.Add(key(i), valueOf(i), 0, false); err != nil {
			t.Fatalf("Add(%d) = %v", i, err)
		}
	}
	src, err := s.Finish()
	if err != nil {
		t.Fatal(err)
	}
	if len(s.runs) == 0 {
		t.Error("nothing was spilled")
	}
	n := 0
	for ; src.Next(); n++ {
		if v := src.Cur(); !bytes.Equal(v.Key, key(n)) || !bytes.Equal(v.Value, valueOf(n)) {
			t.Fatalf("record %d = %x with %x, want %x with %x", n, v.Key, v.Value, key(n), valueOf(n))
		}
	}
	if src.Err() != nil || n != records {
		t.Errorf("the source ends after %d records with %v, want %d and nil", n, src.Err(), records)
	}
	src.Close()
	s.Close()
	if s.arena.chunks != nil || s.full.chunks != nil {
		t.Error("Close does not free the arena")
	}
	s.Close() // a second call does nothing
}

// Reading runs takes a limited amount of memory, including the memory of mapped files.
func TestSorterTableMemory(t *testing.T) {
	resident := func() int64 { // how many bytes of files are in the memory of the process
		text, err := os.ReadFile("/proc/self/status")
		if err != nil {
			t.Skip(err)
		}
		var kib int64
		for line := range strings.Lines(string(text)) {
			var n int64
			if name, rest, _ := strings.Cut(line, ":"); name == "RssFile" || name == "RssShmem" {
				if _, err := fmt.Sscan(rest, &n); err != nil {
					t.Fatal(err)
				}
				kib += n
			}
		}
		return kib << 10
	}
	const count, size = 1200, 64 << 10
	const budget = 32 << 20
	s := NewSorter(vfs.OS, t.TempDir(), budget)
	defer s.Close()
	value := make([]byte, size)
	for i := range count {
		if err := s.Add(fmt.Appendf(nil, "\x00%06d", i), value, 0, false); err != nil {
			t.Fatal(err)
		}
	}
	for range 2 { // a load reads it again if another process has written meanwhile
		before, most := resident(), int64(0)
		src, err := s.Finish()
		if err != nil {
			t.Fatal(err)
		}
		n := 0
		for ; src.Next(); n++ {
			if got := src.Cur(); string(got.Key[1:]) != fmt.Sprintf("%06d", n) || !bytes.Equal(got.Value, value) {
				t.Fatalf("item %d is %q with %d bytes", n, got.Key, len(got.Value))
			}
			if n%50 == 0 {
				most = max(most, resident()-before)
			}
		}
		if err := src.Err(); err != nil || n != count {
			t.Fatalf("%d items, %v, want %d", n, err, count)
		}
		src.Close()
		if limit := int64(budget / 2); most > limit {
			t.Errorf("reading %d bytes takes up to %d bytes of memory, want at most %d", count*size, most, limit)
		}
	}
}

// A leftoversFS is a file system in which a killed process with the same ID has left its
// first million runs.
type leftoversFS struct{ vfs.FS }

func (p leftoversFS) OpenFile(name string, flag int, perm os.FileMode) (vfs.File, error) {
	var pid, number uint64
	if _, err := fmt.Sscanf(filepath.Base(name), "import-%d-%d.tmp", &pid, &number); err == nil && number <= 1e6 {
		return nil, os.ErrExist
	}
	return p.FS.OpenFile(name, flag, perm)
}

func TestSorterBesideLeftovers(t *testing.T) {
	s := NewSorter(leftoversFS{vfs.OS}, t.TempDir(), 16<<10)
	defer s.Close()
	for i := range 100 {
		_ = s.Add(fmt.Appendf(nil, "\x00%d", i), make([]byte, 1000), 0, false) // Finish returns the error too.
	}
	if _, err := s.Finish(); err != nil || len(s.runs) == 0 {
		t.Errorf("Finish() = %v with %d runs, want nil and some runs", err, len(s.runs))
	}
}
