package table

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io/fs"
	"math/rand/v2"
	"os"
	"strings"
	"testing"

	"kvsh/engine"
	"kvsh/engine/disk/table/tabletest"
	"kvsh/engine/vfs"
	"kvsh/scripts/search"
)

// A oneFileFS has one file in memory. Some tests open it a million times.
type oneFileFS struct {
	vfs.FS
	data []byte
}

type oneFile struct {
	vfs.File
	data []byte
}

type oneFileInfo struct {
	fs.FileInfo
	size int64
}

func (i oneFileInfo) Size() int64                 { return i.size }
func (oneFileInfo) Mode() fs.FileMode             { return 0o600 }
func (m oneFileFS) Open(string) (vfs.File, error) { return oneFile{data: m.data}, nil }
func (m oneFileFS) OpenFile(name string, _ int, _ fs.FileMode) (vfs.File, error) {
	return m.Open(name)
}
func (f oneFile) Stat() (fs.FileInfo, error) { return oneFileInfo{size: int64(len(f.data))}, nil }
func (f oneFile) Close() error               { return nil }
func (f oneFile) ReadAt(p []byte, off int64) (int, error) {
	return bytes.NewReader(f.data).ReadAt(p, off)
}

func (f oneFile) Map(n int, _ bool) ([]byte, func() error, error) {
	return f.data[:n:n], func() error { return nil }, nil
}

// damageable returns the bytes and the versions of a table with several pages that is small enough
// to damage every byte of it.
func damageable(t testing.TB, compress bool) ([]byte, []Version) {
	t.Helper()
	var vs []Version
	for i := range 210 {
		key := fmt.Appendf(nil, "\x00k%03d%s", i/2, "xyz"[:i/2%3])
		v := Version{Key: key, Rev: engine.Rev(500 - i), Stamp: engine.Stamp(i * i), Origin: uint64(i / 100), Value: bytes.Repeat([]byte{byte(i)}, i%9), Size: i % 9}
		if i%10 == 3 {
			v.Deleted, v.Value, v.Size = true, nil, 0
		}
		vs = append(vs, v)
	}
	o := smallTable
	o.blockSize, o.pageSize, o.Compress = 600, 400, compress
	path, info := writeTable(t, o, vs)
	if info.blocks < 6 {
		t.Fatalf("blocks = %d, want several pages of them", info.blocks)
	}
	b, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	return b, vs
}

// readTable opens a table and compares the results of Get and Iter with vs. It returns the first
// error or difference.
func readTable(data []byte, vs []Version) error {
	tab, err := Open(oneFileFS{data: data}, "", "tables/t.kvt", Assigned{})
	if err != nil {
		return err
	}
	defer tab.Release()
	for i := 0; i < len(vs); i += 5 { // at least one of each block
		var got Version
		switch ok, err := tab.Get(vs[i].Key, vs[i].Rev, &got); {
		case err != nil:
			return err
		case !ok || !sameVersion(&got, &vs[i]):
			return fmt.Errorf("Get(%q) = %t, %v, want %v", vs[i].Key, ok, &got, &vs[i])
		}
	}
	for _, reverse := range []bool{false, true} {
		src := tab.Iter(Query{Reverse: reverse})
		want := FromSlice(vs, reverse)
		for want.Next() {
			if !src.Next() {
				src.Close()
				if src.Err() != nil {
					return src.Err()
				}
				return fmt.Errorf("Iter ended before %v", want.Cur())
			}
			if !sameVersion(src.Cur(), want.Cur()) {
				src.Close()
				return fmt.Errorf("Iter = %v, want %v", src.Cur(), want.Cur())
			}
		}
		src.Close()
	}
	return nil
}

// If one bit before the parity is wrong, reading returns ErrDamaged or the versions that were
// written, and Verify reports the damage.
func TestTableFlips(t *testing.T) {
	plain, vs := damageable(t, false)
	compressed, _ := damageable(t, true)
	for _, data := range [][]byte{plain, compressed} {
		if err := readTable(data, vs); err != nil {
			t.Fatal(err)
		}
	}
	search.Rounds(t, 2000, func(t *testing.T, r *rand.Rand) {
		data := [][]byte{plain, compressed}[r.IntN(2)]
		i, bit := r.IntN(tabletest.FooterEnd(data)), r.IntN(8)
		data[i] ^= 1 << bit
		defer func() { data[i] ^= 1 << bit }()
		if err := readTable(data, vs); err != nil && !errors.Is(err, engine.ErrDamaged) {
			t.Fatalf("byte %d bit %d flipped: %v, want damaged or no difference", i, bit, err)
		}
		if found := verifyErrors(data); len(found) == 0 {
			t.Fatalf("byte %d bit %d flipped: Verify finds nothing", i, bit)
		}
	})
}

