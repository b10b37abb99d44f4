package eval

import (
	"fmt"
	"math/rand/v2"
	"reflect"
	"strconv"
	"strings"
	"testing"

	"kvsh/cmd/internal/query/syntax"
	"kvsh/format/field"
	"kvsh/scripts/search"
)

// similarTexts are operands and values that equal or resemble each other in every way that a
// condition knows.
var similarTexts = strings.Split(`0,-0,0E8,3,03,+3,-3,3.0,30,3.1,3.10,3.1000000000000000888, 3.1, 03,31,200,2e2,200 OK,$2.00,a3b1,1500,2025,2026,2026.0,9999,`+
	`1772704800,1772704800000,2026-02,2026-03,2026-03-05,2026/03/05,2026-03-31,2026-12-31,2026-03-05 10:00:00Z,`+
	`2026-03-05T11:00:00+01:00,2026-03-05T10:00:00.000Z,2026-03-05T10:00:00.0005Z,1:10 PM,1:10pm,13:10,13:10:00,9am,9:00,-7d,null,NULL,None,true,True,false,`+
	`ada,bob,ada bob,ada|3,bob;,a*,*b,a?a,a%,%o%,[ab]da,[ab]*,[ab]x,a\da,b* or 31,N/A`, ",")

func listOf(t *testing.T, keyword string, items []string) *syntax.Tree {
	t.Helper()
	return parse(t, "a "+keyword+" ("+strings.Join(items, ",")+")")
}

func TestLawIndexedListTestsLikeEveryItem(t *testing.T) {
	values := []field.Value{{}, {Kind: field.Null, Raw: []byte("null")}, {Kind: field.Object, Raw: []byte(`{"a":3}`)}}
	for _, text := range append([]string{""}, similarTexts...) {
		values = append(values, field.Value{Kind: field.String, Raw: []byte(strconv.Quote(text))})
		if field.IsNumber([]byte(text)) {
			values = append(values, field.Value{Kind: field.Number, Raw: []byte(text)})
		}
	}
	search.Run(t, func(t *testing.T, r *rand.Rand) {
		for range 30 {
			// Neighbors are of the same kind, so a narrow choice leaves most items to be found by the index.
			first, width := r.IntN(len(similarTexts)), 1+r.IntN(len(similarTexts))
			items := make([]string, 8+r.IntN(4))
			for i := range items {
				quote := []string{"", "", "", "", `'`, `"`}[r.IntN(6)]
				items[i] = quote + similarTexts[(first+r.IntN(width))%len(similarTexts)] + quote
			}
			tree := listOf(t, []string{"in", "not in"}[r.IntN(2)], items)
			list, unindexed := tree.Tests[0], *tree.Tests[0]
			unindexed.Index = nil
			if list.Index == nil {
				t.Fatalf("%q has no index", list.Text)
			}
			for _, v := range values {
				var got, want Outcome
				worker, merged, each := NewMachine(tree), newObservations(tree), NewMachine(tree)
				worker.compare(t.Context(), list, &v, &got)
				merged.Merge(&worker.Seen)
				each.compare(t.Context(), &unindexed, &v, &want)
				if want.Caveat == field.NoCaveat { // only a caveat can be risky
					want.isRisky = got.isRisky
				}
				if !reflect.DeepEqual(got, want) {
					t.Fatalf("%s in %q = %+v, want %+v", v.Raw, items, got, want)
				}
				if got, want := merged.Tests[0].Terms, each.Seen.Tests[0].Terms; !reflect.DeepEqual(got, want) {
					t.Fatalf("%s in %q matched %v, want %v", v.Raw, items, got, want)
				}
			}
		}
	})
}

func TestLongListComparesFewItems(t *testing.T) {
	layouts := []string{"%d", "0%d", "id-%d", "Ada L%d", `"%d"`, "%d-03-05", "%d-03-05T10:00:00Z", "/page?id=%d", "a%%20%d", "*@%d.org"}
	for _, layout := range layouts {
		var items []string
		for i := range 500 {
			item := fmt.Sprintf(layout, 2000+i)
			if strings.Contains(item, "=") {
				item = "'" + item + "'"
			}
			items = append(items, item)
		}
		list := listOf(t, "in", items).Tests[0]
		for _, valueLayout := range layouts {
			v := field.Value{Kind: field.Text, Raw: fmt.Appendf(nil, valueLayout, 2345)}
			if n := len(new(syntax.Shortlist).Of(list, v)); n > 8 {
				t.Errorf("%s is compared with %d items like %s, want at most 8", v.Raw, n, items[0])
			}
		}
	}
}
