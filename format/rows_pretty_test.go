package format

import "testing"

func TestPrettyLineIsCheap(t *testing.T) {
	var rows prettyRows
	var line []byte
	cells := []string{"東京 ", "  7", "two  gaps  ", "   "}
	allocations := testing.AllocsPerRun(10, func() { line = rows.appendLine(line[:0], cells) })
	if want := "東京 " + gap + "  7" + gap + "two  gaps\n"; string(line) != want || allocations > 1 {
		t.Errorf("appendLine() = %q with %v allocations, want %q with at most 1", line, allocations, want)
	}
}
