package words

import (
	"errors"
	"io"
	"iter"
	"slices"
	"strings"
	"testing"
	"unicode/utf8"
)

// texts renders commands as their words, for comparison.
func texts(commands []Command) [][]string {
	var all [][]string
	for _, c := range commands {
		all = append(all, c.Texts(nil))
	}
	return all
}

func TestSplit(t *testing.T) {
	for _, c := range []struct {
		src  string
		want [][]string
	}{
		{"", nil},
		{" \t ", nil},
		{"get a", [][]string{{"get", "a"}}},
		{"get a\n", [][]string{{"get", "a"}}},
		{"get a\r\nget b\r\n", [][]string{{"get", "a"}, {"get", "b"}}},
		{"get a\r# remark\rget b\r\r\n", [][]string{{"get", "a"}, {"get", "b"}}},
		{"set k 'a\rb'", [][]string{{"set", "k", "a\rb"}}},
		{"a;b;;c", [][]string{{"a"}, {"b"}, {"c"}}},
		{"# all of it", nil},
		{"a # rest; b\nc", [][]string{{"a"}, {"c"}}},
		{"a#b", [][]string{{"a#b"}}},
		{"# don't\na", [][]string{{"a"}}},
		{"'a b' ''", [][]string{{"a b", ""}}},
		{`'a\n"b'`, [][]string{{`a\n"b`}}},
		{`"a b" ""`, [][]string{{"a b", ""}}},
		{`"\n\t\r\\\"\0\x41\xff\u{1F600}"`, [][]string{{"\n\t\r\\\"\x00A\xff😀"}}},
		{`"\b\f\/\u00eb1\ud83d\uDE00"`, [][]string{{"\b\f/ë1😀"}}}, // as JSON has them
		{`'b'"c"d`, [][]string{{"bcd"}}},
		{`set j {"a": [1, "x;  y"], "b": "it's # \"z"} c`, [][]string{{"set", "j", `{"a": [1, "x;  y"], "b": "it's # \"z"}`, "c"}}},
		{"set j {\n \"a\": 1\n}; [ 1 ]\n", [][]string{{"set", "j", "{\n \"a\": 1\n}"}, {"[ 1 ]"}}},
		{"list [a-z]* [1]* {} {x [1", [][]string{{"list", "[a-z]*", "[1]*", "{}", "{x", "[1"}}},
		{"'a\nb'; c", [][]string{{"a\nb"}, {"c"}}},
		{"a\x00b \x00", [][]string{{"a\x00b", "\x00"}}},
		{`list '|' grep ">" x ">"'>' '&'`, [][]string{{"list", "|", "grep", ">", "x", ">>", "&"}}},
		{"a|b x>y x& &x 2>&1", [][]string{{"a|b", "x>y", "x&", "&x", "2>&1"}}},
		{"a # | > &", [][]string{{"a"}}},
	} {
		got, err := Split(nil, c.src, ScriptGrammar)
		if err != nil || !slices.EqualFunc(texts(got), c.want, slices.Equal) {
			t.Errorf("Split(%q) = %q, %v, want %q", c.src, texts(got), err, c.want)
		}
	}
}

