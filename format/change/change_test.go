package change

import (
	"fmt"
	"runtime"
	"slices"
	"strings"
	"testing"

	"kvsh/format"
	"kvsh/scripts/search"
)

func plainView(width int) *View {
	same := func(text string) string { return text }
	return &View{Width: width, Removed: same, Added: same}
}

func TestLines(t *testing.T) {
	filler := strings.Repeat("and so on, ", 10)
	for _, c := range []struct{ before, after, want string }{
		{`{"db":{"port":1},"2fa":true}`, `{"db":{"port":2},"2fa":false}`, "    db.port  1 -> 2\n    2fa      true -> false"},
		{`{"a":1,"b":"x"}`, `{"a":"1","c.d":""}`, "    a      1 -> \"1\"\n  - b      x\n  + \"c.d\"  \"\""},
		{`{"a":[1,2,{"n":3}]}`, `{"a":[0,1,2,{"n":4}]}`, "  + a.0    0\n    a.3.n  3 -> 4"},
		{`{"a":"é","b":[1]}`, "{\n \"b\": [ 1 ],\n \"a\": \"\\u00e9\"\n}", ""},
		{`{"a":1,"a":2}`, `{"a":3,"a":2}`, `    {"a":1,"a":2} -> {"a":3,"a":2}`},
		{`["\ud800"]`, `["\ud801"]`, `    0  "\ud800" -> "\ud801"`},
		{"a\nb\nc\nd\n", "a\nB\nc\n\nd\n", "    line 2  b -> B\n  + line 4  \"\""},
		{"a\nb\n", "a\nb", "    final newline  yes -> no"},
		{"one " + filler + "two", "1 " + filler + "2", "    one and so… -> 1 and so…\n    … on, two -> … on, 2"},
	} {
		got := strings.Join(plainView(60).Lines(Parts([]byte(c.before), []byte(c.after))), "\n")
		if got != c.want {
			t.Errorf("from %q to %q:\n%s\nwant:\n%s", c.before, c.after, got, c.want)
		}
	}
}

// However long a value is, each word that was changed is on the screen, and no line is wider than the terminal.
func TestEveryDifferenceIsShown(t *testing.T) {
	r := search.Rand(t)
	for range 200 {
		before := make([]string, 1+r.IntN(60))
		for i := range before {
			before[i] = fmt.Sprintf("w%d", i)
		}
		after := slices.Clone(before)
		for i := r.IntN(len(after)); i < len(after); i += 4 + r.IntN(20) {
			after[i] = fmt.Sprintf("new%dx", i)
		}
		layout := []struct{ open, separator, close string }{{"", " ", ""}, {"", "\n", "\n"}, {`["`, `","`, `"]`}, {`{"a":"`, " ", `"}`}}[r.IntN(4)]
		text := func(words []string) []byte {
			return []byte(layout.open + strings.Join(words, layout.separator) + layout.close)
		}
		lines := plainView(60).Lines(Parts(text(before), text(after)))
		screen := strings.Join(lines, "\n")
		for i := range after {
			if after[i] != before[i] && !strings.Contains(screen, after[i]) {
				t.Fatalf("from %q to %q, %s is not shown:\n%s", text(before), text(after), after[i], screen)
			}
		}
		if slices.ContainsFunc(lines, func(line string) bool { return format.Width(line) > 60 }) {
			t.Fatalf("a line is wider than 60 columns:\n%s", screen)
		}
	}
}

// Showing a change allocates at most five times the size of the values, and the first difference is on the screen.
func TestLargeValuesNeedLittleMemory(t *testing.T) {
	const size = 1_000_000
	for name, layout := range map[string]struct{ open, filler, close string }{
		"binary":        {"", "\x00\xff\n", ""},
		"long line":     {"", "a b ", ""},
		"many lines":    {"", "a\n", ""},
		"many elements": {`[`, `"",`, `]`},
		"deep JSON":     {strings.Repeat("[", 40), `"` + strings.Repeat("a", 1000) + `",`, strings.Repeat("]", 40)},
	} {
		filler := strings.Repeat(layout.filler, size/len(layout.filler))
		before := []byte(layout.open + filler + `"old"` + layout.close)
		after := []byte(layout.open + filler + `"new"` + layout.close)
		view := plainView(200)
		var start, end runtime.MemStats
		runtime.ReadMemStats(&start)
		screen := strings.Join(view.Lines(view.Parts(before, after)), "\n")
		runtime.ReadMemStats(&end)
		if used := end.TotalAlloc - start.TotalAlloc; used > 5*2*size {
			t.Errorf("%s: allocated %d bytes for two values of %d", name, used, size)
		}
		if !strings.Contains(screen, "old") || !strings.Contains(screen, "new") {
			t.Errorf("%s: the difference is not shown:\n%.500s", name, screen)
		}
	}
}

// The screen shows the last of several differences, or says that it does not.
func TestLaterDifferencesAreNotHidden(t *testing.T) {
	for _, c := range []struct {
		open, filler, close string
		count               int
		isShown             bool
	}{
		{"", "\n1\n", "", 50_000, true},
		{"[", ",1", "]", 100_000, true},
		{"", " a ", "", 30_000, true},
		{"", "\n1\n", "", 500_000, false},
		{"[", ",1", "]", 500_000, false},
		{"", " a ", "", 500_000, false},
		{"", "\x00", "", 1000, false},
	} {
		value := func(word string) []byte {
			return fmt.Appendf(nil, `%s"%s1"%s,"%[2]s2"%[4]s`, c.open, word, strings.Repeat(c.filler, c.count), c.close)
		}
		view := plainView(80)
		screen := strings.Join(view.Lines(view.Parts(value("old"), value("new"))), "\n")
		if strings.Contains(screen, "new2") != c.isShown || strings.Contains(screen, "only the first difference") == c.isShown {
			t.Errorf("with %d times %q between two differences, the screen is:\n%s", c.count, c.filler, screen)
		}
	}
}

// Applying the hunks to one sequence gives the other, also beyond maxEdits.
func TestHunksTurnOneSequenceIntoTheOther(t *testing.T) {
	r := search.Rand(t)
	random := func(limit int) []string {
		words := make([]string, r.IntN(limit))
		for i := range words {
			words[i] = string(rune('a' + r.IntN(3)))
		}
		return words
	}
	for round := range 1000 {
		limit := 12
		if round < 5 {
			limit = 5 * maxEdits
		}
		a, b := random(limit), random(limit)
		got := slices.Clone(a)
		for _, h := range slices.Backward(findHunks(a, b)) {
			got = slices.Replace(got, h.oldStart, h.oldEnd, b[h.newStart:h.newEnd]...)
		}
		if !slices.Equal(got, b) {
			t.Fatalf("the hunks turn %q into %q, want %q", a, got, b)
		}
	}
}
