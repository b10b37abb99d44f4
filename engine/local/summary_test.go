package local

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"reflect"
	"slices"
	"strings"
	"testing"

	"kvsh/engine"
	"kvsh/engine/disk/table"
	"kvsh/engine/disk/view"
	"kvsh/engine/internal/fixture"
	"kvsh/scripts/search"
)

// A summary and a filtered watch agree with a full read of a large commit, whether its tables still
// exist, are being merged, or have been compacted.
func TestLawSummaryEqualsFullRead(t *testing.T) {
	const keys, loads = 2000, 7
	families := []string{"", ".notes", "f"}
	search.Rounds(t, 4, func(t *testing.T, r *rand.Rand) {
		db := openTest(t, fixture.Dir(t), Options{sizes: ingestSizes})
		checkUpTo := func(newest engine.Rev) {
			for rev := engine.Rev(1); rev <= newest; rev++ {
				filter := &view.KeyFilter{Family: families[r.IntN(3)]}
				filter.Range.Prefix = jobKey(r.IntN(keys))[:4+r.IntN(5)]
				if r.IntN(3) == 0 {
					filter.Range.Match = func(key []byte) bool { return bytes.HasSuffix(key, []byte("7")) }
				}
				checkSummary(t, db, rev, filter)
				checkSummary(t, db, rev, nil)
			}
		}

		for load := range loads {
			value := &fixture.Cell{Value: fmt.Sprint(load)}
			writes := map[string]*fixture.Cell{fixture.UserKey("last"): value}
			for _, family := range families {
				shareOfDeletes := []float64{0, 0, 0.002, 0.5, 1}[r.IntN(5)]
				for i := r.IntN(keys); i < keys; i++ {
					ikey := string(table.AppendKey(nil, family, jobKey(i)))
					writes[ikey] = value
					if r.Float64() < shareOfDeletes {
						writes[ikey] = nil
					}
				}
			}
			checkUpTo(mustLoad(t, db, writes))
		}
		if err := db.Compact(t.Context(), CompactOptions{}); err != nil {
			t.Fatal(err)
		}
		checkUpTo(loads)
	})
}

func checkSummary(t *testing.T, db *DB, rev engine.Rev, filter *view.KeyFilter) {
	t.Helper()
	selected := slices.DeleteFunc(watchedWrites(t, db, rev, nil), func(w engine.Write) bool {
		if filter == nil {
			return engine.IsReserved(w.Family)
		}
		isInRange := w.Family == filter.Family && strings.HasPrefix(w.Key, filter.Range.Prefix)
		return !isInRange || (filter.Range.Match != nil && !filter.Range.Match([]byte(w.Key)))
	})
	if filter != nil {
		if got := watchedWrites(t, db, rev, filter); !reflect.DeepEqual(got, selected) {
			t.Fatalf("Watch of revision %d with %+v = %d writes, want %d", rev, filter, len(got), len(selected))
		}
	}

	const maxNames = 3
	var got, want view.Summary
	counts := map[bool]int64{}
	for _, w := range selected {
		counts[w.Delete]++
		if counts[w.Delete] <= maxNames {
			want.First = append(want.First, engine.Write{Family: w.Family, Key: w.Key, Delete: w.Delete})
		}
	}
	want.Sets, want.Deletes = counts[false], counts[true]
	err := db.View(t.Context(), func(tx engine.Tx) (err error) {
		got, err = tx.(view.Summarizer).Summarize(rev, filter, maxNames)
		return err
	})
	if !reflect.DeepEqual(got, want) || err != nil {
		t.Fatalf("Summarize(%d, %+v) = %+v, %v, want %+v", rev, filter, got, err, want)
	}
}

// watchedWrites returns the writes that Watch yields for one revision. The result is never nil.
func watchedWrites(t *testing.T, db *DB, rev engine.Rev, keys *view.KeyFilter) []engine.Write {
	t.Helper()
	writes := []engine.Write{}
	for commit, err := range db.WatchWith(t.Context(), rev-1, WatchOptions{Keys: keys}) {
		if err != nil {
			t.Fatal(err)
		}
		for w, err := range commit.Writes {
			if err != nil {
				t.Fatal(err)
			}
			writes = append(writes, w)
		}
		break
	}
	return writes
}
