package listing

import (
	"strings"
	"testing"

	"kvsh/format/field"
)

func TestTextEvidence(t *testing.T) {
	tooLong := strings.Repeat("x", 65)
	five := field.IntSortKey(5)
	for _, c := range []struct {
		texts                           string // separated by |
		provesOrder, mixed, isAboveFive bool
	}{
		{texts: "16a", provesOrder: true, isAboveFive: true},
		{texts: "16a|13,5|NA", isAboveFive: true},
		{texts: "16a|" + tooLong},
		{texts: "16a|5b"},
		{texts: "16a|1,200"},
		{texts: "16a|500g"},
		{texts: "1/15/26|2/20/26", provesOrder: true},
		{texts: "1/2/26|2/1/26"},
		{texts: "-$10|-$20", mixed: true},
		{texts: "($10)|$20", mixed: true},
		{texts: "$2M|$9K", mixed: true},
		{texts: "$2 K|$9K"},
		{texts: "1.2.3-alpha|1.2.4-beta"},
	} {
		var e textEvidence
		for text := range strings.SplitSeq(c.texts, "|") {
			e.add(field.Value{Kind: field.Text, Raw: []byte(text)})
		}
		if got := e.provesOrder(); got != c.provesOrder {
			t.Errorf("provesOrder(%s) = %v, want %v", c.texts, got, c.provesOrder)
		}
		if got := e.hasSignsOrMixedUnits(); got != c.mixed {
			t.Errorf("hasSignsOrMixedUnits(%s) = %v, want %v", c.texts, got, c.mixed)
		}
		if got := e.areAllAbove(&five); got != c.isAboveFive {
			t.Errorf("areAllAbove(%s, 5) = %v, want %v", c.texts, got, c.isAboveFive)
		}
	}
}
