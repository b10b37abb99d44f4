package doctest

import (
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/fstest"

	_ "kvsh/cmd" // the examples run this code, so a change to it must invalidate cached test results
	"kvsh/docs"
)

const root = "../.."

// A page is a Markdown file.
type page struct {
	path   string // relative to root
	source string
	blocks []docs.Block
}

func newPage(path, source string) page { return page{path, source, docs.Parse(source)} }

func readPage(t *testing.T, path string) page {
	t.Helper()
	source, err := os.ReadFile(filepath.Join(root, path))
	if err != nil {
		t.Fatal(err)
	}
	return newPage(path, string(source))
}

// ownPaths are the pages and folders of the project. A packager's tree has more, such as vendor,
// and the commands in other projects' pages must never run.
var ownPaths = []string{
	"CHANGELOG.md", "CONTRIBUTING.md", "README.md", "UPGRADING.md",
	"cmd", "completions", "docs", "engine", "format", "man", "repl", "scripts",
}

// repositoryFiles returns the paths of the project's files with the given suffix, except test data.
func repositoryFiles(t *testing.T, suffix string) []string {
	t.Helper()
	return ownFiles(t, os.DirFS(root), suffix)
}

func ownFiles(t *testing.T, tree fs.FS, suffix string) []string {
	t.Helper()
	var paths []string
	for _, top := range ownPaths {
		must(t, fs.WalkDir(tree, top, func(path string, entry fs.DirEntry, err error) error {
			switch {
			case err != nil:
				return err
			case entry.IsDir() && entry.Name() == "testdata":
				return fs.SkipDir
			case strings.HasSuffix(path, suffix):
				paths = append(paths, path)
			}
			return nil
		}))
	}
	return paths
}

func TestOtherProjectsPagesAreLeftOut(t *testing.T) {
	tree := fstest.MapFS{}
	for _, name := range slices.Concat(ownPaths, []string{
		"docs/shell.md", "cmd/testdata/a.md", "PACKAGING.md", "debian/README.md",
		"vendor/example.org/lib/README.md", ".gopath/pkg/mod/example.org/lib/README.md",
	}) {
		tree[name] = &fstest.MapFile{}
		if path.Ext(name) == "" {
			tree[name].Mode = fs.ModeDir
		}
	}
	want := []string{"CHANGELOG.md", "CONTRIBUTING.md", "README.md", "UPGRADING.md", "docs/shell.md"}
	if got := ownFiles(t, tree, ".md"); !slices.Equal(got, want) {
		t.Errorf("the pages are %q, want %q", got, want)
	}
}

func TestPages(t *testing.T) {
	for _, name := range repositoryFiles(t, ".md") {
		t.Run(path.Base(name), func(t *testing.T) {
			t.Parallel()
			p := readPage(t, name)
			t.Run("links", func(t *testing.T) { report(t, checkLinks(p)) })
			t.Run("names", func(t *testing.T) { report(t, checkNames(t, p)) })
			t.Run("examples", func(t *testing.T) { report(t, checkExamples(t, p)) })
		})
	}
}

func report(t *testing.T, problems []string) {
	t.Helper()
	for _, problem := range problems {
		t.Error(problem)
	}
}

// The README has examples that the test recognises.
func TestReadmeHasExamples(t *testing.T) {
	if examples, _ := parseExamples(readPage(t, "README.md")); len(examples) < 10 {
		t.Errorf("README.md has %d examples, want 10 or more", len(examples))
	}
}

// The checks accept correct pages, and report each kind of mistake.
func TestChecks(t *testing.T) {
	const set = "    $ kvsh a.kv set k v\n"
	for _, c := range []struct{ name, source, problem string }{
		{"link", "# A `b` c\n[x](#a-b-c) [y](shell.md#the-interactive-shell) `[z](nowhere)`", ""},
		{"missing file", "| a |\n|---|\n| [x](nowhere.md) |", "nowhere.md"},
		{"missing anchor", "- [x](shell.md#nowhere)", "no such heading"},
		{"missing path", "`cmd/nowhere.go`", "cmd/nowhere.go"},
		{"missing declaration", "`nowhere` in `cmd/root.go`", "nowhere"},
		{"missing test", "`TestNowhere`", "TestNowhere"},
		{"wrong output", set + "    $ kvsh a.kv get k\n    w", "printed"},
		{"unexpected output", set + "    $ kvsh a.kv get k", "printed"},
		{"silent failure", set + "    $ kvsh a.kv exists j", "status 1"},
		{"failing setup", "<!-- setup: false\ntrue -->", "status 1"},
		{"unmarked block", "    kvsh a.kv get k", "not run"},
		{"fixed port", "    $ kvsh a.kv serve --listen :6379", "--listen"},
		{"status", set + "    $ kvsh a.kv exists j\n    $ echo $?\n    1\n\n<!-- exit: 1 -->\n    $ false", ""},
		{"shell state", "```\n$ export KVSH_DB=/srv/a.kv\n$ kvsh set -i k <<EOF\nv\nEOF\n$ kvsh get k |\n  cat\nv\n```", ""},
		{"interactive", set + "    $ kvsh a.kv\n    …\n    a.kv> list | tr k j\n    j\n    a.kv> count\n    1", ""},
		{"wrong interactive output", set + "    $ kvsh a.kv\n    …\n    a.kv> count\n    2", "printed"},
		{"ssh", set + "    $ kvsh -q a.kv send -- ssh box kvsh -q a.kv receive\n    $ ssh box kvsh a.kv config replica\n    on", ""},
		{"redis", "    $ kvsh -q redis://cache/app set k v\n    $ redis-cli exists 'kvsh:{app}:data'\n    (integer) 1", ""},
		{"etcd", "    $ kvsh etcd://a,b,c/app incr n\n    created etcd://a,b,c/app\n    1", ""},
	} {
		t.Run(c.name, func(t *testing.T) {
			t.Parallel()
			p := newPage("docs/sample.md", c.source)
			got := strings.Join(slices.Concat(checkLinks(p), checkNames(t, p), checkExamples(t, p)), "\n")
			if !strings.Contains(got, c.problem) || (c.problem == "" && got != "") {
				t.Errorf("problems = %q, want %q", got, c.problem)
			}
		})
	}
}
