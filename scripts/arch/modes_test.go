package arch

import (
	"go/types"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

// Only package format compares output modes, so a new mode needs no change elsewhere.
func TestCommandsDoNotCompareModes(t *testing.T) {
	comparison := regexp.MustCompile(`(==|!=|\bcase) format\.(` + strings.Join(modeConstants(t), "|") + `)\b`)
	if !comparison.MatchString("mode == format.CSV") {
		t.Fatalf("the pattern %s finds no comparison", comparison)
	}
	err := filepath.WalkDir(filepath.Join(root(t), "cmd"), func(path string, _ fs.DirEntry, err error) error {
		if err != nil || !strings.HasSuffix(path, ".go") || strings.HasSuffix(path, "_test.go") {
			return err
		}
		source, err := os.ReadFile(path)
		if found := comparison.Find(source); found != nil {
			t.Errorf("%s has %q: use a method of format.Options instead", path, found)
		}
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
}

// modeConstants returns the names of the constants of type format.Mode.
func modeConstants(t *testing.T) (names []string) {
	t.Helper()
	const path = module + "/format"
	format, err := compile(t, path).Import(path)
	if err != nil {
		t.Fatal(err)
	}
	for _, name := range format.Scope().Names() {
		if c, ok := format.Scope().Lookup(name).(*types.Const); ok && c.Type().String() == path+".Mode" {
			names = append(names, name)
		}
	}
	return names
}
