package acceptance

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"kvsh/engine/disk/table"
	"kvsh/engine/vfs"
	"kvsh/format"
)

func TestOnelineShowsWhatWasRun(t *testing.T) {
	db := filepath.Join(t.TempDir(), "t.kv")
	env := map[string]string{"KVSH_AUTHOR": "jo@" + strings.Repeat("host.", 10)}
	kvshOutput(t, db, "-q", "mset", "order:"+strings.Repeat("1", 40), `{"status":"paid"}`, "order:2", `{"status":"paid"}`)
	atTerminal(t, 80, env, db, "edit", "-y", "--prefix", "order:", "-w", "status=paid", "--set", "owner=ada")
	atTerminal(t, 80, env, db, "del", "-y", "--prefix", "order:")

	out, _ := atTerminal(t, 80, nil, db, "--no-color", "log", "--oneline")
	for _, want := range []string{"  del --prefix order: -> del 2 keys\n", "  edit --prefix order: -w status --set owner\n"} {
		if !strings.Contains(out, want) {
			t.Errorf("log --oneline = %q, want %q in it", out, want)
		}
	}
	for line := range strings.SplitSeq(out, "\n") {
		if format.Width(line) > 80 {
			t.Errorf("%q is wider than the screen", line)
		}
	}
}

// startTable begins a temporary table in a database, and writes it out.
// The table stays locked until the test ends.
func startTable(t *testing.T, db, name string, kind table.Kind) (path string) {
	t.Helper()
	path = filepath.Join(db, table.Dir, name)
	if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
		t.Fatal(err)
	}
	w, err := table.NewWriter(vfs.OS, path, table.Options{Kind: kind})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(w.Abort)
	if _, err := w.Complete(); err != nil {
		t.Fatal(err)
	}
	return path
}

func TestUncommittedNamesAnAbandonedTable(t *testing.T) {
	db := filepath.Join(t.TempDir(), "t.kv")
	kvshOutput(t, db, "-q", "set", "k", "v")
	wantNothing := func(when string) {
		t.Helper()
		status, out, errs := invoke(t, "", db, "log", "--uncommitted")
		if status != 0 || out != "" || errs != "no uncommitted transactions\n" {
			t.Errorf("log --uncommitted %s = %d, %q, %q, want nothing", when, status, out, errs)
		}
	}

	// A copy has no lock, like the file of a process that was killed.
	abandon := func(live, name string) {
		t.Helper()
		content, err := os.ReadFile(live)
		if err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(filepath.Join(db, table.Dir, name), content, 0o600); err != nil {
			t.Fatal(err)
		}
	}

	importing := startTable(t, db, "0000000000000001.tmp", table.KindIngest)
	wantNothing("during an import")
	abandon(startTable(t, db, "0000000000000002.tmp", table.KindMerge), "0000000000000003.tmp")
	wantNothing("after a killed compaction")

	const name = "0000000000000004.tmp"
	abandon(importing, name)
	for _, flags := range []string{"-q", "--json", "--oneline", "--oneline -m pretty", name} {
		status, out, _ := invoke(t, "", append([]string{db, "log", "--uncommitted"}, strings.Fields(flags)...)...)
		if status != 0 || strings.Count(out, "\n") != 1 || !strings.Contains(out, "tables/"+name) {
			t.Errorf("log --uncommitted %s = %d, %q, want one line with the table", flags, status, out)
		}
	}
	status, out, errs := invoke(t, "", db, "-q", "log", "--uncommitted", "-m", "kvsh")
	if status != 0 || out != "" || !strings.Contains(errs, name) {
		t.Errorf("log --uncommitted -m kvsh = %d, %q, %q, want no commands, and the table on stderr", status, out, errs)
	}

	kvshOutput(t, db, "-q", "compact")
	wantNothing("after compact")
}
