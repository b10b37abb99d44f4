package table

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"os"
	"runtime"
	"slices"
	"testing"

	"kvsh/engine/disk/table/tabletest"
	"kvsh/scripts/search"
)

// rescued returns the versions that Each and EachUnverified find in a table that cannot be opened, and what they report as lost.
func rescued(t testing.TB, data []byte) (vs []Version, lost []Span) {
	t.Helper()
	d := &Damaged{Table: &Table{Data: data}}
	keep := func(v *Version) error {
		vs = append(vs, *v)
		return nil
	}
	if err := d.Each(t.Context(), keep); err != nil {
		t.Fatalf("Each() = %v", err)
	}
	if err := d.EachUnverified(t.Context(), keep); err != nil {
		t.Fatalf("EachUnverified() = %v", err)
	}
	return vs, d.Lost
}

// tableOf returns the bytes and the versions of a table with n values.
func tableOf(t testing.TB, o Options, n int, value func(i int) []byte) (data []byte, vs []Version) {
	t.Helper()
	for i := range n {
		v := Version{Key: fmt.Appendf(nil, "\x00k%05d", i), Rev: 3, Stamp: 5, Value: value(i)}
		v.Size = len(v.Value)
		vs = append(vs, v)
	}
	o.Compress = o.Kind == KindSnapshot
	path, _ := writeTable(t, o, vs)
	data, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	return data, vs
}

func noise(r *rand.Rand, n int) []byte {
	b := make([]byte, n)
	for i := range b {
		b[i] = byte(r.Uint32())
	}
	return b
}

func orderText(r *rand.Rand) []byte { return fmt.Appendf(nil, "order of customer %d", r.Uint64()) }

func isPrefix(got, all []Version) bool {
	return len(got) <= len(all) && slices.EqualFunc(got, all[:len(got)], func(a, b Version) bool { return sameVersion(&a, &b) })
}

// A table that is cut at any byte yields only true versions, and loses at most one complete block.
func TestLawCutTable(t *testing.T) {
	r := search.Rand(t)
	inner, _ := tableOf(t, Options{Kind: KindSnapshot, NoParity: true}, 3, func(int) []byte { return noise(r, 20) })
	kinds := []func() []byte{
		func() []byte { return orderText(r) },
		func() []byte { return new(runEncoder).encode(fmt.Appendf(nil, "%x", noise(r, 200)), true).data },
		func() []byte { return noise(r, r.IntN(60)) },
		func() []byte { return inner },
		func() []byte { return nil },
	}
	var values [][]byte
	for kind, n := range []int{39, 4, 35, 3, 60} {
		for range n {
			values = append(values, kinds[kind]())
		}
	}
	for _, kind := range []Kind{KindSnapshot, KindMerge} {
		data, vs := tableOf(t, Options{Kind: kind, blockSize: 700, pageSize: 300}, len(values), func(i int) []byte { return values[i] })
		whole := makeTable(t, Options{Kind: kind, Compress: kind == KindSnapshot, blockSize: 700, pageSize: 300}, vs)
		var blocks []Part
		_ = whole.walk(t.Context(), func(p *Part) error {
			blocks = append(blocks, *p)
			return nil
		})
		for range search.Steps(t, 600) {
			cut := r.IntN(tabletest.FooterEnd(data))
			want := 0
			for i := 2; i < len(blocks) && blocks[i].offset <= int64(cut); i++ {
				want += blocks[i-2].Keys.N
			}
			got, _ := rescued(t, data[:cut])
			if !isPrefix(got, vs) || len(got) < want {
				t.Fatalf("kind %d, cut at %d: got %d versions (true: %t), want at least %d", kind, cut, len(got), isPrefix(got, vs), want)
			}
		}
	}
}

// The beginning of a value that is a DEFLATE stream does not pass for a compressed run.
func TestCutInDeflatedValue(t *testing.T) {
	r := search.Rand(t)
	data, vs := tableOf(t, Options{Kind: KindSnapshot}, 20, func(int) []byte {
		return new(runEncoder).encode(fmt.Appendf(nil, "%x", noise(r, 1000)), true).data
	})
	for cut := 0; cut < 2000; cut += 7 {
		if got, _ := rescued(t, data[:cut]); !isPrefix(got, vs) {
			t.Fatalf("cut at %d: got %v, want %v", cut, &got[0], &vs[0])
		}
	}
}

