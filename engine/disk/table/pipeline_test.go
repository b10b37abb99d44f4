package table

import (
	"bytes"
	"compress/flate"
	"context"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"testing"

	"kvsh/engine"
	"kvsh/engine/internal/pipeline"
	"kvsh/engine/vfs"
	"kvsh/scripts/search"
)

// useProcessors sets GOMAXPROCS until the test ends.
func useProcessors(t *testing.T, n int) {
	before := runtime.GOMAXPROCS(n)
	t.Cleanup(func() { runtime.GOMAXPROCS(before) })
}

// smallSnapshot returns options for a compressed table with small blocks and pages.
func smallSnapshot() Options {
	o := smallTable
	o.Kind, o.Compress = KindSnapshot, true
	return o
}

// openBytes opens a table in memory.
func openBytes(t *testing.T, data []byte) *Table {
	t.Helper()
	tab, err := Open(oneFileFS{data: data}, "", "t.kvs", Assigned{})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(tab.Release)
	return tab
}

// writeWithSections returns a snapshot whose sections both have the given content, which it writes in pieces of random sizes.
func writeWithSections(t *testing.T, r *rand.Rand, vs []Version, content []byte) []byte {
	t.Helper()
	o := smallSnapshot()
	o.History.From = 1
	w, err := NewWriter(vfs.OS, filepath.Join(t.TempDir(), "t.kvs"), o)
	if err != nil {
		t.Fatal(err)
	}
	defer w.Abort()
	for i := range vs {
		_ = w.Add(&vs[i]) // Complete returns any error
	}
	for section := range sectionCount {
		_ = w.AddSection(section, func(out io.Writer) error {
			for piece := range slices.Chunk(content, 1+r.IntN(1<<(4+16*section))) {
				if _, err := out.Write(piece); err != nil {
					return err
				}
			}
			return nil
		})
	}
	if _, err := w.Complete(); err != nil {
		t.Fatal(err)
	}
	data, err := os.ReadFile(w.Path)
	if err != nil {
		t.Fatal(err)
	}
	return data
}

// A snapshot has the same bytes with any number of processors, and Verify and Prefetch deliver its versions in order.
func TestSnapshotOnAnyProcessors(t *testing.T) {
	r := search.Rand(t)
	vs := randomVersions(r, 2000)
	var content []byte
	for len(content) < 3*sectionChunkSize {
		content = fmt.Appendf(content, "record %d\n", r.IntN(1000))
	}

	var first []byte
	for _, processors := range []int{1, 2, 32} {
		useProcessors(t, processors)
		data := writeWithSections(t, r, vs, content)
		if first == nil {
			first = data
		}
		if !bytes.Equal(data, first) {
			t.Fatalf("%d processors write other bytes than one", processors)
		}
		tab := openBytes(t, data)
		section := data[tab.SectionOffset(VersionsSection):tab.topOff]
		if !bytes.Equal(data[tab.SectionOffset(LogSection):tab.SectionOffset(VersionsSection)], section) {
			t.Errorf("%d processors: the bytes of a section depend on the pieces in which it is written", processors)
		}
		if len(section) > len(content)/3 {
			t.Errorf("%d processors: a section of repetitive text has %d of %d bytes", processors, len(section), len(content))
		}
		stream := bytes.NewReader(section)
		if got, err := io.ReadAll(flate.NewReader(stream)); err != nil || stream.Len() > 0 || !bytes.Equal(got, content) {
			t.Errorf("%d processors: a section is not one DEFLATE stream of its content: %v", processors, err)
		}
		var visited []Version
		err := tab.VerifyAll(WithVisitor(t.Context(), func(v *Version) {
			kept := *v
			kept.Key, kept.Value = bytes.Clone(v.Key), bytes.Clone(v.Value)
			visited = append(visited, kept)
		}))
		if err != nil {
			t.Fatalf("%d processors: VerifyAll() = %v", processors, err)
		}
		checkSource(t, "visited versions", FromSlice(visited, false), vs)
		checkSource(t, "Prefetch", tab.Prefetch(), vs)
	}
}

