package table

import (
	"bytes"
	"context"
	"fmt"
	"math/rand/v2"
	"path/filepath"
	"testing"

	"kvsh/engine/vfs"
)

const benchKeys = 1_000_000

func writeBenchTable(path string, n int) error {
	w, err := NewWriter(vfs.OS, path, Options{Kind: KindMerge})
	if err != nil {
		return err
	}
	defer w.Abort()
	v := Version{Rev: 7, Stamp: 8, Value: bytes.Repeat([]byte("v"), 100), Size: 100}
	for i := range n {
		v.Key = benchKey(v.Key[:0], i)
		if err := w.Add(&v); err != nil {
			return err
		}
	}
	_, err = w.Finish()
	return err
}

// benchKey appends the internal key of record i. The keys are even numbers in the order of i.
func benchKey(dst []byte, i int) []byte { return fmt.Appendf(append(dst, 0), "%016d", 2*i) }

// openBench writes a table and opens it.
func openBench(b *testing.B) (t *Table, path string) {
	b.Helper()
	path = filepath.Join(b.TempDir(), "t")
	if err := writeBenchTable(path, benchKeys); err != nil {
		b.Fatal(err)
	}
	t, err := Open(vfs.OS, path, "t", Assigned{})
	if err != nil {
		b.Fatal(err)
	}
	b.Cleanup(t.Release)
	b.ReportAllocs()
	return t, path
}

func benchGet(b *testing.B, hit bool) {
	t, _ := openBench(b)
	r := rand.New(rand.NewPCG(1, 2))
	keys := make([][]byte, 1<<16)
	for i := range keys {
		keys[i] = benchKey(nil, r.IntN(benchKeys))
		if !hit {
			keys[i][16] |= 1
		}
	}
	var v Version
	i := 0
	for b.Loop() {
		ok, err := t.Get(keys[i%len(keys)], Newest, &v)
		if err != nil || ok != hit {
			b.Fatal(ok, err)
		}
		i++
	}
}

func BenchmarkTableGetHit(b *testing.B)  { benchGet(b, true) }
func BenchmarkTableGetMiss(b *testing.B) { benchGet(b, false) }

func BenchmarkTableOpen(b *testing.B) {
	_, path := openBench(b)
	for b.Loop() {
		t, err := Open(vfs.OS, path, "t", Assigned{})
		if err != nil {
			b.Fatal(err)
		}
		t.Release()
	}
}

func BenchmarkTableScan100(b *testing.B) {
	t, _ := openBench(b)
	r := rand.New(rand.NewPCG(1, 2))
	var key []byte
	for b.Loop() {
		key = benchKey(key[:0], r.IntN(benchKeys-100))
		src := t.Iter(Query{Lo: key})
		for range 100 {
			if !src.Next() {
				b.Fatal(src.Err())
			}
		}
		src.Close()
	}
}

func benchScan(b *testing.B, o Query, want int) {
	t, _ := openBench(b)
	for b.Loop() {
		n := 0
		src := Visible(Merge([]Source{t.Iter(o)}, o.Reverse), Newest, 0, o.Reverse)
		for src.Next() {
			n++
		}
		if err := src.Err(); err != nil || n != want {
			b.Fatal(n, err)
		}
		src.Close()
	}
}

func BenchmarkTableSuffix(b *testing.B) {
	suffix := []byte("00")
	benchScan(b, Query{KeysOnly: true, Match: func(k []byte) bool { return bytes.HasSuffix(k, suffix) }}, benchKeys/50)
}

func BenchmarkTableKeys(b *testing.B) { benchScan(b, Query{KeysOnly: true}, benchKeys) }

func BenchmarkTableVerify(b *testing.B) {
	t, _ := openBench(b)
	b.SetBytes(t.Info.Size)
	for b.Loop() {
		t.Verify(context.Background(), func(err error, _ *Part) { b.Fatal(err) })
	}
}

func BenchmarkTableWrite1M(b *testing.B) {
	b.ReportAllocs()
	for b.Loop() {
		path := filepath.Join(b.TempDir(), "t")
		if err := writeBenchTable(path, benchKeys); err != nil {
			b.Fatal(err)
		}
	}
}

// BenchmarkSort1M adds a million random records, in memory and with runs, and
// reads them in order.
func BenchmarkSort1M(b *testing.B) {
	r := rand.New(rand.NewPCG(1, 2))
	order := r.Perm(benchKeys)
	value := bytes.Repeat([]byte("v"), 100)
	for _, budget := range []int64{96 << 20, 256 << 20} {
		b.Run(fmt.Sprintf("%dMiB", budget>>20), func(b *testing.B) {
			b.ReportAllocs()
			var key []byte
			for b.Loop() {
				s := NewSorter(vfs.OS, b.TempDir(), budget)
				for _, i := range order {
					key = benchKey(key[:0], i)
					if err := s.Add(key, value, 0, false); err != nil {
						b.Fatal(err)
					}
				}
				src, err := s.Finish()
				if err != nil {
					b.Fatal(err)
				}
				n := 0
				for src.Next() {
					n++
				}
				if n != benchKeys {
					b.Fatal(n, src.Err())
				}
				s.Close()
			}
		})
	}
}
