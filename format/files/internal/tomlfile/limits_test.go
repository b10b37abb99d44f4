package tomlfile

import (
	"strings"
	"testing"
)

func countNodes(n *node) int {
	count := len(n.children)
	for _, child := range n.children {
		count += countNodes(child)
	}
	return count
}

// Unless a name is repeated, a text has as many items as its tree has nodes.
func TestCountItems(t *testing.T) {
	for _, text := range []string{
		"a = 1.5\r\nb.c = 07:32:00.5\n[d . 'e.f']\n[g]\n",
		"a = [ # it's, [a]\n 1.5,\n [], [[2]], {}, # c\n]\nb = 1",
		"a = {b.c = [1.5, {d = 2.5}], e.f = {},\n g = 1.5}",
		`a = ["x,\"", "\\", '\', "", '', "#", 1]`,
		`a = ["""x","" \""" """", '''y,''''', """""", 1]`,
	} {
		root, err := parse([]byte(text))
		if err != nil {
			t.Fatalf("parse(%q): %v", text, err)
		}
		if got, want := countItems([]byte(text)), countNodes(root); got != want {
			t.Errorf("countItems(%q) = %d, want %d", text, got, want)
		}
	}
}

func TestItemLimit(t *testing.T) {
	for _, c := range []struct {
		name, text string
		isRefused  bool
	}{
		{"at the limit", "a = [" + strings.Repeat("1.5,", maxItems-1) + "]", false},
		{"above the limit", "a = [" + strings.Repeat("1.5,", maxItems) + "]", true},
		{"tables", strings.Repeat("[[a]]\n", maxItems+1), true},
		{"a small file", "a = [" + strings.Repeat("1,", maxItems+1) + "]", false},
		{"a long string", "a = '" + strings.Repeat(",.=[", maxItems) + "'", false},
	} {
		if got := exceededLimit([]byte(c.text)); (got != "") != c.isRefused {
			t.Errorf("exceededLimit(%s) = %q, want a refusal: %v", c.name, got, c.isRefused)
		}
	}
}