func TestCutBlockYieldsItsFirstValues(t *testing.T) {
	r := search.Rand(t)
	data, vs := tableOf(t, Options{Kind: KindSnapshot}, 500, func(int) []byte { return orderText(r) })
	cut := tabletest.FooterEnd(data) * 3 / 4
	for _, zeros := range []int{0, 5000} {
		got, _ := rescued(t, append(data[:cut:cut], make([]byte, zeros)...))
		if !isPrefix(got, vs) || len(got) < 300 {
			t.Errorf("with %d zeros: got %d versions (true: %t), want at least 300", zeros, len(got), isPrefix(got, vs))
		}
	}
}

func TestUnverifiedBlocksWithMoreDamage(t *testing.T) {
	r := search.Rand(t)
	data, vs := tableOf(t, Options{Kind: KindMerge}, 400, func(int) []byte { return noise(r, 300) })
	parts := tabletest.Parts(data)
	secondKeys, secondValues, page := parts[2], parts[3], parts[len(parts)-1]
	sector := secondValues.Off/sectorSize*sectorSize + 4*sectorSize

	t.Run("footer", func(t *testing.T) {
		bad := slices.Clone(data)
		clear(bad[page.Off:][:page.Size])
		if got, _ := rescued(t, bad); len(got) > 0 {
			t.Errorf("got %d versions of a table with a footer, want none", len(got))
		}
	})
	t.Run("hole", func(t *testing.T) {
		bad := slices.Clone(data[:page.Off+20])
		clear(bad[sector:][:sectorSize])
		got, lost := rescued(t, bad)
		want := slices.DeleteFunc(slices.Clone(vs), func(v Version) bool {
			return slices.ContainsFunc(lost[0].Versions, func(w Version) bool { return bytes.Equal(v.Key, w.Key) })
		})
		if !isPrefix(got, want) || len(got) < len(vs)-3 {
			t.Errorf("got %d versions (true: %t), want all but those in the hole", len(got), isPrefix(got, want))
		}
	})
	t.Run("garbage", func(t *testing.T) {
		bad := slices.Concat(data[:sector], bytes.Repeat([]byte("other data"), 10_000))
		if got, _ := rescued(t, bad); !isPrefix(got, vs) || len(got) == 0 {
			t.Errorf("got %d versions (true: %t), want the first block", len(got), isPrefix(got, vs))
		}
	})
	t.Run("order", func(t *testing.T) {
		bad := slices.Concat(data[:secondKeys.Off], data[tableHeaderSize:page.Off])
		if got, _ := rescued(t, bad); !isPrefix(got, vs) {
			t.Errorf("got %d versions, want the first block only once", len(got))
		}
	})
}

// Whatever the bytes are, a Writer accepts the versions, and memory is bounded by what the bytes can inflate to.
func FuzzUnverified(f *testing.F) {
	r := search.Rand(f)
	for _, kind := range []Kind{KindSnapshot, KindMerge} {
		data, _ := tableOf(f, Options{Kind: kind, blockSize: 400}, 30, func(int) []byte { return orderText(r) })
		f.Add(data[:tabletest.FooterEnd(data)/2])
		f.Add(data[:tabletest.FooterEnd(data)-300])
	}
	f.Fuzz(func(t *testing.T, data []byte) {
		d := &Damaged{Table: &Table{Data: data}, Lost: []Span{{Offset: tableHeaderSize}}}
		var w Writer
		var before, after runtime.MemStats
		runtime.ReadMemStats(&before)
		err := d.EachUnverified(t.Context(), func(v *Version) error {
			err := w.check(v, bytes.Compare(v.Key, w.lastKey))
			w.lastKey, w.lastRev = v.Key, v.Rev
			return err
		})
		runtime.ReadMemStats(&after)
		if err != nil {
			t.Errorf("EachUnverified() = %v", err)
		}
		if used := after.TotalAlloc - before.TotalAlloc; used > uint64(4<<20+10_000*len(data)) {
			t.Errorf("EachUnverified() allocated %d bytes for a file of %d", used, len(data))
		}
	})
}
