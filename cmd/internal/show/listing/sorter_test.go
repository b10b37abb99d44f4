package listing

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"testing"

	"kvsh/engine"
	"kvsh/format/field"
	"kvsh/scripts/search"
)

// TestLawRadixSortIsAStableSort: the sorter and the spill give the order of a stable sort by field.SortKey.Compare.
func TestLawRadixSortIsAStableSort(t *testing.T) {
	kinds := []func(r *rand.Rand) string{
		func(r *rand.Rand) string { return "" },
		func(r *rand.Rand) string {
			return fmt.Sprint(r.IntN(5)-2, []string{"", ".0", "e0", "e-999", "e999"}[r.IntN(5)])
		},
		func(r *rand.Rand) string { return fmt.Sprint(r.NormFloat64()) },
		func(r *rand.Rand) string { return fmt.Sprint(1<<53 + r.Int64N(20)) },
		func(r *rand.Rand) string { return fmt.Sprintf("2026-01-01T00:00:0%d.%dZ", r.IntN(2), r.IntN(30)) },
		func(r *rand.Rand) string { return "x" + strings.Repeat("\x00", r.IntN(20)) + "\xff"[:r.IntN(2)] },
		func(r *rand.Rand) string { return fmt.Sprint(strings.Repeat("long ", 1+60*r.IntN(2)), r.IntN(99)) },
	}
	search.Rounds(t, 30, func(t *testing.T, r *rand.Rand) {
		s := sorter{columns: []keyColumn{{direction: field.Direction(r.IntN(3))}, {direction: field.Direction(r.IntN(3))}}}
		mixes := [2][]int{r.Perm(len(kinds))[:1+r.IntN(4)], r.Perm(len(kinds))[:1+r.IntN(4)]}
		rows := make([][]sortValue, r.IntN(chunkLen+1000))
		want := make([]int, len(rows))
		for i := range rows {
			for _, mix := range mixes {
				v := field.Value{Kind: field.Text, Raw: []byte(kinds[mix[r.IntN(len(mix))]](r))}
				rows[i] = append(rows[i], sortValue{key: field.NewSortKey(v, field.Ascending), value: v})
			}
			s.add(&engine.Entry{Key: strconv.Itoa(i)}, rows[i])
			want[i] = i
		}
		slices.SortStableFunc(want, func(a, b int) int {
			if order := rows[a][0].key.Compare(&rows[b][0].key, s.columns[0].direction); order != 0 {
				return order
			}
			return rows[a][1].key.Compare(&rows[b][1].key, s.columns[1].direction)
		})
		for place, it := range s.sort() {
			if it.index != want[place] {
				t.Fatalf("place %d has row %d (%.40q), want row %d (%.40q)",
					place, it.index, rows[it.index][0].value.Raw, want[place], rows[want[place]][0].value.Raw)
			}
		}
		spilled := newSpill([]field.Direction{s.columns[0].direction, s.columns[1].direction}, false, false)
		defer spilled.sorter.Close()
		if err := spilled.takeOver(t.Context(), &s); err != nil {
			t.Fatal(err)
		}
		var got []int
		for e, err := range spilled.firstEntries(t.Context(), nil, 0) {
			if err != nil {
				t.Fatal(err)
			}
			row, _ := strconv.Atoi(e.Key)
			got = append(got, row)
		}
		if !slices.Equal(got, want) {
			t.Fatalf("the order of a spill = %v, want %v", got, want)
		}
	})
}

func TestSpillStopsWhenItIsCanceled(t *testing.T) {
	var s sorter
	s.add(&engine.Entry{Key: "a"}, nil)
	spilled := newSpill(nil, false, false)
	defer spilled.sorter.Close()
	canceled, cancel := context.WithCancel(t.Context())
	cancel()
	if err := spilled.takeOver(canceled, &s); !errors.Is(err, context.Canceled) {
		t.Errorf("takeOver() = %v, want context.Canceled", err)
	}
	if err := spilled.takeOver(t.Context(), &s); err != nil {
		t.Fatal(err)
	}
	var err error
	for _, err = range spilled.firstEntries(canceled, nil, 0) {
	}
	if !errors.Is(err, context.Canceled) {
		t.Errorf("firstEntries() ends with %v, want context.Canceled", err)
	}
}