// The same holds for a wrong bit in every 13th byte, whatever the seed.
func TestTableFlipsAcrossTheFile(t *testing.T) {
	data, vs := damageable(t, false)
	for i := 0; i < len(data); i += 13 {
		data[i] ^= 1
		if err := readTable(data, vs); err != nil && !errors.Is(err, engine.ErrDamaged) {
			t.Fatalf("byte %d changed: %v, want damaged or no difference", i, err)
		}
		data[i] ^= 1
	}
}

// verifyErrors returns the errors of Open and Verify.
func verifyErrors(data []byte) (found []error) {
	tab, err := Open(oneFileFS{data: data}, "", "tables/t.kvt", Assigned{})
	if err != nil {
		return []error{err}
	}
	defer tab.Release()
	tab.Verify(context.Background(), func(err error, _ *Part) { found = append(found, err) })
	return found
}

// A table that was truncated at any byte is damaged. So is a table with one byte too many.
func TestTableTruncations(t *testing.T) {
	data, _ := damageable(t, false)
	for n := range data {
		if _, err := Open(oneFileFS{data: data[:n]}, "", "t", Assigned{}); !errors.Is(err, engine.ErrDamaged) {
			t.Fatalf("Open of the first %d of %d bytes = %v, want damaged", n, len(data), err)
		}
	}
	if _, err := Open(oneFileFS{data: append(bytes.Clone(data), 0)}, "", "t", Assigned{}); !errors.Is(err, engine.ErrDamaged) {
		t.Errorf("Open with a byte more = %v, want damaged", err)
	}
}

// Verify continues after a fault. It reports the file and the offset of each.
func TestTableVerifyGoesOn(t *testing.T) {
	data, _ := damageable(t, false)
	tab, err := Open(oneFileFS{data: data}, "", "tables/t.kvt", Assigned{})
	if err != nil {
		t.Fatal(err)
	}
	var page indexPage
	if err := tab.page(0, &page); err != nil {
		t.Fatal(err)
	}
	e := page.block(1)
	first, second := page.block(0).keys.off, e.values.off
	data[first]++
	data[second]++
	found := verifyErrors(data)
	var a, b *engine.CorruptError
	if len(found) != 2 || !errors.As(found[0], &a) || !errors.As(found[1], &b) || a.Offset != first || b.Offset != second || a.File != "tables/t.kvt" {
		t.Errorf("Verify = %v, want faults at %d and %d", found, first, second)
	}
}

// If a table has a newer format, Open returns ErrNewer, not ErrDamaged.
func TestTableNewer(t *testing.T) {
	for _, at := range []int{8, 12} {
		data, _ := damageable(t, false)
		data[at] = 9
		binary.LittleEndian.PutUint32(data[60:], crc32.ChecksumIEEE(data[:60]))
		if _, err := Open(oneFileFS{data: data}, "", "t", Assigned{}); !errors.Is(err, engine.ErrNewer) || errors.Is(err, engine.ErrDamaged) {
			t.Errorf("Open with byte %d = 9 = %v, want %v", at, err, engine.ErrNewer)
		}
	}
}

// probeTable reads a table of random bytes in several ways. It may only return ErrDamaged or
// ErrNewer, and must not panic.
func probeTable(t *testing.T, data []byte) {
	t.Helper()
	check := func(err error) {
		if err != nil && !errors.Is(err, engine.ErrDamaged) && !errors.Is(err, engine.ErrNewer) {
			t.Fatalf("error %v, want damaged or newer", err)
		}
	}
	tab, err := Open(oneFileFS{data: data}, "", "t", Assigned{Rev: 1})
	check(err)
	if err != nil {
		return
	}
	defer tab.Release()
	var v Version
	for _, key := range []string{"", "\x00", "\x00k050y", "\x00k1", "\xff"} {
		_, err := tab.Get([]byte(key), 400, &v)
		check(err)
	}
	for _, o := range []Query{
		{},
		{Reverse: true},
		{Lo: []byte("\x00k02"), Hi: []byte("\x00k09")},
		{Reverse: true, Lo: []byte("\x00k02"), Hi: []byte("\x00k09")},
		{Match: func(k []byte) bool { return len(k)%2 == 0 }},
	} {
		src := tab.Iter(o)
		for n := 0; n < 1<<16 && src.Next(); n++ {
			v = *src.Cur()
		}
		check(src.Err())
		src.Close()
	}
	tab.Verify(context.Background(), func(err error, _ *Part) { check(err) })
}

// A table may have any contents, even with correct checksums. Run this with -fuzzminimizetime 5x:
// otherwise the fuzzer spends all its time on making its large inputs smaller.
func FuzzOpenTable(f *testing.F) {
	for _, compress := range []bool{false, true} {
		data, _ := damageable(f, compress)
		f.Add(data, true)
		f.Add(data, false)
	}
	f.Fuzz(func(t *testing.T, data []byte, forged bool) {
		data = bytes.Clone(data) // a fuzz test must not change its input
		if forged {
			tabletest.Forge(data)
		}
		probeTable(t, data)
	})
}

