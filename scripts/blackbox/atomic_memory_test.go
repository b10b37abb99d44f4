//go:build linux

package blackbox

import (
	"fmt"
	"strings"
	"testing"
)

// An atomic script needs memory in proportion to the bytes that it leaves to commit, however many
// lines it has.
func TestAtomicScriptMemory(t *testing.T) {
	const maxMemory = 150 << 20
	value := strings.Repeat("v", 1000)
	for _, c := range []struct {
		name        string
		lines, keys int
		line        func(i int) string
	}{
		{"short lines", 300_000, 300_000, func(i int) string { return fmt.Sprintf("set k%d v", i) }},
		{"one growing value", 700, 1, func(int) string { return "set --append k " + value }},
	} {
		var script strings.Builder
		for i := range c.lines {
			fmt.Fprintln(&script, c.line(i))
		}
		d := newDB(t)
		r := runWatched(t, d.command(t.Context(), "-q", "--atomic"), strings.NewReader(script.String()))
		if r.code != 0 || r.memory > maxMemory {
			t.Errorf("%s: exit %d with %d MiB, want 0 with at most %d: %s", c.name, r.code, r.memory>>20, maxMemory>>20, short(r.stderr))
		}

		commits := strings.Count(d.must(t, "", "log", "--oneline"), "\n")
		if keys := d.count(t, "k"); keys != c.keys || commits != 1 {
			t.Errorf("%s: %d keys in %d commits, want %d in 1", c.name, keys, commits, c.keys)
		}
	}
}
