package cmd

import (
	"bytes"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"kvsh/cmd/internal/terminal"
)

// smallScreen returns what a line prints on a terminal of 12 lines, where the user types answer.
func smallScreen(t *testing.T, answer string, args ...string) string {
	var screen bytes.Buffer
	Run(t.Context(), args, terminal.Streams{
		In: strings.NewReader(answer), Out: &screen, Err: &screen, LookupEnv: noVariables,
		InTerminal: true, OutTerminal: true, Width: func() int { return 80 }, Height: func() int { return 12 },
	})
	return screen.String()
}

// numberedDB returns a database with the keys k:000001 and so on, and a file that has only the first key, with another value.
func numberedDB(t *testing.T, n int) (db, input string) {
	var keys strings.Builder
	for i := range n {
		fmt.Fprintf(&keys, "k:%06d\tv\n", i+1)
	}
	db = filepath.Join(t.TempDir(), "t.kv")
	if code, _, errs := invoke(t, "key\tvalue\n"+keys.String(), db, "import", "--format", "tsv"); code != 0 {
		t.Fatal(errs)
	}
	if err := os.WriteFile(db+".tsv", []byte("key\tvalue\nk:000001\tw\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	return db, db + ".tsv"
}

// deletedLines returns the lines of a preview that deletes the numbered keys from first to last.
func deletedLines(first, last int) (lines string) {
	for i := first; i <= last; i++ {
		lines += fmt.Sprintf("- k:%06d v\n", i)
	}
	return lines
}

// A preview shows its first screen and counts the rest, in a dry run and before a question. A pipe gets none.
func TestLongPreviews(t *testing.T) {
	db, input := numberedDB(t, 20)
	allDeleted := deletedLines(1, 6) + "… and 14 more to delete\n"
	imported := "~ k:000001 v -> w\n" + deletedLines(2, 6) + "… and 14 more to delete\n"
	for line, want := range map[string]string{
		"del --all --dry-run":                   allDeleted + "20\ndry run: nothing was written\n",
		"del --all":                             allDeleted + "delete all 20 keys? [y/N] ",
		"del -n 2 --prefix k: --dry-run":        deletedLines(1, 2) + "2\n",
		"mv --prefix k: l: --dry-run":           deletedLines(1, 6) + "… and 20 more to add, 14 more to delete\n20\n",
		"edit --prefix k: --dry-run -- echo {}": allDeleted + "dry run",
		"try --dry-run -- kvsh del -qy --all":   "20\n" + allDeleted + "dry run",
		"try -- kvsh del -qy --all":             "20\n" + deletedLines(1, 20) + "apply 20 changes? [y/N] ",
		"undo --dry-run":                        allDeleted + "dry run",
		"import --delete --dry-run " + input:    imported + "read as",
		"import --delete " + input:              imported + "delete 19 of 20 keys",
		"set k:000001 v --dry-run":              "no key would change\n",
		"-q del --all --dry-run":                "20\n",
	} {
		args := append([]string{db}, strings.Fields(line)...)
		if got := smallScreen(t, "n\n", args...); !strings.HasPrefix(got, want) {
			t.Errorf("%s shows\n%s\nwant it to begin with\n%s", line, got, want)
		}
		if _, out, errs := invoke(t, "", args...); strings.Contains(out+errs, "more to") {
			t.Errorf("%s prints a preview in a pipe: %s%s", line, out, errs)
		}
	}
}

// A move that is too large for a transaction has the same preview as a small one.
func TestPreviewOfBulkMove(t *testing.T) {
	db, _ := numberedDB(t, maxTransferWrites/2+1)
	for to, want := range map[string]string{
		"l:":  deletedLines(1, 6) + "… and 50,001 more to add, 49,995 more to delete\n",
		"j:":  strings.ReplaceAll(deletedLines(1, 6), "- k", "+ j") + "… and 49,995 more to add, 50,001 more to delete\n",
		"k:0": "+ k:0000001 v\n",
	} {
		if got := smallScreen(t, "", db, "mv", "--dry-run", "--prefix", "k:", to); !strings.HasPrefix(got, want) {
			t.Errorf("mv to %s shows\n%s\nwant it to begin with\n%s", to, got, want)
		}
	}
}
