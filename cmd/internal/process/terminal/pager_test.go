package terminal

import (
	"strings"
	"testing"
)

func TestFitsScreen(t *testing.T) {
	screen := Streams{Width: func() int { return 10 }, Height: func() int { return 3 }}
	for output, want := range map[string]bool{
		"0123456789\n0123456789\n":      true,
		Red + "0123456789\x1b[0m\nab\n": true,
		"a\n\nb\n":                      false,
		"東京都渋谷区\na\n":                   false,
		"a\tbc\nd\n":                    true,
		"a\tb\tc\nd\n":                  false,
		strings.Repeat("a", 1000):       false,
	} {
		p := pager{Streams: screen}
		if got := p.fitsScreen([]byte(output)); got != want {
			t.Errorf("fitsScreen(%q) = %v, want %v", output, got, want)
		}
	}
}

// BusyBox reads these letters as options wherever they stand in LESS.
func TestLessOptionsSuitBusyBox(t *testing.T) {
	p := pager{LookupEnv: func(string) (string, bool) { return "", false }}
	if options := p.lessOptions(forRows); strings.ContainsAny(options, "MS") {
		t.Errorf("lessOptions() = %q, want neither M nor S", options)
	}
}
