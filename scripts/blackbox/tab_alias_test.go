//go:build linux

package blackbox

import (
	"path/filepath"
	"strings"
	"testing"

	"kvsh/scripts/testenv"
)

// Other shells complete the words after an alias, but never offer the alias itself.
func TestTabAfterAlias(t *testing.T) {
	testenv.Slow(t)
	d := newDB(t)
	d.must(t, "", "set", "zebra", "1")
	for _, sh := range tabShells {
		t.Run(sh.name, func(t *testing.T) {
			p := sit(t, &sh, filepath.Dir(string(d)))
			for typed, want := range map[string]string{
				"put ze":                 "put zebra",
				"delete --exa":           "delete --exact",
				"snapshot create --hist": "snapshot create --history",
				"stat":                   "stats",
			} {
				if got := strings.Join(p.run("kvsh "+typed+"\t"), " "); got != want {
					t.Errorf("%s and Tab gives %q, want %q", typed, got, want)
				}
			}
		})
	}
}
