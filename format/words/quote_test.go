package words

import (
	"slices"
	"strings"
	"testing"

	"kvsh/scripts/search"
)

// Escape reads eight bytes at a time, and must treat a byte alike at every position.
func TestEscapeAtEveryPosition(t *testing.T) {
	escape := func(text string) string {
		return string(Escape(nil, text, '"', '\\', func(dst []byte, _ string) []byte { return append(dst, '?') }))
	}
	const plain = " !#[]~ !#[]~ !#[]~"
	for c := range 256 {
		one, shown := string([]byte{byte(c)}), "?"
		if c >= ' ' && c <= '~' && c != '"' && c != '\\' {
			shown = one
		}
		for at := range len(plain) {
			text, want := plain[:at]+one+plain[at:], plain[:at]+shown+plain[at:]
			if got := escape(text); got != want {
				t.Fatalf("Escape(%q) = %q, want %q", text, got, want)
			}
		}
	}
}

func TestFileAt(t *testing.T) {
	for src, want := range map[string]string{"list > fi": "fi", "list >>'a b": "a b", "list > ": "", "list >>": ""} {
		if file, start, ok := FileAt(src); file != want || start != 7 || !ok {
			t.Errorf("FileAt(%q) = %q, %d, %t, want %q, 7, true", src, file, start, ok, want)
		}
	}
	for _, src := range []string{"", "list fi", "list > file ", "list | sort > fi", "get '>' fi"} {
		if file, _, ok := FileAt(src); ok {
			t.Errorf("FileAt(%q) = %q, want no file", src, file)
		}
	}
}

func TestAt(t *testing.T) {
	for _, c := range []struct {
		src    string
		before []string
		word   string
		start  int
		ok     bool
	}{
		{"", nil, "", 0, true},
		{"ge", nil, "ge", 0, true},
		{"get ", []string{"get"}, "", 4, true},
		{"get us", []string{"get"}, "us", 4, true},
		{"get 'a b", []string{"get"}, "a b", 4, true},
		{"get x'a b", nil, "", 0, false},
		{`get "a\x41`, []string{"get"}, "aA", 4, true},
		{`get "a\x4`, nil, "", 0, false},
		{"get 'a\nb", []string{"get"}, "a\nb", 4, true},
		{"get {", []string{"get"}, "{", 4, true},
		{"get [1", []string{"get"}, "[1", 4, true},
		{"get a; ", nil, "", 7, true},
		{"get a;l", nil, "l", 6, true},
		{"get a\n", nil, "", 6, true},
		{"get a # b", nil, "", 0, false},
		{"# b", nil, "", 3, false},
		{"list | gr", nil, "", 0, false},
		{"list > fi", nil, "", 0, false},
	} {
		before, word, start, ok := At(c.src)
		if !slices.Equal(before, c.before) || word != c.word || ok != c.ok || (ok && start != c.start) {
			t.Errorf("At(%q) = %q, %q, %d, %v, want %q, %q, %d, %v", c.src, before, word, start, ok, c.before, c.word, c.start, c.ok)
		}
	}
}

func TestQuote(t *testing.T) {
	for _, c := range []struct{ text, want string }{
		{"", "''"},
		{"user:1", "user:1"},
		{"a/b.c-d_e@f%g+h,i=j", "a/b.c-d_e@f%g+h,i=j"},
		{"日本", "日本"},
		{"#x", "'#x'"},
		{"a b", "'a b'"},
		{"$x|;*", "'$x|;*'"},
		{"it's", `"it's"`},
		{`a\b`, `'a\b'`},
		{"a\nb", `"a\nb"`},
		{"\x00\x1b1\xff", `"\0\x1b1\xff"`},
		{"abc\u202ecba", `"abc\u{202e}cba"`},
		{`{"a":1}`, `'{"a":1}'`},
	} {
		if got := Quote(c.text); got != c.want {
			t.Errorf("Quote(%q) = %s, want %s", c.text, got, c.want)
		}
	}
}

// Any text, quoted, is one word that stands for the text, and that a terminal shows as
// it is, however the word was begun.
func FuzzReplace(f *testing.F) {
	for _, s := range []string{"", "a", "a b", "\x00\xff\n\r\t\"'\\", "#x;|>", "日本", "-x", "user:", "\u202e", "\u200d\x8d", "👩\u200d\u2800", "خ\u200c\u061c"} {
		f.Add(s)
	}
	f.Fuzz(checkReplace)
}

func TestReplaceAnyBytes(t *testing.T) {
	random := search.Rand(t)
	parts := []string{"a", "Z", "0", " ", "\\", "\"", "'", "\n", "\r", "\t", "\x00", "\x1b[0m", "\x7f", "é", "日", "\u202e", "\u0301", "\xff", "\xe2\x82", "\u0085", "{", "-"}
	for range 5000 {
		var b strings.Builder
		for range random.IntN(10) {
			b.WriteString(parts[random.IntN(len(parts))])
		}
		checkReplace(t, b.String())
	}
}

func checkReplace(t *testing.T, text string) {
	t.Helper()
	for _, typed := range []string{"", "x", "'", `"`} {
		word := Replace(typed, text, false)
		got, err := Split(nil, "k "+word, ShellGrammar)
		if err != nil || len(got) != 1 || len(got[0].Words) != 2 || got[0].Words[1].Text != text {
			t.Errorf("Replace(%q, %q) = %s, which splits into %q, %v", typed, text, word, texts(got), err)
		}
		if !IsPlain(word) {
			t.Errorf("Replace(%q, %q) = %q, which a terminal does not show as it is", typed, text, word)
		}
		open := Replace(typed, text, true)
		if before, got, _, ok := At("k " + open); !ok || len(before) != 1 || got != text {
			t.Errorf("Replace(%q, %q, open) = %s, which is the word %q, %v", typed, text, open, got, ok)
		}
	}
}

func TestShared(t *testing.T) {
	for _, c := range []struct {
		texts []string
		want  string
	}{
		{nil, ""},
		{[]string{"abc"}, "abc"},
		{[]string{"abc", "abd", "ab"}, "ab"},
		{[]string{"世", "丗"}, ""}, // they share their first byte
		{[]string{"x", "y"}, ""},
	} {
		if got := Shared(c.texts); got != c.want {
			t.Errorf("Shared(%q) = %q, want %q", c.texts, got, c.want)
		}
	}
}
