package cmd

import (
	"path/filepath"
	"strings"
	"testing"
)

// log shows a few lines of each change, and does not compare large values, unless one revision is asked for.
func TestLogLimitsLinesPerKey(t *testing.T) {
	for lines, isCompared := range map[int]bool{100: true, 20_000: false} {
		db := filepath.Join(t.TempDir(), "t.kv")
		atTerminal(t, 80, nil, db, "set", "k", strings.Repeat("same\n", lines))
		atTerminal(t, 80, nil, db, "set", "k", strings.Repeat("same\n", lines)+strings.Repeat("added\n", 50))
		out, _ := atTerminal(t, 80, nil, db, "log")
		if strings.Count(out, "\n") > 15 || strings.Contains(out, "more lines: log 2 shows all") != isCompared {
			t.Errorf("log of a value of %d lines = %q, want a few lines, compared: %t", lines, out, isCompared)
		}
		if out, _ := atTerminal(t, 80, nil, db, "log", "2"); strings.Count(out, "added") != 50 {
			t.Errorf("log 2 of a value of %d lines = %q, want all 50 added lines", lines, out)
		}
	}
}
