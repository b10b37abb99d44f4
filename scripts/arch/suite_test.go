package arch

import (
	"bytes"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"testing"

	"kvsh/scripts/testenv"
)

// make test runs the same tests as go test ./..., so it may neither leave out a package nor select tests.
func TestMakeTestIsPlainGoTest(t *testing.T) {
	c := exec.Command(testenv.Need(t, "make"), "-s", "test", "RUNTESTS=echo")
	c.Dir, c.Env = root(t), []string{"PATH=" + os.Getenv("PATH")} // without the variables of a make that runs this test
	out, err := c.Output()
	if err != nil {
		t.Fatal(err)
	}
	if want := regexp.MustCompile(`^-- -short -toolexec=sh "[^"]+/cache-links\.sh" -count=1 (\./\S+ )*\./\.\.\.\n$`); !want.Match(out) {
		t.Errorf("make test runs go test with %q, want a match for %s", out, want)
	}
}

// Only package testenv may look at -short, which a plain go test does not pass. A script that ends early must say so.
func TestTestsAreLeftOutInOneWay(t *testing.T) {
	const skipSlowScript = "[!slow] skip '" + testenv.LeftOut + "'"
	rules := []struct {
		files     string
		forbidden *regexp.Regexp
		instead   string
	}{
		{"*.go", regexp.MustCompile(`testing\.Short\(\)`), "testenv.IsQuick or testenv.Slow"},
		{"testdata/script/*.txtar", regexp.MustCompile(`\[!?short\]`), "[!slow]"},
		{"testdata/script/*.txtar", regexp.MustCompile(`\[!?slow\]`), skipSlowScript + ", so that the gate runs the script again"},
		{"testdata/script/*.txtar", regexp.MustCompile(`\] stop\b`), "skip, because stop counts as a pass"},
	}
	for _, p := range list(t) {
		if p.ImportPath == module+"/scripts/testenv" {
			continue
		}
		for _, rule := range rules {
			paths, _ := filepath.Glob(filepath.Join(p.Dir, rule.files))
			for _, path := range paths {
				text, err := os.ReadFile(path)
				if err != nil {
					t.Fatal(err)
				}
				text = bytes.ReplaceAll(text, []byte(skipSlowScript), nil)
				if found := rule.forbidden.Find(text); found != nil {
					t.Errorf("%s has %q; use %s", path, found, rule.instead)
				}
			}
		}
	}
}
