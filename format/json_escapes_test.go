package format

import (
	"bytes"
	"encoding/json"
	"fmt"
	"testing"
	"unicode/utf16"

	"kvsh/format/words"
	"kvsh/scripts/search"
)

func TestReadable(t *testing.T) {
	for value, want := range map[string]string{
		`{"Jos\u00e9": "\u6771\u4EAC"}`:     `{"José": "東京"}`,
		`["a\/b", "\ud83d\ude00"]`:          `["a/b", "😀"]`,
		`"\ud83d\udc69\u200d\ud83d\udcbb"`:  "\"👩\u200d💻\"",
		`"\\u00e9 \\\u00e9"`:                `"\\u00e9 \\é"`,
		`"\ud83d\u00e9"`:                    `"\ud83dé"`,
		`"\u0022 \u005c \u000a \n \ude00"`:  "",
		`"a\u202eb \u009b \u007f a\u200db"`: "",
		`C:\u00e9`:                          "",
		`{"cut": "\u00e9`:                   "",
		`"\u00e9\ud83d\u00`:                 "",
		`"\`:                                "",
	} {
		if want == "" {
			want = value
		}
		if got := Readable([]byte(value)); string(got) != want {
			t.Errorf("Readable(%s) = %s, want %s", value, got, want)
		}
	}
}

// However a string is escaped, resolving it gives the same JSON, and Readable nothing that a terminal
// would not show.
func TestResolvedEscapesAreTheSameJSON(t *testing.T) {
	r := search.Rand(t)
	alphabet := []rune("au0/\\\"\n\x1b\x7fé東😀👩\u200d\u200cم\u202e\u00a0\ufffd")
	for range search.Steps(t, 2000) {
		text, value := "", []byte{'"'}
		for range r.IntN(10) {
			c := alphabet[r.IntN(len(alphabet))]
			text += string(c)
			if words.IsPrintable(c) && r.IntN(2) == 0 {
				quoted, _ := json.Marshal(string(c))
				value = append(value, quoted[1:len(quoted)-1]...)
				continue
			}
			for _, unit := range utf16.Encode([]rune{c}) {
				value = fmt.Appendf(value, `\u%04x`, unit)
			}
		}
		value = append(value, '"')
		for _, resolved := range [][]byte{Readable(value), Unescaped(value)} {
			var got string
			if err := json.Unmarshal(resolved, &got); err != nil || got != text {
				t.Fatalf("%s becomes %s, which is %q, %v, want %q", value, resolved, got, err, text)
			}
		}
		if !words.IsPlain(Readable(value)) {
			t.Fatalf("Readable(%s) = %q, which a terminal does not show as it is", value, Readable(value))
		}
		if bytes.Contains(Unescaped(value), []byte(`\u202e`)) {
			t.Fatalf("Unescaped(%s) = %s, which a search for U+202E would miss", value, Unescaped(value))
		}
	}
}
