package acceptance

import (
	"context"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"kvsh/cmd"
	"kvsh/cmd/internal/message/exit"
	"kvsh/cmd/internal/process/terminal"
	"kvsh/docs"
	"kvsh/scripts/testenv"
)

var (
	// kvshCommand matches a command of kvsh in a line of sh, up to the end of the line.
	kvshCommand = regexp.MustCompile(`(?m)(?:^|[ (])(kvsh .*)`)

	// databaseName matches the databases of the manual. Tab must not reach the servers among them.
	databaseName = regexp.MustCompile(`[\w~$./-]+\.kv\b|(redis|etcd)s?://\S*`)
)

// manualPositions returns every beginning of the command lines in the manual and in the help, with
// t.kv as their database.
func manualPositions(t *testing.T) (typed []string) {
	var texts []string
	for _, d := range declaredCommands(t) {
		texts = append(texts, d.command.Example)
	}
	for _, page := range manualPages(t) {
		for _, block := range docs.Parse(page) {
			if block.Kind == docs.Code {
				texts = append(texts, block.Text)
			}
		}
	}

	for _, match := range kvshCommand.FindAllStringSubmatch(strings.Join(texts, "\n"), -1) {
		line := databaseName.ReplaceAllString(match[1], "t.kv")
		for end := range line {
			typed = append(typed, line[:end])
		}
		typed = append(typed, line)
	}
	slices.Sort(typed)
	return slices.Compact(typed)
}

func manualPages(t *testing.T) (pages []string) {
	names, _ := filepath.Glob("../../docs/*.md")
	for _, name := range append(names, "../../README.md") {
		page, err := os.ReadFile(name)
		if err != nil {
			t.Fatal(err)
		}
		pages = append(pages, string(page))
	}
	return pages
}

// At every position of the manual's command lines, Tab ends with an answer, in each protocol.
func TestLawTabEnds(t *testing.T) {
	positions := manualPositions(t)
	if len(positions) < 5000 {
		t.Fatalf("the manual has only %d positions", len(positions))
	}
	t.Chdir(testenv.MemoryDir(t))
	succeed(t, "t.kv", "mset",
		"user:1", `{"name":"Ada","city":"Rome","age":36,"tags":["a"]}`, "user:2", `{"name":"Alan","address":{"city":"Oslo"}}`,
		"order:1", `{"total":120.5,"status":"paid","created":"2026-01-02"}`, "job:", "", "job:a/b/1", "x", "job:a/b/2", "y")

	for i, protocol := range []string{"bash", "zsh", "fish", "cobra"} {
		t.Run(protocol, func(t *testing.T) {
			for _, typed := range testenv.SampleFor(t, positions, i) {
				pressTab(t, tabRequest(protocol, typed)...)
			}
		})
	}
}

// tabRequest returns the arguments with which a shell asks what completes a line.
func tabRequest(protocol, typed string) []string {
	switch protocol {
	case "bash":
		word := typed[strings.LastIndexAny(typed, ` '"=:`)+1:]
		return []string{"__tab", "bash", typed, word, "9", "80"}
	case "cobra":
		return append([]string{"__complete"}, strings.Split(typed, " ")[1:]...)
	}
	return []string{"__tab", protocol, typed}
}

// pressTab returns the answer to a completion script. The database is t.kv.
func pressTab(t *testing.T, args ...string) string {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	var out, errs sharedOutput
	env := variables(map[string]string{"KVSH_DB": "t.kv", "KVSH_TAB_TIME": "1h"})
	status := cmd.Run(ctx, args, terminal.Streams{In: strings.NewReader(""), Out: &out, Err: &errs, LookupEnv: env})
	if status != exit.Yes || out.String() == "" {
		t.Fatalf("kvsh %q = %d, %q, %q, want an answer", args, status, out.String(), errs.String())
	}
	return out.String()
}

// bash closes the quote after a single answer, and inserts what several have in common.
func TestTabKeepsAConditionOpenInBash(t *testing.T) {
	t.Chdir(t.TempDir())
	succeed(t, "t.kv", "set", "user:1", `{"city":"Rome"}`)
	const menuComplete = "37" // The answers have no notes.
	got := pressTab(t, "__tab", "bash", "kvsh list -w 'ci", "ci", menuComplete, "80")
	if want := "words\ncity\ncity=\n"; got != want {
		t.Errorf("Tab answers %q, want %q", got, want)
	}
}

func TestTabPassesLevelsWithoutAChoice(t *testing.T) {
	t.Chdir(t.TempDir())
	for key := range strings.FieldsSeq("https://ex.org/a https://ex.org/b app/ app/x/1 app/x/2 box/x/1 box/x/2 box/y cat/x/1 cat/x/2 cat/z") {
		succeed(t, "t.kv", "set", key, "1")
	}
	succeed(t, "t.kv", "del", "cat/z")

	for line, want := range map[string]string{
		"get h": "https://ex.org/", "get a": "app/", "get b": "box/", "get c": "cat/x/", "history c": "cat/",
	} {
		answer := pressTab(t, strings.Fields("__completeNoDesc "+line)...)
		if got, _, _ := strings.Cut(answer, "\n:"); got != want {
			t.Errorf("Tab after %q offers %q, want %q", line, got, want)
		}
	}
}
