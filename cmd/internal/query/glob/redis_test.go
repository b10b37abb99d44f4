package glob

import "testing"

// The tests of package server also compare random patterns with Redis itself.
func TestMatchRedisDiffersFromMatch(t *testing.T) {
	for _, c := range []struct {
		pattern, key string
		want         bool
	}{
		{"?", "é", false},
		{"??", "é", true},
		{"*\xa9", "é", true},
		{"[z-a]", "m", true},
		{"[!a]", "a", true},
		{"[!a]", "b", false},
		{"[]]", "]", false},
	} {
		pattern, key := []byte(c.pattern), []byte(c.key)
		if got := MatchRedis(t.Context(), pattern, key); got != c.want {
			t.Errorf("MatchRedis(%q, %q) = %v, want %v", pattern, key, got, c.want)
		}
		if got := Match(t.Context(), pattern, key); got == c.want {
			t.Errorf("Match(%q, %q) = %v, want %v", pattern, key, got, !c.want)
		}
	}
}
