package syncer

import (
	"errors"
	"fmt"
	"hash/maphash"
	"math/rand/v2"
	"os"
	"slices"
	"strconv"
	"testing"

	"kvsh/scripts/search"
)

// TestShortHistories tries every history of up to 3 steps, or KVSH_DEPTH: no law is broken, wherever it ends. With KVSH_PART=0/8
// it tries an eighth of the longest ones. The histories that are at least one step shorter also run on real ends.
func TestShortHistories(t *testing.T) {
	depth, _ := strconv.Atoi(os.Getenv("KVSH_DEPTH"))
	depth = max(depth, 3)
	part, parts := 0, 1
	if s := os.Getenv("KVSH_PART"); s != "" {
		if _, err := fmt.Sscanf(s, "%d/%d", &part, &parts); err != nil {
			t.Fatal(err)
		}
	}
	all := steps(true, true)
	seed := maphash.MakeSeed()
	type path [8]uint8 // a state would take a kilobyte
	known, ended := map[uint64]struct{}{}, map[uint64]struct{}{}
	level := make([]path, 1)
	edges := 0
	for d := range depth {
		var next []path
		for i, p := range level {
			if d+1 == depth && i%parts != part {
				continue
			}
			begin := world{now: start}
			for _, j := range p[:d] {
				all[j].do(&begin)
				begin.normalize()
			}
			for j := range all {
				w := begin
				if !all[j].do(&w) {
					continue
				}
				edges++
				w.normalize()
				h := maphash.Comparable(seed, w)
				if _, ok := known[h]; ok {
					continue
				}
				known[h] = struct{}{}
				p[d] = uint8(j)
				if d+1 < depth {
					next = append(next, p)
					if part > 0 {
						continue // the first part checks it
					}
					checkHistory(t, world{now: start}.withRealEnds(), all, p[:d+1], "real ends")
				}
				w.stop()
				w.normalize()
				h = maphash.Comparable(seed, w)
				if _, ok := ended[h]; ok {
					continue
				}
				ended[h] = struct{}{}
				if w.finish() != "" {
					t.Fatalf("%s, after%s", w.violation, describe(all, p[:d+1]))
				}
			}
		}
		t.Logf("%d steps: %d histories end in %d states, of which %d differ for what follows", d+1, edges, len(known), len(ended))
		level = next
	}
}

// realEndEvery says that one in so many random histories also runs on real ends. There it costs about six times as much.
const realEndEvery = 10

// TestLongHistories: random histories of up to 30 steps break no law.
func TestLongHistories(t *testing.T) {
	kinds := [][]step{steps(false, false), steps(true, false), steps(false, true), steps(true, true)}
	search.Rounds(t, 15, func(t *testing.T, r *rand.Rand) {
		for n := range 1000 {
			all := kinds[r.IntN(len(kinds))]
			begin := world{now: start}
			if r.IntN(2) == 0 { // clocks that are wrong all the time
				begin.skewed = true
				for i := range begin.sites {
					begin.sites[i].skew = int64(r.IntN(7)-3) * hour
				}
			}
			path := make([]uint8, 5+r.IntN(26))
			for i := range path {
				path[i] = uint8(r.IntN(len(all)))
			}
			skews := []int64{begin.sites[0].skew / hour, begin.sites[1].skew / hour, begin.sites[2].skew / hour}
			setting := fmt.Sprintf("clocks %d hours ahead", skews)
			checkHistory(t, begin, all, path, setting)
			switch n % (2 * realEndEvery) {
			case 0:
				checkHistory(t, begin.withRealEnds(), all, path, setting+" and real ends")
			case realEndEvery:
				withSmallestBatches(func() { checkHistory(t, begin.withRealEnds(), all, path, setting+", real ends and batches of one key") })
			}
		}
	})
}

// TestRareHistories: histories that random tests need millions of tries to find break no law.
func TestRareHistories(t *testing.T) {
	all := steps(true, true)
	for _, h := range []struct {
		skews [copies]int64
		steps []string
	}{
		// 1 overwrites a write that it has seen, while its clock is far behind.
		{[copies]int64{0, -3, 0}, []string{"0 sets 0", "0 syncs with 1, killed after 0", "1 sets 0"}},
		// 1 loses a write, takes an earlier one instead, and loses that too. Its next write must count more than all of them.
		{[copies]int64{-2, -3, 1}, []string{
			"2 sets 0", "1 syncs with 2, killed after 3", "1 sets 0 for an hour", "1 syncs with 2, killed after 2", "1 loses key 0 to the disk, and is repaired",
			"0 sets 0", "0 syncs with 1, killed after 3", "1 loses key 0 to the disk, and is repaired", "1 sets 0",
		}},
	} {
		w := world{now: start, skewed: true}
		for i, skew := range h.skews {
			w.sites[i].skew = skew * hour
		}
		var path []uint8
		for _, name := range h.steps {
			path = append(path, uint8(slices.IndexFunc(all, func(s step) bool { return s.name == name })))
		}
		setting := fmt.Sprintf("clocks %d hours ahead", h.skews)
		checkHistory(t, w, all, path, setting)
		checkHistory(t, w.withRealEnds(), all, path, setting+" and real ends")
	}
}

// withSmallestBatches runs f with limits that even two keys exceed.
func withSmallestBatches(f func()) {
	defer func(threshold, perRange, perCall int) {
		loaderThreshold, keysPerRange, maxKeys = threshold, perRange, perCall
	}(loaderThreshold, keysPerRange, maxKeys)
	loaderThreshold, keysPerRange, maxKeys = 0, 1, 1
	f()
}

// checkHistory runs the steps in path from an initial world. If a law is broken, it ends the test with the shortest history that
// it can find. setting describes the initial world.
func checkHistory(t *testing.T, initial world, all []step, path []uint8, setting string) {
	t.Helper()
	run := func(path []uint8) error {
		w := initial
		for _, i := range path {
			all[i].do(&w)
		}
		w.stop()
		if w.finish() != "" {
			return errors.New(w.violation)
		}
		return nil
	}
	if err := run(path); err != nil {
		path, err = search.Shrink(path, err, run)
		t.Fatalf("%v, with %s, after%s", err, setting, describe(all, path))
	}
}
