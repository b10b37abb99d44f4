package main

import (
	"os"
	"os/exec"
	"path"
	"path/filepath"
	"testing"

	"kvsh/scripts/search"
	"kvsh/scripts/testenv"
)

const sampleLibrary = `package sample

const limit = 1

type counter struct{ n int }

func (c *counter) add(steps ...int) { c.n += len(steps) }

func unnamed(int) int { return 3 }

func Results() (int, int, int, int, int) {
	var c counter
	c.add(0, 0)
	return limit, c.n, unnamed(0), 4, 5
}
`

func TestEachBuildHasOnlyItsMutant(t *testing.T) {
	testenv.Slow(t)
	root, err := filepath.EvalSymlinks(sampleTree(t, `mkdir sample
		echo 'module kvsh' >go.mod
		echo 'package main; import "kvsh/sample"; func main() { print(sample.Results()) }' >main.go`))
	if err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(filepath.Join(root, "sample/a.go"), []byte(sampleLibrary), 0o600); err != nil {
		t.Fatal(err)
	}
	tests := []struct {
		old, new, want string
		isShared       bool
	}{
		{"limit = 1", "limit = 9", "92345", false},
		{"len(steps)", "len(steps) + 7", "19345", true},
		{"return 3", "return 9", "12945", false},
		{"c.n +=", "recover(); c.n = 7 +", "19345", false},
		{"4, 5", "9, 5", "12395", true},
		{"4, 5\n}", "4, 9\n}", "12349", true},
	}
	var all []mutant
	for _, test := range tests {
		all = append(all, mutant{file: "sample/a.go", old: test.old, new: test.new})
	}
	builds, err := prepareBuilds(root, t.TempDir(), all, true)
	if err != nil {
		t.Fatal(err)
	}
	for i, test := range tests {
		run := exec.CommandContext(t.Context(), "go", "run", "-overlay", builds[i].overlay, "-ldflags", builds[i].ldflags, ".")
		run.Dir = root
		if out, err := run.CombinedOutput(); err != nil || string(out) != test.want {
			t.Errorf("with %q, the program printed %q, %v, want %s", test.new, out, err, test.want)
		}
		if isShared := builds[i].ldflags != ""; isShared != test.isShared {
			t.Errorf("%q shares its compilation: %t, want %t", test.new, isShared, test.isShared)
		}
	}
}

func TestMutantsCompile(t *testing.T) {
	if search.Budget(t) == 0 {
		t.Skip("left to make search")
	}
	root, err := repository()
	if err != nil {
		t.Fatal(err)
	}
	all := mutants()
	builds, err := prepareBuilds(root, t.TempDir(), all, true)
	if err != nil {
		t.Fatal(err)
	}
	packages := map[string][]string{} // by overlay
	for i, b := range builds {
		packages[b.overlay] = append(packages[b.overlay], "./"+path.Dir(all[i].file))
	}
	for overlay, changed := range packages {
		args := append([]string{"build", "-o", os.DevNull, "-gcflags=-e", "-overlay", overlay}, changed...)
		compile := exec.CommandContext(t.Context(), "go", args...)
		compile.Dir = root
		if out, err := compile.CombinedOutput(); err != nil {
			t.Errorf("%v: %s", err, out)
		}
	}
}
