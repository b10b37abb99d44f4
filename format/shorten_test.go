package format

import "testing"

// If one value is the start of the other, their first difference lies beyond its last byte.
func TestChangeAtEndFitsAnyWidth(t *testing.T) {
	const value = "abcdefghijklmnopqrstuvwxyz"
	for width := 1; width <= len(value); width++ {
		before, after := Change([]byte(value), []byte(value+"1"), width)
		if Width(before) > width || Width(after) > width {
			t.Errorf("Change() = %q, %q, want at most %d columns each", before, after, width)
		}
	}
}

func TestChangeStartsAtWholeCharacter(t *testing.T) {
	const start = "ääääääääääääääääääää"
	before, after := Change([]byte(start+"x"), []byte(start+"y"), 9)
	if before != "…ääx" || after != "…ääy" {
		t.Errorf("Change() = %q, %q, want …ääx and …ääy", before, after)
	}
}
