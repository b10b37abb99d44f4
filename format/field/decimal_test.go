package field

import (
	"bytes"
	"cmp"
	"slices"
	"strings"
	"testing"
)

// TestLawNumbersHaveOneOrder: conditions, lists, sorts and groups agree on which numbers are equal,
// and on which come first.
func TestLawNumbersHaveOneOrder(t *testing.T) {
	// The rows are in ascending order, and the numbers in a row are equal.
	rows := []string{
		"-1e400",
		"-19.99 -19.989999999999998436",
		"0 1e-400 -1e-400",
		"5e-324 6e-324",
		"0.1 0.10000000000000000001 0.10000000000000000555",
		"0.3 0.2999999999999999889",
		"0.30000000000000004 0.3000000000000000444",
		"1 1.0 0.99999999999999999999 1.00000000000000000001",
		"19.989999999999995 19.9899999999999966",
		"19.99 19.990 19.989999999999998436 19.9899999999999967 19.9900000000000002",
		"19.990000000000002 19.9900000000000003",
		"9007199254740992 9007199254740992.5",
		"9007199254740993 9007199254740993.0",
		"9007199254740994 9007199254740993.5",
		"1152921504606846975",
		"1152921504606846976 1152921504606846977.5",
		"1152921504606846977",
		"1152921504606847000",
		"1e400",
		"1" + strings.Repeat("0", 400) + ".5",
	}
	rank := map[string]int{}
	for i, row := range rows {
		for text := range strings.FieldsSeq(row) {
			rank[text] = i
		}
	}

	for a := range rank {
		for b := range rank {
			want := cmp.Compare(rank[a], rank[b])
			x, y, operand := Value{Number, []byte(a)}, Value{Number, []byte(b)}, NewOperand(b, Bare)
			if got, _ := operand.Compare(x); got != want {
				t.Errorf("Compare(%s, %s) = %d, want %d", a, b, got, want)
			}
			if got, _ := operand.Equal(x); got != (want == 0) {
				t.Errorf("Equal(%s, %s) = %v", a, b, got)
			}

			// The first operand is a candidate for any value.
			index := NewOperandIndex()
			index.Add(0, NewOperand("7", Bare))
			index.Add(1, operand)
			if want == 0 && !slices.Contains(index.AppendCandidates(nil, x), 1) {
				t.Errorf("the index does not find %s for %s", b, a)
			}

			k, l := NewSortKey(x, Ascending), NewSortKey(y, Ascending)
			encoded := bytes.Compare(k.AppendOrdered(nil, Ascending), l.AppendOrdered(nil, Ascending))
			if got := k.Compare(&l, Ascending); got != want || encoded != want {
				t.Errorf("%s and %s sort as %d, and encoded as %d, want %d", a, b, got, encoded, want)
			}

			groups := &Groups{class: NumberClass, byName: map[string]*Group{}}
			g, _, _ := groups.Add(x)
			h, _, _ := groups.Add(y)
			if got := g.compare(h); got != want || (g == h) != (want == 0) {
				t.Errorf("the groups of %s and %s compare as %d, want %d", a, b, got, want)
			}
		}
	}
}
