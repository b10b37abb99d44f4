package format

import (
	"strings"
	"testing"
)

func TestPrettyLineIsCheap(t *testing.T) {
	var rows prettyRows
	var line []byte
	cells := []string{"東京 ", "  7", "two  gaps  ", "   "}
	allocations := testing.AllocsPerRun(10, func() { line = rows.appendLine(line[:0], cells) })
	if want := "東京 " + gap + "  7" + gap + "two  gaps\n"; string(line) != want || allocations > 1 {
		t.Errorf("appendLine() = %q with %v allocations, want %q with at most 1", line, allocations, want)
	}
}

func TestScrollingKeepsColumns(t *testing.T) {
	columns := []Column{{Name: "first", Kind: Int}, {Name: "second", Kind: Int}}
	for canScroll, want := range map[bool]string{true: "first  second\n    1       2\n", false: "first\n    1\n"} {
		var out strings.Builder
		o := Options{Mode: Pretty, Width: 8, Scroll: func() bool { return canScroll }}
		if err := WriteRow(&out, o, columns, 1, 2); err != nil || out.String() != want {
			t.Errorf("with Scroll() = %v: wrote %q, %v, want %q", canScroll, &out, err, want)
		}
	}
}
