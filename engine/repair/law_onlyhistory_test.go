package repair_test

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"kvsh/engine"
	"kvsh/engine/disk/log"
	"kvsh/engine/internal/testhook"
	"kvsh/engine/local"
	"kvsh/engine/repair"
	"kvsh/engine/vfs"
	"kvsh/scripts/search"
)

// flushWithinSegment flushes the log as maintenance does, without beginning a new segment.
func (w *world) flushWithinSegment() {
	w.logf("flush")
	w.with(w.path, func(db *local.DB) error { return testhook.InternalsOf(db).Flush(w.t.Context()) })
}

// recordEnds returns 0 and the offsets at which the records of a segment end.
func (w *world) recordEnds(path string, segment *log.Segment) []int {
	ends := []int{0}
	w.must(log.Walk(w.t.Context(), vfs.At(vfs.OS, path), []*log.Segment{segment}, nil, func(p *log.Piece) error {
		ends = append(ends, int(p.End))
		return nil
	}))
	return ends
}

func (w *world) segments(path string) []*log.Segment {
	segments, _, err := log.List(vfs.At(vfs.OS, path))
	w.must(err)
	return segments
}

// damageSegment damages a span of a random segment. The span often begins or ends between records.
func (w *world) damageSegment(r *rand.Rand, path string) {
	segments := w.segments(path)
	if len(segments) == 0 {
		return
	}
	segment := segments[r.IntN(len(segments))]
	name := segment.File()
	data, ends := w.load(path, name), w.recordEnds(path, segment)
	offset := func() int { return min(ends[r.IntN(len(ends))]+r.IntN(2)*r.IntN(30), len(data)) }
	a, b := offset(), offset()
	from, to := min(a, b), max(a, b)

	kinds := []string{"remove", "cut", "zero the rest of", "zero", "scramble", "splice", "repeat", "overwrite", "flip"}
	kind := kinds[r.IntN(len(kinds))]
	w.logf("%s %s: bytes %d to %d of %d", kind, name, from, to, len(data))
	switch kind {
	case "remove":
		w.must(os.Remove(filepath.Join(path, name)))
		return
	case "cut":
		data = data[:to]
	case "zero the rest of":
		clear(data[from:])
	case "zero":
		clear(data[from:to])
	case "scramble":
		for i := from; i < to; i++ {
			data[i] = byte(r.Uint32())
		}
	case "splice":
		data = slices.Delete(data, from, to)
	case "repeat":
		data = slices.Concat(data[:to], data[from:])
	case "overwrite":
		copy(data[from:], w.load(path, segments[r.IntN(len(segments))].File()))
	case "flip":
		if from < len(data) {
			data[from] ^= 1 << r.IntN(8)
		}
	}
	w.storeDamaged(path, name, data)
}

func affectsOnlyHistory(faults []repair.Fault) bool {
	return len(faults) > 0 && !slices.ContainsFunc(faults, func(f repair.Fault) bool { return !f.OnlyHistory })
}

// If every fault affects only history, a repair loses no current value.
func TestLawOnlyHistoryLosesNoValue(t *testing.T) {
	repairs := 0
	search.Rounds(t, 12, func(t *testing.T, r *rand.Rand) {
		w := newWorld(t)
		defer os.RemoveAll(w.root)
		w.sizes = mergingSizes
		w.sizes.Segment = []int64{200, 500, 16 << 10}[r.IntN(3)]
		for range 2 + r.IntN(4) {
			w.truth = w.commitRandom(r, w.path, w.truth)
		}
		w.flushWithinSegment()
		for range r.IntN(5) {
			w.truth = w.commitRandom(r, w.path, w.truth)
		}

		history := slices.Clip(w.steps)
		for range 20 {
			w.steps = history
			path := w.copyOf(w.path)
			for range 1 + r.IntN(2) {
				w.damageSegment(r, path)
			}
			if r.IntN(5) == 0 {
				w.damage(r, path)
			}
			report, err := repair.Check(t.Context(), nil, path, false)
			if err != nil || !affectsOnlyHistory(report.Faults) {
				continue
			}
			repairs++
			w.repairAnyway(path, repair.Options{})
			if got, _ := w.read(path); !maps.Equal(got, w.truth.newest()) {
				w.must(fmt.Errorf("only history is affected by %q, but a repair leaves %v, want %v", &report.Faults[0], got, w.truth.newest()))
			}
		}
	})
	if repairs == 0 {
		t.Error("no damage has affected only history")
	}
}

// A clone of a clone has records of two origins other than its own, as does the replica of a
// repaired database. The origin changes right after the damaged history.
func TestRepairKeepsOtherOriginAfterDamagedHistory(t *testing.T) {
	w := newWorld(t)
	moveToClone := func() {
		clone := w.newPath("clone")
		w.with(w.path, func(db *local.DB) error { return db.Clone(t.Context(), clone) })
		w.path = clone
	}
	w.write("a")
	w.write("b")
	w.compact(time.Hour)
	moveToClone()
	w.write("c")
	moveToClone()
	w.changeRecord(log.HistoryDir, 2, func(frame []byte) { frame[len(frame)-1]++ })

	if plan := w.repair(w.path, repair.Options{}); plan == nil || plan.LossN != 0 {
		t.Errorf("the plan is %+v, want a repair without loss", plan)
	}
}

func TestRepairDropsBytesBeforeFirstRecord(t *testing.T) {
	w := newWorld(t)
	w.write("k")
	w.compact(time.Hour)
	name := w.segments(w.path)[0].File()
	w.storeDamaged(w.path, name, append([]byte("junk"), w.load(w.path, name)...))
	if plan := w.repair(w.path, repair.Options{}); plan == nil || plan.LossN != 0 {
		t.Errorf("the plan is %+v, want a repair without loss", plan)
	}
}

// The segment has six records, of which three are in the tables.
func TestOnlyHistoryDependsOnWhereDamageEnds(t *testing.T) {
	w := newWorld(t)
	var staleMark []byte
	for i, key := range strings.Fields("a b c d e f") {
		w.write(key)
		if i == 2 {
			w.flushWithinSegment()
			staleMark = w.load(w.path, log.MarkFile)
		}
	}
	segment := w.segments(w.path)[0]
	ends := w.recordEnds(w.path, segment)

	for _, test := range []struct {
		name                string
		lastZeroed, lastRev engine.Rev // The zeros begin at revision 2.
		hasStaleMark        bool
		want                bool
	}{
		{"up to the last flushed record", 3, 6, false, true},
		{"one record further", 4, 6, false, false},
		{"up to the end", 6, 6, false, false},
		{"beyond a stale MARK", 6, 6, true, false},
		{"up to MARK", 3, 3, true, true},
		{"and the last record is missing", 2, 5, false, false},
	} {
		path := w.copyOf(w.path)
		data := w.load(path, segment.File())[:ends[test.lastRev]]
		clear(data[ends[1]:ends[test.lastZeroed]])
		w.storeDamaged(path, segment.File(), data)
		if test.hasStaleMark {
			w.store(path, log.MarkFile, staleMark)
		}
		if faults := checkTest(t, path, false).Faults; affectsOnlyHistory(faults) != test.want {
			t.Errorf("zeros %s: Check finds %+v, want only history: %t", test.name, faults, test.want)
		}
	}
}
