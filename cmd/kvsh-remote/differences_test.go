package main

import (
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	"kvsh/cmd/internal/cmdline"
	"kvsh/scripts/redistest"
)

// documentedDifferences returns the command lines in the manual's table of differences, and whether each is refused.
func documentedDifferences(t *testing.T) map[string]bool {
	page, err := os.ReadFile("../../docs/redis-etcd.md")
	if err != nil {
		t.Fatal(err)
	}
	_, table, _ := strings.Cut(string(page), "| command | on a server |\n|---|---|\n")
	table, _, _ = strings.Cut(table, "\n\n")
	isRefused := make(map[string]bool)
	for row := range strings.Lines(table) {
		cells := strings.Split(row, "|")
		for _, match := range regexp.MustCompile("`(.*?)`").FindAllStringSubmatch(cells[1], -1) {
			isRefused[match[1]] = strings.HasPrefix(cells[2], " refused")
		}
	}
	return isRefused
}

// The manual lists a command as refused if, and only if, it declares that it needs files. A server does refuse all that is listed.
func TestDocumentedDifferences(t *testing.T) {
	isRefused := documentedDifferences(t)
	var check func(parent string, specs []*cmdline.Spec)
	check = func(parent string, specs []*cmdline.Spec) {
		for _, spec := range specs {
			name := parent + spec.Name
			if want := spec.Stores == cmdline.StoreInFiles; isRefused[name] != want {
				t.Errorf("the manual lists %s as refused: %v, want %v", name, isRefused[name], want)
			}
			check(name+" ", spec.Children)
		}
	}
	check("", cmdline.Registered())

	url := "redis://" + redistest.Start(t, "--appendfsync", "no").Addr() + "/notes"
	mustRunKvsh(t, "", url, "set", "k", "v")
	t.Chdir(t.TempDir())
	mustRunKvsh(t, "", url, "snapshot", "save", ".")
	operands := map[string][]string{"send": {"copy.kv"}, "try": {"--", "true"}, "restore": {"."}, "config": {"on"}, "import": {"2020-01-01"}}
	for line, refused := range isRefused {
		words := strings.Fields(line)
		if !cmdline.IsCommand(words[0]) {
			t.Errorf("the manual lists %q, which is not a command", line)
		}
		if !refused {
			continue
		}
		if line == "config fsync" {
			words = append(words, "never")
		} else {
			words = append(words, operands[words[0]]...)
		}
		out, err := runKvsh("", slices.Concat([]string{url}, words)...)
		if err == nil || err.Error() != "exit status 6" || !strings.Contains(out, " server") {
			t.Errorf("%q = %v: %s", words, err, out)
		}
	}
}
