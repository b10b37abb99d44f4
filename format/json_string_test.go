package format

import (
	"encoding/json"
	"strings"
	"testing"
)

// A character is escaped in the same way at any offset, whatever comes before it.
func TestAppendJSONAtEveryOffset(t *testing.T) {
	for _, special := range []string{`"`, `""`, `\`, "\n", "\x00", "\x7f", "é", "\u202e", "😀"} {
		for _, filler := range []string{"x", `a":`} {
			for n := range 140 {
				text := strings.Repeat(filler, n) + special + `"name":"Ada"`[:n%13]
				want := `["`
				for _, c := range text {
					alone := AppendJSON(nil, []byte(string(c)))
					want += string(alone[1 : len(alone)-1])
				}
				got := AppendJSON([]byte("["), []byte(text))
				var decoded string
				if err := json.Unmarshal(got[1:], &decoded); err != nil || decoded != text {
					t.Fatalf("AppendJSON(%q) decodes as %q, %v", text, decoded, err)
				}
				if string(got) != want+`"` {
					t.Fatalf(`AppendJSON(%q) = %s, want %s"`, text, got, want)
				}
			}
		}
	}
}
