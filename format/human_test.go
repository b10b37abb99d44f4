package format

import "testing"

func TestPlural(t *testing.T) {
	for _, c := range []struct {
		n          int64
		noun, want string
	}{{0, "key", "0 keys"}, {1, "key", "1 key"}, {2, "table entry", "2 table entries"}, {1, "table entry", "1 table entry"}} {
		if got := Plural(c.n, c.noun); got != c.want {
			t.Errorf("Plural(%d, %q) = %q, want %q", c.n, c.noun, got, c.want)
		}
	}
}