// With any number of processors, Verify reports the same faults in the order of the file. Prefetch and a visitor get only the
// versions before the first fault.
func TestFaultsComeInFileOrder(t *testing.T) {
	vs := randomVersions(search.Rand(t), 1000)
	good := makeTable(t, smallSnapshot(), vs)
	search.Run(t, func(t *testing.T, r *rand.Rand) {
		data := bytes.Clone(good.Data)
		for range 5 {
			pageNo := r.IntN(good.top.n)
			var page indexPage
			if err := good.page(pageNo, &page); err != nil {
				t.Fatal(err)
			}
			e := page.block(r.IntN(page.n))
			data[[]int64{page.off, e.keys.off, e.values.end() - 1}[r.IntN(3)]]++
		}
		var want []string
		for _, processors := range []int{1, 8} {
			useProcessors(t, processors)
			tab := openBytes(t, data)
			var faults []string
			var offsets []int64
			visited, prefetched := 0, 0
			tab.Verify(WithVisitor(t.Context(), func(*Version) { visited++ }), func(err error, p *Part) {
				faults, offsets = append(faults, fmt.Sprint(err, p.Lo, p.Hi, p.Entries)), append(offsets, p.offset)
			})
			if want == nil {
				want = faults
			}
			if len(faults) == 0 || !slices.Equal(faults, want) || !slices.IsSorted(offsets) {
				t.Fatalf("%d processors: faults at %d, want the %d faults of one processor, in order", processors, offsets, len(want))
			}
			err := Each(t.Context(), tab.Prefetch(), func(v *Version) error {
				if !sameVersion(v, &vs[prefetched]) {
					return fmt.Errorf("got %v, want %v", v, &vs[prefetched])
				}
				prefetched++
				return nil
			})
			if !errors.Is(err, engine.ErrDamaged) || prefetched != visited {
				t.Fatalf("%d processors: Prefetch = %d versions, %v, want %d and damage", processors, prefetched, err, visited)
			}
		}
	})
}

// largeVersions returns n versions whose values have size random bytes.
func largeVersions(r *rand.Rand, n, size int) []Version {
	value := make([]byte, size)
	for i := range value {
		value[i] = byte(r.Uint32())
	}
	vs := make([]Version, n)
	for i := range vs {
		vs[i] = Version{Key: fmt.Appendf(nil, "\x00k%04d", i), Value: value, Size: size, Rev: 1}
	}
	return vs
}

// Reading mapped memory past the end of a file causes the same fault as a bad sector. Here the goroutines of the pipeline run into it.
func TestSnapshotCutUnderPipeline(t *testing.T) {
	useProcessors(t, 8)
	o := smallSnapshot()
	o.pageSize = 1 << 20 // one page, which the test reads from a copy of the file
	path, info := writeTable(t, o, largeVersions(search.Rand(t), 200, 1000))
	tab, err := Open(vfs.OS, path, "t.kvs", Assigned{})
	if err != nil {
		t.Fatal(err)
	}
	defer tab.Release()
	var page indexPage
	if err := openBytes(t, bytes.Clone(tab.Data)).page(0, &page); err != nil {
		t.Fatal(err)
	}
	if err := os.Truncate(path, info.Size/2); err != nil {
		t.Fatal(err)
	}
	var faults []error
	err = tab.walkPage(t.Context(), &page, func(p *Part) error {
		faults = append(faults, errors.Join(p.KeysErr, p.valueErr))
		return nil
	})
	if err != nil || len(faults) != 200 {
		t.Fatalf("walkPage() = %v after %d parts, want 200 parts", err, len(faults))
	}
	if faults[0] != nil || !errors.Is(faults[199], engine.ErrDamaged) {
		t.Errorf("the first part has the fault %v and the last %v, want damage only in the last", faults[0], faults[199])
	}
}

// A job that outlived an early end would read a table that is no longer mapped.
func TestNoJobOutlivesItsReader(t *testing.T) {
	useProcessors(t, 8)
	tab := makeTable(t, smallSnapshot(), largeVersions(search.Rand(t), 200, 1000))
	parts := tab.readParts()
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	err := parts.each(ctx, func(*Part) error {
		if parts.reading.IsEmpty() {
			t.Error("no part is read ahead")
		}
		cancel()
		return nil
	})
	if !errors.Is(err, context.Canceled) || !parts.reading.IsEmpty() {
		t.Errorf("each() = %v and leaves %d jobs, want %v and none", err, parts.reading.Len(), context.Canceled)
	}
	src := tab.Prefetch().(*partSource)
	src.Next()
	src.Close()
	if jobs := src.parts.reading.Len(); jobs != 0 {
		t.Errorf("Close leaves %d jobs, want none", jobs)
	}
}

// However many processors there are, the blocks in a pipeline have at most pipeline.MaxBytes.
func TestPipelineIsBoundedInBytes(t *testing.T) {
	const valueSize, most = pipeline.MaxBytes / 4, 4
	useProcessors(t, 32)
	w, err := NewWriter(vfs.OS, filepath.Join(t.TempDir(), "t.kvs"), smallSnapshot())
	if err != nil {
		t.Fatal(err)
	}
	defer w.Abort()
	writing, reading := 0, 0
	for _, v := range largeVersions(search.Rand(t), 2*most, valueSize) {
		_ = w.Add(&v) // Complete returns any error
		writing = max(writing, w.out.encoding.Len())
	}
	if _, err := w.Complete(); err != nil {
		t.Fatal(err)
	}
	tab, err := Open(vfs.OS, w.Path, "t.kvs", Assigned{})
	if err != nil {
		t.Fatal(err)
	}
	defer tab.Release()
	parts := tab.readParts()
	err = parts.each(t.Context(), func(*Part) error {
		reading = max(reading, parts.reading.Len())
		return nil
	})
	if err != nil || writing != most-1 || reading != most-1 {
		t.Errorf("at most %d blocks wait to be written and %d to be read (%v), want %d", writing, reading, err, most-1)
	}
}
