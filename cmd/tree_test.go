package cmd

import (
	"fmt"
	"strconv"
	"strings"
	"testing"

	"kvsh/cmd/namespace"
	"kvsh/repl/words"
	"kvsh/scripts/search"
)

// Whatever the keys are, the namespaces on each level of a tree hold every key that has
// names there once, and a name without * holds the keys that begin with it.
func TestTreeCountsEveryKey(t *testing.T) {
	r := search.Rand(t)
	for range 20 {
		names := []int{5, 60, 3000}[r.IntN(3)] // in one place
		keys := map[string]bool{}
		for range 1 + r.IntN(4000) {
			key := "k" + fmt.Sprintf("%x", r.IntN(names)) + "g"
			for range r.IntN(3) {
				key += ":" + string(rune('g'+r.IntN(5))) + strings.Repeat("1", r.IntN(2))
			}
			keys[key] = true
		}
		tree := namespace.NewTree(":", "")
		for key := range keys { // in any order
			tree.Add(key, 1)
		}
		top := int64(0)
		for _, row := range tree.Rows() {
			if row.Level == 1 {
				top += row.Keys
			}
			want := int64(0)
			literal, isSpace := strings.CutSuffix(row.Pattern, "*")
			for key := range keys {
				if key == literal || isSpace && strings.HasPrefix(key, literal) {
					want++
				}
			}
			if !strings.Contains(literal, "*") && strings.HasSuffix(literal, ":") && row.Keys != want {
				t.Fatalf("%s has %d keys, want %d", strconv.Quote(row.Pattern), row.Keys, want)
			}
		}
		if top != int64(len(keys)) {
			t.Fatalf("the first level has %d keys, want %d", top, len(keys))
		}
	}
}

// Whatever the keys are, list finds as many for each pattern of a tree as the tree says.
func TestTreeCountsAsList(t *testing.T) {
	r := search.Rand(t)
	for n := range 4 {
		db := fmt.Sprint(t.TempDir(), "/", n, ".kv")
		var lines strings.Builder
		for range 1 + r.IntN(300) {
			var key strings.Builder
			for range 1 + r.IntN(4) {
				key.WriteString([]string{"user", "1", "23", "4", "name", "*", "a b"}[r.IntN(7)] + []string{":", ":", ":", "/", ""}[r.IntN(5)])
			}
			fmt.Fprintf(&lines, "set %s x\n", words.Quote(key.String()))
		}
		if code, _, errs := invoke(t, lines.String(), "-q", "-d", db); code != 0 {
			t.Fatal(errs)
		}
		_, tree, _ := invoke(t, "", "-d", db, "tree", "-m", "raw")
		for row := range strings.Lines(tree) {
			pattern, rest, _ := strings.Cut(row, "\t")
			keys, _, _ := strings.Cut(rest, "\t")
			if _, counted, _ := invoke(t, "", "-d", db, "count", pattern); strings.TrimSpace(counted) != keys {
				t.Errorf("tree says that %s has %s keys, and count %s", pattern, keys, counted)
			}
		}
	}
}
