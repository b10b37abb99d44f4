package format

import (
	"bytes"
	"math/rand/v2"
	"regexp"
	"strconv"
	"strings"
	"testing"
	"unicode/utf8"

	"kvsh/scripts/search"
	"kvsh/scripts/testenv"
)

func TestQuote(t *testing.T) {
	for _, c := range []struct{ in, want string }{
		{"", `""`},
		{"plain", `"plain"`},
		{"two words", `"two words"`},
		{"a\tb\nc\rd", `"a\tb\nc\rd"`},
		{"\x00" + "1", `"\01"`},
		{`say "x\y"`, `"say \"x\\y\""`},
		{"\x1b[31m", `"\x1b[31m"`},
		{"\x7f", `"\x7f"`},
		{"\xff\xfe", `"\xff\xfe"`},
		{"ends in \xe2\x82", `"ends in \xe2\x82"`},
		{"naïve 日本 😀", `"naïve 日本 😀"`},
		{"\u0085", `"\u{85}"`},
		{"\u00a0", `"\u{a0}"`},
		{"abc\u202ecba", `"abc\u{202e}cba"`},
		{"\u200b\ufeff", `"\u{200b}\u{feff}"`},
		{"\u3164", `"\u{3164}"`},
		{"\U000e0041", `"\u{e0041}"`},
		{"\U0010ffff", `"\u{10ffff}"`},
		{"\ufffd", `"` + "\ufffd" + `"`},   // a replacement character that was put there is text
		{"\xed\xa0\x80", `"\xed\xa0\x80"`}, // a surrogate is not
	} {
		got := Quote([]byte(c.in))
		if got != c.want {
			t.Errorf("Quote(%q) = %s, want %s", c.in, got, c.want)
		}
		if back := unquote(t, got); string(back) != c.in {
			t.Errorf("%s is read as %q, want %q", got, back, c.in)
		}
	}
}

// unquote reads a literal as the shell does.
func unquote(t testing.TB, literal string) []byte {
	t.Helper()
	// Go writes two of the escapes in another way.
	escape := regexp.MustCompile(`\\(\\|"|0|u\{[0-9a-f]+\})`)
	text, err := strconv.Unquote(escape.ReplaceAllStringFunc(literal, func(e string) string {
		switch e[1] {
		case '0':
			return `\x00`
		case 'u':
			digits := e[3 : len(e)-1]
			return `\U` + strings.Repeat("0", 8-len(digits)) + digits
		}
		return e
	}))
	if err != nil {
		t.Fatalf("%s is no literal: %v", literal, err)
	}
	return []byte(text)
}

func TestWord(t *testing.T) {
	for _, c := range []struct{ in, want string }{
		{"", `""`},
		{"user:1", "user:1"},
		{"a/b.c-d_e@f%g+h,i=j", "a/b.c-d_e@f%g+h,i=j"},
		{"日本", "日本"},
		{"-n", `"-n"`},
		{"#x", `"#x"`},
		{"a b", `"a b"`},
		{"a;b", `"a;b"`},
		{"a|b", `"a|b"`},
		{"it's", `"it's"`},
		{`a\b`, `"a\\b"`},
		{"*", `"*"`},
		{"$x", `"$x"`},
		{"\xff", `"\xff"`},
		{"é\xff", `"é\xff"`},
		{"\u3164", `"\u{3164}"`},
	} {
		if got := Word([]byte(c.in)); got != c.want {
			t.Errorf("Word(%q) = %s, want %s", c.in, got, c.want)
		}
	}
}

func TestSafe(t *testing.T) {
	for _, c := range []struct{ in, want string }{
		{"", ""},
		{`get "a\x00": key not found`, `get "a\x00": key not found`},
		{"é 日本", "é 日本"},
		{"a\x1b]0;title\a", `a\x1b]0;title\x07`},
		{"one\ntwo", `one\ntwo`},
		{"\u202e\xff", `\u{202e}\xff`},
	} {
		got := Safe(c.in)
		if got != c.want {
			t.Errorf("Safe(%q) = %q, want %q", c.in, got, c.want)
		}
		if again := Safe(got); again != got {
			t.Errorf("Safe(Safe(%q)) = %q, want %q", c.in, again, got)
		}
	}
}

// Any bytes, quoted, are one line that is safe and reads back equal.
func TestQuoteAnyBytes(t *testing.T) {
	rnd := search.Rand(t)
	for range testenv.SizeFor(t, 5000, 20000) {
		checkQuote(t, randomBytes(rnd, 40))
	}
}

func FuzzQuote(f *testing.F) {
	f.Add([]byte("plain"))
	f.Add([]byte("\x00\x1b\xff\u202e\\\"😀"))
	f.Fuzz(checkQuote)
}

func checkQuote(t *testing.T, b []byte) {
	t.Helper()
	q := Quote(b)
	checkSafe(t, b, q)
	if strings.Contains(q, "\n") {
		t.Errorf("Quote(%q) = %q, want one line", b, q)
	}
	if back := unquote(t, q); !bytes.Equal(back, b) {
		t.Errorf("Quote(%q) is read as %q", b, back)
	}
	if w := Word(b); w != q && w != string(b) {
		t.Errorf("Word(%q) = %q, want it bare or quoted", b, w)
	}
	checkSafe(t, b, Word(b))
	checkSafe(t, b, Safe(string(b)))
}

// checkSafe fails if out, made from in, holds anything that a terminal would
// not show as itself. Line feeds are allowed.
func checkSafe(t *testing.T, in []byte, out string) {
	t.Helper()
	if !utf8.ValidString(out) {
		t.Errorf("output for %q is not UTF-8: %q", in, out)
	}
	for _, r := range out {
		if r != '\n' && (r < ' ' || (r >= 0x7f && r < 0xa0) || (r >= 0x202a && r <= 0x202e) || (r >= 0x2066 && r <= 0x2069) || r == 0x200b) {
			t.Errorf("output for %q holds %U: %q", in, r, out)
			return
		}
	}
}

// randomBytes returns up to limit bytes in which text, escapes, controls and
// broken UTF-8 all come often.
func randomBytes(rnd *rand.Rand, limit int) []byte {
	parts := []string{"a", "Z", "0", " ", "\\", "\"", "'", ",", "\n", "\r", "\r\n", "\t", "\x00", "\x1b[0m", "\x7f", "é", "日", "😀", "\u202e", "\u0301", "\u200d", "\xff", "\xe2\x82", "\u0085", "=", "{", "-"}
	n := rnd.IntN(limit + 1)
	b := make([]byte, 0, n+8)
	for len(b) < n {
		if rnd.IntN(4) == 0 {
			b = append(b, byte(rnd.Uint32()))
		} else {
			b = append(b, parts[rnd.IntN(len(parts))]...)
		}
	}
	return b[:n]
}
