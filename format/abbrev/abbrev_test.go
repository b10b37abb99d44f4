package abbrev

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"unicode/utf8"

	"github.com/clipperhouse/displaywidth"

	"kvsh/scripts/search"
)

func TestFit(t *testing.T) {
	for _, c := range []struct{ names, want []string }{
		{[]string{"short", "just:eleven"}, []string{"short", "just:eleven"}},
		{[]string{"abcdefghijklmnop"}, []string{"abcde…lmnop"}},
		{[]string{"abcdefghij:1", "abcdefghij:2"}, []string{"abcde…hij:1", "abcde…hij:2"}},
		{[]string{`"abcdefg X abcdefg"`, "abcdefg_Y_abcdefg"}, []string{`"a…fg X…g"`, "ab…fg_Y…fg"}},
	} {
		if got := Fit(c.names, 11); !slices.Equal(got, c.want) {
			t.Errorf("Fit(%q, 11) = %q, want %q", c.names, got, c.want)
		}
	}
}

// A segment that is only a little too long gets no ellipsis of its own.
func TestEllipsesSaveRoom(t *testing.T) {
	names := []string{"https://mirror.example.org/helper-validator-identifier/-/helper-7.25.9.tgz", "https://mirror.example.org/x"}
	if got, want := Fit(names, 50)[0], "https://mirror.example.org/helper-vali…-7.25.9.tgz"; got != want {
		t.Errorf("Fit(%q, 50) begins with %q, want %q", names, got, want)
	}
}

// Names fit into any width. If they differ in up to three places, wherever those are, 40 columns tell them apart.
func TestNamesStayDistinct(t *testing.T) {
	r := search.Rand(t)
	for range 200 {
		names := []string{""}
		filler := func() string { return strings.Repeat([]string{"x", "世", "e\u0301"}[r.IntN(3)], r.IntN(60)) }
		for range 1 + r.IntN(3) {
			before, after := filler(), filler()
			var longer []string
			for _, name := range names {
				for n := range 3 {
					longer = append(longer, fmt.Sprint(name, before, n, after))
				}
			}
			names = longer
		}
		r.Shuffle(len(names), func(i, j int) { names[i], names[j] = names[j], names[i] })
		width := 1 + r.IntN(80)
		fitted := Fit(names, width)
		for i, name := range fitted {
			if displaywidth.String(name) > width || !utf8.ValidString(name) {
				t.Fatalf("at width %d, %q became %q", width, names[i], name)
			}
			if first := slices.Index(fitted, name); first != i && width >= 40 {
				t.Fatalf("at width %d, both %q and %q became %q", width, names[first], names[i], name)
			}
		}
	}
}
