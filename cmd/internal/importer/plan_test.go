package importer

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"kvsh/engine"
	"kvsh/scripts/search"
)

// commitPlan compares text with db, and commits the changes.
func commitPlan(t *testing.T, db engine.Store, text string, o Options, mayBeLarge bool) *Plan {
	t.Helper()
	in := newInput(t, text, o)
	sorted, err := in.Sort(t.Context(), in.Writes(), t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	defer sorted.Close()
	var plan *Plan
	err = db.View(t.Context(), func(tx engine.Tx) error {
		plan, err = sorted.Plan(t.Context(), tx, mayBeLarge)
		if err != nil {
			return err
		}
		for range plan.Writes() {
			break // a consumer may stop early, and start again
		}
		loaded, err := db.Load(t.Context(), plan.Writes(), engine.Replace)
		if loaded.Same > 0 {
			t.Errorf("the plan has %d writes that change nothing", loaded.Same)
		}
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	return plan
}

func randomRecords(r *rand.Rand, families ...string) string {
	var b strings.Builder
	for i := range 1 + r.IntN(12) {
		// The first key lacks p:, because an import refuses to add a prefix that every key has.
		key := []string{"", "q:", "p:"}[r.IntN(min(i+2, 3))] + fmt.Sprint(r.IntN(4))
		b.WriteString(record(families[r.IntN(len(families))], key, fmt.Sprint(r.IntN(2))))
	}
	return b.String()
}

// A plan has the effect and the counts of a plain load. With Delete, it also removes the keys within the prefix and the column
// family that the input lacks, and no others.
func TestLawPlanEqualsLoad(t *testing.T) {
	r := search.Rand(t)
	for range search.Steps(t, 100) {
		o := Options{
			AddPrefix:  []string{"", "p:"}[r.IntN(2)],
			Family:     []string{"", "f"}[r.IntN(2)],
			OnConflict: []engine.OnConflict{engine.Replace, engine.Keep}[r.IntN(2)],
			Delete:     r.IntN(2) == 0,
		}
		before, text := randomRecords(r, "", "f"), randomRecords(r, "", "f")
		if o.Delete {
			text = []string{randomRecords(r, ""), "[]"}[r.IntN(5)/4]
		}

		model := newStore(t, before)
		wantResult, err := model.Load(t.Context(), newInput(t, text, o).Writes(), o.OnConflict)
		if err != nil {
			t.Fatal(err)
		}
		wantResult.Rev = 0
		inInput := map[string]bool{}
		for w := range newInput(t, text, o).Writes() {
			inInput[w.Family+"/"+w.Key] = true
		}
		var want []string
		for _, pair := range contents(t, model) {
			name, _, _ := strings.Cut(pair, "=")
			if o.Delete && !inInput[name] && strings.HasPrefix(name, o.Family+"/"+o.AddPrefix) {
				wantResult.Deleted++
			} else {
				want = append(want, pair)
			}
		}

		db := newStore(t, before)
		plan := commitPlan(t, db, text, o, true)
		if got := contents(t, db); !slices.Equal(got, want) || plan.Result != wantResult {
			t.Fatalf("importing\n%sinto\n%swith %+v = %q, %+v, want %q, %+v", text, before, o, got, plan.Result, want, wantResult)
		}
	}
}

func TestLargePlan(t *testing.T) {
	const keys = 17
	value := strings.Repeat("v", maxPlanBytes/(keys-1))
	var text strings.Builder
	for i := range keys {
		text.WriteString(record("", fmt.Sprint(i), value))
	}
	for _, mayBeLarge := range []bool{false, true} {
		db := newStore(t, record("", "old", "1"))
		plan := commitPlan(t, db, text.String(), Options{Delete: true}, mayBeLarge)
		if got := len(contents(t, db)); got != keys || plan.IsLarge != mayBeLarge {
			t.Errorf("Plan(mayBeLarge: %v) leaves %d keys, and IsLarge = %v; want %d keys", mayBeLarge, got, plan.IsLarge, keys)
		}
	}
}
