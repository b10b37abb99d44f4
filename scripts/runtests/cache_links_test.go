package main

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"kvsh/scripts/testenv"
)

// A stale binary would let a broken change pass, and the cache key depends on how this version of Go calls its linker.
func TestCacheLinksReusesOnlyUnchangedBinaries(t *testing.T) {
	testenv.Slow(t)
	script, err := filepath.Abs("../cache-links.sh")
	if err != nil {
		t.Fatal(err)
	}
	cache := t.TempDir()
	dir := module(t, map[string]string{"a_test.go": `package a
import "testing"
func TestWord(t *testing.T) { t.Log("word:", word) }
`})
	for _, step := range []struct {
		name, word, ldflags, want string
		isLinked                  bool
	}{
		{"first run", "one", "", "one", true},
		{"no change", "one", "", "one", false},
		{"other source", "two", "", "two", true},
		{"other linker flags", "two", "-X sample.word=three", "three", true},
		{"fixed build ID", "two", "-buildid=fixed", "two", true},
		{"other source with that ID", "four", "-buildid=fixed", "four", true},
	} {
		if err := os.WriteFile(filepath.Join(dir, "a.go"), []byte("package a\nvar word = `"+step.word+"`\n"), 0o600); err != nil {
			t.Fatal(err)
		}
		// With -v, the linker prints its build mode.
		c := exec.CommandContext(t.Context(), "go", "test", "-v", "-vet=off", "-ldflags=-v "+step.ldflags,
			`-toolexec=env "GOCACHE=`+cache+`" sh "`+script+`"`)
		c.Dir = dir
		out, err := c.CombinedOutput()
		if err != nil || !strings.Contains(string(out), "word: "+step.want) {
			t.Fatalf("%s: go test = %v, want it to log %q:\n%s", step.name, err, step.want, out)
		}
		if got := strings.Contains(string(out), "build mode"); got != step.isLinked {
			t.Errorf("%s: linked = %v, want %v:\n%s", step.name, got, step.isLinked, out)
		}
		if kept, err := os.ReadDir(filepath.Join(cache, "00", "kvsh-tests", "sample.test")); len(kept) != 1 {
			t.Errorf("%s: the cache has %v, %v, want one binary", step.name, kept, err)
		}
	}
}
