package field

import (
	"encoding/json"
	"testing"
)

// Text decodes a string as encoding/json does, even if the string is not valid Unicode.
func TestTextAgreesWithUnmarshal(t *testing.T) {
	for _, quoted := range []string{
		`"a\nb"`, `"\u00e9\/"`, `"\ud83d\ude00"`, `"\ud800"`, `"\ud800x"`, `"\ud800\n"`, `"\ud800\u0041"`, `"\udc00\ud800"`, "\"\\t\xff\"", "\"\\t\xe2\x82\"",
	} {
		var want string
		if err := json.Unmarshal([]byte(quoted), &want); err != nil {
			t.Fatal(err)
		}
		if got := Parse([]byte(quoted)).Text(); string(got) != want {
			t.Errorf("Parse(%q).Text() = %q, want %q", quoted, got, want)
		}
	}
}
