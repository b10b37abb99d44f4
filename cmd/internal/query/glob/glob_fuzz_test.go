package glob

import (
	"path"
	"strings"
	"testing"
	"unicode/utf8"
)

// FuzzGlob compares Match with path.Match, and checks that neither Cut nor an Index loses a match.
func FuzzGlob(f *testing.F) {
	f.Add(`a*[b-d]?\*`, "axxcé*")
	f.Add(`*[^a]b`, "ccb")
	f.Fuzz(func(t *testing.T, pattern, key string) {
		got := Match(t.Context(), []byte(pattern), []byte(key))
		if !Match(t.Context(), []byte(Escape(key)), []byte(key)) {
			t.Fatalf("%q does not match its escaped form", key)
		}
		if Check([]byte(pattern)) != nil {
			return
		}
		var index Index
		index.Add(0, []byte(pattern))
		prefix, _ := Cut([]byte(pattern))
		if got && (!strings.HasPrefix(key, prefix) || len(index.AppendCandidates(nil, []byte(key))) == 0) {
			t.Fatalf("the prefix or the index of %q loses %q", pattern, key)
		}
		// In path.Match, a star stops at a slash, and can end within a character. Only ^ negates a set.
		differs := strings.ContainsFunc(pattern+key, func(r rune) bool { return r == '/' || r == '!' || r >= utf8.RuneSelf })
		if want, err := path.Match(pattern, key); err == nil && !differs && got != want {
			t.Fatalf("Match(%q, %q) = %v, want %v", pattern, key, got, want)
		}
	})
}
