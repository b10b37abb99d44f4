package view_test

import (
	"fmt"
	"io"
	"runtime"
	"slices"
	"testing"

	"kvsh/engine"
	"kvsh/engine/disk/log"
	"kvsh/engine/disk/view"
	"kvsh/engine/vfs"
)

// framesOf returns the frames of n consecutive records, each with one value.
func framesOf(n, valueSize int) (frames [][]byte) {
	ops := []log.Operation{{Op: log.OpSet, Key: []byte("key"), Value: make([]byte, valueSize)}}
	var record []byte
	var sum uint32
	for i := range n {
		record, sum = log.AppendRecord(record[:0], &log.Record{Rev: engine.Rev(i + 1), Stamp: 1, Prev: sum}, ops)
		frames = append(frames, log.AppendFrame(nil, record))
	}
	return frames
}

// logOf returns a directory that has only a log, with perSegment frames in each segment.
func logOf(t *testing.T, frames [][]byte, perSegment int) *vfs.Dir {
	t.Helper()
	dir := vfs.At(vfs.OS, t.TempDir())
	must(t, dir.Mkdir(log.Dir, 0o700))
	first := engine.Rev(1)
	for segment := range slices.Chunk(frames, perSegment) {
		must(t, vfs.WriteNew(dir, log.Dir+"/"+log.SegmentName(first), slices.Concat(segment...)))
		first += engine.Rev(perSegment)
	}
	return dir
}

func wantAll(*log.Record, *log.Operation) bool { return true }

func bytesAllocatedBy(f func()) int {
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	f()
	runtime.ReadMemStats(&after)
	return int(after.TotalAlloc - before.TotalAlloc)
}

func TestBackwardReusesBuffersForLargeValues(t *testing.T) {
	useProcessors(t, 1)
	for valueSize, segments := range map[int]int{100_000: 40, 5 * log.SegmentSize: 8} {
		dir := logOf(t, framesOf(segments, valueSize), 1)
		allocated := bytesAllocatedBy(func() {
			must(t, view.Backward(t.Context(), dir, 0, 0, nil, func(*view.Transaction) error { return nil }))
		})
		if limit := segments * valueSize * 2 / 3; allocated > limit {
			t.Errorf("Backward allocates %d bytes for %d values of %d, want at most %d", allocated, segments, valueSize, limit)
		}
	}
}

func TestBackwardDecodesLittleForNewest(t *testing.T) {
	const records = 3000
	stopAtTenth := func(tx *view.Transaction) error {
		if tx.Rev == records-9 {
			return io.EOF
		}
		return nil
	}
	for _, perSegment := range []int{records, records - 1, records/2 - 1} {
		dir := logOf(t, framesOf(records, 10), perSegment)
		allocated := bytesAllocatedBy(func() {
			if err := view.Backward(t.Context(), dir, 0, records, wantAll, stopAtTenth); err != io.EOF {
				t.Fatalf("Backward() = %v, want the error of its function", err)
			}
		})
		if allocated > log.SegmentSize {
			t.Errorf("segments of %d: Backward allocates %d bytes for ten transactions, want at most %d", perSegment, allocated, log.SegmentSize)
		}
	}
}

// A search without an upper bound takes no preview, so it shows the right answer.
func TestBackwardPreviewChangesNothing(t *testing.T) {
	const records = 800
	for name, change := range map[string]func(frames [][]byte){
		"intact":       func([][]byte) {},
		"damaged":      func(frames [][]byte) { frames[records-64][20]++ },
		"out of order": func(frames [][]byte) { frames[500] = frames[records-10] },
		"truncated":    func(frames [][]byte) { clear(frames[records-100:]) },
	} {
		frames := framesOf(records, 1)
		change(frames)
		for _, perSegment := range []int{records / 2, records/2 - 2} { // The last segment is long or short.
			dir := logOf(t, frames, perSegment)
			list := func(from, to engine.Rev, mayWant view.Filter) (found []string) {
				must(t, view.Backward(t.Context(), dir, from, to, mayWant, func(tx *view.Transaction) error {
					found = append(found, fmt.Sprint(tx.Rev, tx.Offset, len(tx.Writes), tx.Bad))
					return nil
				}))
				return found
			}
			for _, span := range [][2]engine.Rev{{0, records}, {450, records}, {0, records + 30}, {0, engine.Newest}} {
				want := list(span[0], 0, nil)
				if got := list(span[0], span[1], wantAll); !slices.Equal(got, want) {
					t.Errorf("%s, segments of %d: Backward(%v) = %q, want %q", name, perSegment, span, got, want)
				}
			}
		}
	}
}
