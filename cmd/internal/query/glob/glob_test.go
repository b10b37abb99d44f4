package glob

import "testing"

func TestGlob(t *testing.T) {
	for _, c := range []struct {
		pattern, key string
		want         bool
	}{
		{"*", "", true},
		{"*", "a/b:c\n", true},
		{"a", "a", true},
		{"a", "ab", false},
		{"a*", "a", true},
		{"a*c", "abc", true},
		{"a*c", "acb", false},
		{"*a*a*", "aa", true},
		{"*a*a*", "a", false},
		{"?", "é", true},
		{"?", "\xff", true},
		{"?", "ab", false},
		{"?", "", false},
		{"[a-c]x", "bx", true},
		{"[a-c]x", "dx", false},
		{"[!a-c]", "d", true},
		{"[^a-c]", "a", false},
		{"[]]", "]", true},
		{"[a-]", "-", true},
		{`[\]]`, "]", true},
		{`\*`, "*", true},
		{`\*`, "a", false},
		{"[à-é]", "è", true},
		{"*\xff", "a\xff", true},
		{"\xff", "\xfe", false},
	} {
		if err := Check([]byte(c.pattern)); err != nil {
			t.Errorf("Check(%q) = %v", c.pattern, err)
		}
		if got := Match(t.Context(), []byte(c.pattern), []byte(c.key)); got != c.want {
			t.Errorf("Match(%q, %q) = %v, want %v", c.pattern, c.key, got, c.want)
		}
	}
	for _, pattern := range []string{"[", "[a", `\`, "[]", `[a\`} {
		if Check([]byte(pattern)) == nil {
			t.Errorf("Check(%q) has no error", pattern)
		}
	}
}
