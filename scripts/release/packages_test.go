package main

import (
	"os"
	"path/filepath"
	"regexp"
	"runtime"
	"testing"
)

// unpacksDeb checks that a package has the program and its pages where Debian wants them.
func unpacksDeb(t *testing.T, name string) {
	if runtime.GOOS != "linux" {
		t.Skip("packages are for Linux")
	}
	need(t, "dpkg-deb")
	dir := t.TempDir()
	run(t, dir, nil, "dpkg-deb", "-x", name, dir)
	if got := run(t, dir, nil, filepath.Join(dir, "usr/bin/kvsh"), "version"); got != "kvsh v9.9.9\n" {
		t.Errorf("kvsh version in the package printed %q", got)
	}
	for _, name := range []string{"man/man1/kvsh.1.gz", "doc/kvsh/changelog.gz", "zsh/vendor-completions/_kvsh", "doc/kvsh/copyright"} {
		if _, err := os.Stat(filepath.Join(dir, "usr/share", name)); err != nil {
			t.Error(err)
		}
	}
}

func TestPackageVersion(t *testing.T) {
	for version, want := range map[string]string{
		"v1.2.0": "1.2.0", "v1.2.0-3-gabc0": "1.2.0+3.gabc0", "v1.2.0-rc1": "1.2.0~rc1", "v1.2.0-dirty": "1.2.0.changed", "7d8d16a2": "0.0+7d8d16a2",
	} {
		if got := packageVersion(version); got != want {
			t.Errorf("packageVersion(%q) = %q, want %q", version, got, want)
		}
	}
}

// The pages that the README links to are in an installation, at the same places.
func TestPagesOfReadme(t *testing.T) {
	dir := t.TempDir()
	run(t, root, nil, "sh", "scripts/install-docs.sh", dir)
	docs := filepath.Join(dir, "share/doc/kvsh")
	text, err := os.ReadFile(filepath.Join(docs, "README.md"))
	if err != nil {
		t.Fatal(err)
	}
	links := regexp.MustCompile(`\]\(([^):#]+)`).FindAllSubmatch(text, -1)
	for _, link := range links {
		if _, err := os.Stat(filepath.Join(docs, string(link[1]))); err != nil {
			t.Error(err)
		}
	}
	if len(links) < 4 {
		t.Errorf("%d links, want those to the pages", len(links))
	}
}

// Sources that were unpacked within another repository do not take its version.
func TestVersionInOtherRepository(t *testing.T) {
	need(t, "git")
	r, err := newRelease(filepath.Join(root, "scripts"), t.TempDir(), "")
	if err != nil || r.version != "unknown" {
		t.Errorf("the version is %q, %v, want unknown", r.version, err)
	}
}