// Lengths, counts and offsets in a table may be wrong, even with correct checksums.
func TestTableForged(t *testing.T) {
	plain, _ := damageable(t, false)
	compressed, _ := damageable(t, true)
	search.Rounds(t, 1000, func(t *testing.T, r *rand.Rand) {
		data := bytes.Clone([][]byte{plain, compressed}[r.IntN(2)])
		i := r.IntN(tabletest.FooterEnd(data))
		data[i] = []byte{0, 1, 0x7f, 0x80, 0xff, data[i] + 1, data[i] - 1}[r.IntN(7)]
		tabletest.Forge(data)
		probeTable(t, data)
	})
}

// VerifyChecksums finds any damaged byte. Together with Prefetch, it finds all that Verify finds,
// even if every checksum is correct.
func TestPrefetchCompletesVerifyChecksums(t *testing.T) {
	good, _ := damageable(t, true)
	search.Rounds(t, 500, func(t *testing.T, r *rand.Rand) {
		i := r.IntN(len(good))
		for _, isForged := range []bool{false, true} {
			data := bytes.Clone(good)
			data[i]++
			if isForged {
				tabletest.Forge(data)
			}
			tab, err := Open(oneFileFS{data: data}, "", "t", Assigned{})
			if err != nil {
				continue
			}
			err = tab.VerifyChecksums(t.Context())
			if err == nil && isForged {
				err = Each(t.Context(), tab.Prefetch(), func(*Version) error { return nil })
			}
			if want := tab.VerifyAll(t.Context()); (err == nil) != (want == nil) {
				t.Fatalf("byte %d, forged %t: got %v, want %v", i, isForged, err, want)
			}
			tab.Release()
		}
	})
}

// Verify finds wrong contents that reading does not check, even if every checksum is correct.
func TestTableVerifyTrust(t *testing.T) {
	good, _ := damageable(t, false)
	tab, err := Open(oneFileFS{data: good}, "", "t", Assigned{})
	if err != nil {
		t.Fatal(err)
	}
	var page indexPage
	if err := tab.page(0, &page); err != nil {
		t.Fatal(err)
	}
	e := page.block(0)
	d := tab.pageEntry(0)
	var run KeyRun
	if err := tab.keyRun(&e, &run); err != nil {
		t.Fatal(err)
	}
	keys := int(e.keys.off) + int(e.keys.size) - len(run.keys)
	bounds := int(d.off) + 4 + page.n*blockEntrySize
	deleted := int(e.keys.off) + keyRunHeaderSize
	for i := range colDeleted {
		deleted += len(run.cols[i].deltas)
	}
	for _, c := range []struct {
		name, want string
		change     func(data []byte)
	}{
		{"order of keys", "out of order", func(data []byte) { data[keys+4] = '3' }},
		{"order of revisions", "out of order", func(data []byte) {
			at := int(e.keys.off) + 4 + colRev*columnHeaderSize // change the slope of the revisions from -1 to 1
			binary.LittleEndian.PutUint32(data[at+8:], 1)
		}},
		{"no family", "no name of a key", func(data []byte) { data[keys] = 1 }},
		{"name of a family", "letters, digits", func(data []byte) { data[keys], data[keys+1] = '\'', 0 }},
		{"bound too low", "after its bound", func(data []byte) { data[bounds+1] = 'a' }},
		{"bound too high", "before the bound", func(data []byte) { data[bounds+1] = 'z' }},
		{"number of deletes", "properties", func(data []byte) { data[tab.PropOff+16]++ }},
		{"last key", "first or last key", func(data []byte) { data[tab.footerEnd-tableFooterSize-1]++ }},
		{"value of a delete", "has a value", func(data []byte) { data[deleted+1] = 1 }}, // version 0 has none
	} {
		data := bytes.Clone(good)
		c.change(data)
		tabletest.Forge(data)
		found := verifyErrors(data)
		if len(found) == 0 || !errors.Is(found[0], engine.ErrDamaged) || !strings.Contains(fmt.Sprint(found), c.want) {
			t.Errorf("%s: Verify = %v, want %q", c.name, found, c.want)
		}
		err := Each(t.Context(), openBytes(t, data).Prefetch(), func(*Version) error { return nil })
		if !errors.Is(err, engine.ErrDamaged) {
			t.Errorf("%s: Prefetch ends with %v, want damage", c.name, err)
		}
	}
}

// Verify stops when the context ends, and reports the error of the context.
func TestTableVerifyCancelled(t *testing.T) {
	data, _ := damageable(t, false)
	tab, err := Open(oneFileFS{data: data}, "", "t", Assigned{})
	if err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithCancel(context.Background())
	cancel()
	var found []error
	tab.Verify(ctx, func(err error, _ *Part) { found = append(found, err) })
	if len(found) != 1 || !errors.Is(found[0], context.Canceled) {
		t.Errorf("Verify = %v, want %v alone", found, context.Canceled)
	}
}