func TestSplitErrors(t *testing.T) {
	for _, c := range []struct {
		src    string
		offset int
		open   bool
	}{
		{`a 'b`, 2, true},
		{`a "b`, 2, true},
		{`a "b\`, 2, true},
		{`a "\q"`, 3, false},
		{`a "\x4"`, 3, false},
		{`a "\u{110000}"`, 3, false},
		{`a "\u{D800}"`, 3, false},
		{`a "\u{}"`, 3, false},
		{`a "\ud83dx\u0041"`, 3, false},
		{"a \"\\\n\"", 3, false},
	} {
		_, err := Split(nil, c.src, ScriptGrammar)
		var syntax *SyntaxError
		if !errors.As(err, &syntax) || syntax.Offset != c.offset || syntax.Open != c.open {
			t.Errorf("Split(%q) = %#v, want offset %d, open %v", c.src, err, c.offset, c.open)
		}
	}
}

// A quote within a bare word is an error, which says how to quote the word.
func TestSplitStrayQuotes(t *testing.T) {
	for _, c := range []struct {
		src    string
		offset int
	}{
		{`a; set k it's`, 11},
		{`set k 5"x7"`, 7},
		{`set k 'it'\''s'`, 6},
		{`set 'O'Brien' 0171`, 4},
		{`set 'Anna's mum' 0171`, 15},
		{`set k 'O'Brien's`, 6},
		{"set 'a\nb'c' x", 4},
		{`set k \"a\"`, 7},
		{`set k $'a\nb'`, 7},
		{`set k don't do what he's told`, 9},
		{`del -M don't a`, 10},
		{`get it's; a`, 6},
		{`del user:'a b' -y`, 9},
	} {
		got, err := Split(nil, c.src, ScriptGrammar)
		var syntax *SyntaxError
		if !errors.As(err, &syntax) || syntax.Offset != c.offset || syntax.Hint != strayQuoteHint || syntax.Open {
			t.Errorf("Split(%q) = %q, %#v, want offset %d and a hint", c.src, texts(got), err, c.offset)
		}
	}
}

// Broken JSON is reported at its mistake, and without the advice to quote it, which would store it as text.
func TestSplitBrokenJSON(t *testing.T) {
	for src, offset := range map[string]int{
		"a\nset j {a: \"x  y\"} # b\nc": 9,
		`set j {'a': 1}`:                7,
		`set j {"a":1,}`:                13,
		`set j ["a" "b"]`:               11,
		`set j {"a":1}"b"`:              13,
		`set j {"a":1`:                  6,
		"set j {\"a\":1\nget j":         13,
	} {
		_, err := Split(nil, src, ScriptGrammar)
		var syntax *SyntaxError
		if !errors.As(err, &syntax) || syntax.Offset != offset || syntax.Hint == strayQuoteHint || !strings.HasPrefix(syntax.Reason, "invalid JSON: ") {
			t.Errorf("Split(%q) = %#v, want invalid JSON at offset %d", src, err, offset)
		}
	}
}

// What hands data on in the shell is no word of a script, unless it is quoted.
func TestSplitRefusesShellWords(t *testing.T) {
	for _, c := range []struct {
		src    string
		offset int
		word   string
	}{
		{"list | sort", 5, "|"},
		{"mset a 1 > 2", 9, ">"},
		{"mset a 1 >> 2", 9, ">>"},
		{"a; list >f", 8, ">"},
		{"list >>f", 5, ">>"},
		{"list |sort", 5, "|"},
		{">", 0, ">"},
		{"watch &", 6, "&"},
		{"watch &\r\n", 6, "&"},
		{"watch &; a", 6, "&"},
		{"set & 1", 4, "&"},
		{"a 'b\nc' |", 8, "|"},
	} {
		got, err := Split(nil, c.src, ScriptGrammar)
		var syntax *SyntaxError
		if !errors.As(err, &syntax) || syntax.Offset != c.offset || syntax.ShellOnly != c.word || syntax.Open {
			t.Errorf("Split(%q) = %q, %#v, want offset %d, word %q", c.src, texts(got), err, c.offset, c.word)
		}
	}
}

func TestSplitRedirects(t *testing.T) {
	for _, c := range []struct {
		src    string
		kind   Redirect
		target string
		bad    bool
	}{
		{src: "list | sort -r; wc", kind: ToPipe, target: "sort -r; wc"},
		{src: "list > 'a b'", kind: ToFile, target: "a b"},
		{src: "list >>f # note", kind: AddFile, target: "f"},
		{src: "list a|b", kind: ToOutput},
		{src: "list |", bad: true},
		{src: "list >", bad: true},
		{src: "> f", bad: true},
		{src: "list > a b", bad: true},
	} {
		got, err := Split(nil, c.src, ShellGrammar)
		switch {
		case c.bad && err == nil:
			t.Errorf("Split(%q) = %v, want an error", c.src, got)
		case !c.bad && (err != nil || len(got) != 1 || got[0].Redirect != c.kind || got[0].Target != c.target):
			t.Errorf("Split(%q) = %v, %v, want %v to %q", c.src, got, err, c.kind, c.target)
		}
	}
}

// The place of a word is the source it was made of.
func TestWordPlaces(t *testing.T) {
	const src = `set  'a b'"c" d;get e`
	got, err := Split(nil, src, ScriptGrammar)
	if err != nil {
		t.Fatal(err)
	}
	var places []string
	for _, c := range got {
		for _, w := range c.Words {
			places = append(places, src[w.Start:w.End])
		}
	}
	want := []string{"set", `'a b'"c"`, "d", "get", "e"}
	if !slices.Equal(places, want) {
		t.Errorf("places of %q = %q, want %q", src, places, want)
	}
}

// Any text in the escapes of the shell splits into the one word it was.
func FuzzSplitQuoted(f *testing.F) {
	for _, s := range []string{"", "a", "a b", "\x00\xff\n\r\t\"'\\", "#x;|>", "日本"} {
		f.Add(s)
	}
	f.Fuzz(func(t *testing.T, s string) {
		var b strings.Builder
		b.WriteByte('"')
		for i := 0; i < len(s); i++ {
			const digits = "0123456789abcdef"
			switch c := s[i]; {
			case c == '"' || c == '\\':
				b.WriteByte('\\')
				b.WriteByte(c)
			case c < ' ' || c >= utf8.RuneSelf:
				b.WriteString(`\x` + digits[c>>4:c>>4+1] + digits[c&15:c&15+1])
			default:
				b.WriteByte(c)
			}
		}
		b.WriteByte('"')
		for _, grammar := range []Grammar{ScriptGrammar, ShellGrammar} {
			got, err := Split(nil, "k "+b.String(), grammar)
			if err != nil || len(got) != 1 || len(got[0].Words) != 2 || got[0].Words[1].Text != s {
				t.Fatalf("Split(%q) = %q, %v, want %q", b.String(), texts(got), err, s)
			}
		}
	})
}

// No text makes Split panic or name a place outside of it, a script reader finds
// the same commands line by line, and what a script takes the shell takes alike.
func FuzzScriptIsSplit(f *testing.F) {
	for _, s := range []string{"a b\nc", "'a\nb' c\n\"\\\"\n\"", "# '\nx", "a;b\r\n", "a\r#'\r'b\r'\rc\nd\re", "\"\\", "a |b", "a >b", "a &", "a b&|>", "a {\n\"x\": [1]\n}b '\n'", "a {\"it's\":1}#", "a {\nb [1", "! a", "!a '\nb'"} {
		f.Add(s)
	}
	f.Fuzz(func(t *testing.T, src string) {
		whole, err := Split(nil, src, ScriptGrammar)
		var syntax *SyntaxError
		if errors.As(err, &syntax) {
			if syntax.Offset < 0 || syntax.Offset >= len(src) {
				t.Fatalf("Split(%q): offset %d outside", src, syntax.Offset)
			}
			return
		}
		var lines [][]string
		for c, err := range all("s", strings.NewReader(src)) {
			if err != nil {
				t.Fatalf("Script(%q): %v, Split had no error", src, err)
			}
			lines = append(lines, c.Texts(nil))
		}
		if !slices.EqualFunc(lines, texts(whole), slices.Equal) {
			t.Fatalf("Script(%q) = %q, Split = %q", src, lines, texts(whole))
		}
		atShell, err := Split(nil, src, ShellGrammar)
		if slices.ContainsFunc(whole, func(c Command) bool { return src[c.Words[0].Start] == '!' }) {
			return // at the shell, the rest of that line is for sh, and a quote in it opens nothing
		}
		if errors.As(err, &syntax) && syntax.Open {
			return // JSON may go on there
		}
		if err != nil || !slices.EqualFunc(texts(atShell), texts(whole), slices.Equal) {
			t.Fatalf("Split(%q) at the shell = %q, %v, in a script %q", src, texts(atShell), err, texts(whole))
		}
	})
}

// all yields what Next returns.
func all(name string, r io.Reader) iter.Seq2[ScriptCommand, error] {
	return func(yield func(ScriptCommand, error) bool) {
		for s := NewScript(name, r); ; {
			c, err := s.Next()
			if err == io.EOF || !yield(c, err) || errors.Is(err, errBroken) {
				return
			}
		}
	}
}

func TestScriptPositions(t *testing.T) {
	const src = "a\n\n  b; c 'x\ny'; d\ne \"\\q\"\nf\ng {\n\"x\": 'no'\n}\nh it's\ni {\n\"x\": \"y\"\n} j\nk {"
	var got []string
	for c, err := range all("file", strings.NewReader(src)) {
		if err != nil {
			got = append(got, err.Error())
			continue
		}
		got = append(got, c.Position().String()+" "+c.Words[0].Text)
	}
	want := []string{
		"file:1:1 a", "file:3:3 b", "file:3:6 c", "file:4:5 d", `file:5:4: unknown escape "\\q" in "…"`, "file:6:1 f",
		"file:7:1 g", "file:8:1 x:", "file:9:1 }", "file:10:5: a quote inside a word", "file:11:1 i", "file:14:1 k",
	}
	if !slices.Equal(got, want) {
		t.Errorf("Script(%q) = %q, want %q", src, got, want)
	}
}

// A line has no limit, in quotes or out of them.
func TestScriptLongLines(t *testing.T) {
	long := strings.Repeat("v", 4<<20)
	for _, src := range []string{"set k " + long, "set k '" + long + "'", "set k \"" + long + "\"\n"} {
		n := 0
		for c, err := range all("s", strings.NewReader(src)) {
			if err != nil {
				t.Fatal(err)
			}
			if n++; len(c.Words) != 3 || c.Words[2].Text != long {
				t.Errorf("Script: the long word has %d bytes, want %d", len(c.Words[2].Text), len(long))
			}
		}
		if n != 1 {
			t.Errorf("Script yielded %d commands, want 1", n)
		}
	}
}

var errBroken = errors.New("broken")

// An error of the reader is not the end of the script.
func TestScriptReadError(t *testing.T) {
	var got error
	for _, err := range all("s", io.MultiReader(strings.NewReader("a\nb"), &failing{errBroken})) {
		got = err
	}
	if !errors.Is(got, errBroken) {
		t.Errorf("Script over a failing reader ended with %v, want %v", got, errBroken)
	}
}

type failing struct{ err error }

func (f *failing) Read([]byte) (int, error) { return 0, f.err }

func TestBadEscapeInJSONIsNotQuoted(t *testing.T) {
	_, err := Split(nil, `set pw {"p":"ab\uncle9"}`, ScriptGrammar)
	if err == nil || !strings.Contains(err.Error(), "invalid escape sequence") || strings.Contains(err.Error(), "ncle") {
		t.Errorf("Split() = %v, want an error without the text", err)
	}
}
