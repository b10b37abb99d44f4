package query

import "testing"

// A question says what would be deleted, in the words of the selection.
func TestDeletionInWords(t *testing.T) {
	for _, c := range []struct {
		n      int64
		sel    Selector
		family string
		want   string
	}{
		{1234567, Selector{}, "", "delete all 1,234,567 keys"},
		{1, Selector{}, "", "delete 1 key"},
		{100, Selector{Limit: 100}, "drafts", "delete 100 keys of family drafts"},
		{1000, Selector{Prefix: "user:"}, "", "delete 1,000 keys with prefix user:"},
		{2, Selector{Pattern: "a*", Suffix: "two words", From: "a", To: "b"}, "", `delete 2 keys matching "a*", with suffix "two words", from a on, before b`},
		{2, Selector{Contains: "x", Regex: "^y"}, "", `delete 2 keys containing x, matching the expression "^y"`},
	} {
		if got := c.sel.DescribeDeletion(c.n, c.family); got != c.want {
			t.Errorf("DescribeDeletion(%d, %+v) = %q, want %q", c.n, c.sel, got, c.want)
		}
	}
}
