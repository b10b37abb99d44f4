//go:build linux

package blackbox

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"kvsh/scripts/testenv"
)

// The script imports each version with its date, skips invalid ones, stops at other failures, and continues where it stopped.
func TestBackfillScript(t *testing.T) {
	testenv.Slow(t)
	need(t, "git", "awk", "mktemp")
	d, repo := newDB(t), t.TempDir()
	file := filepath.Join(repo, "my prices.csv")
	git := func(date string, args ...string) string {
		c := exec.Command("git", append([]string{"-C", repo, "-c", "user.name=test", "-c", "user.email=test@example.org"}, args...)...)
		c.Env = append(environment(repo), "GIT_COMMITTER_DATE="+date+"T00:00:00Z")
		r := finish(t, c, "")
		if r.code != 0 {
			t.Fatalf("git %q = exit %d, %q", args, r.code, r.stderr)
		}
		return strings.TrimSpace(r.stdout)
	}
	commit := func(date, content string) (hash string) {
		if err := os.WriteFile(file, []byte(content), 0o600); err != nil {
			t.Fatal(err)
		}
		git(date, "add", ".")
		git(date, "commit", "-m", "update")
		return git(date, "rev-parse", "HEAD")
	}
	backfill := func(wantCode int, wantOutput string, args ...string) (output string) {
		t.Helper()
		c := exec.Command("sh", append([]string{"../backfill.sh"}, args...)...)
		c.Env = append(environment(t.TempDir()), "KVSH="+program, "TMPDIR="+t.TempDir())
		r := finish(t, c, "")
		if r.code != wantCode || !strings.Contains(r.stdout+r.stderr, wantOutput) {
			t.Fatalf("backfill.sh %q = exit %d, %q, %q, want %d and %q", args, r.code, r.stdout, r.stderr, wantCode, wantOutput)
		}
		return r.stdout + r.stderr
	}
	git("2005-01-01", "init")
	commit("2005-01-01", "id,price\ntea,1\njam,1\nham,1\n")
	invalid := commit("2006-01-01", "id,price\ntea,\"cut")
	commit("2008-01-01", "id,price\ntea,2\njam,1\nham,1\n")
	shrunk := commit("2007-01-01", "id,price\ntea,3\n") // out of order
	commit("2009-01-01", "id,price\ntea,4\n")

	backfill(6, "skipped "+invalid, string(d), file, "--key", "id", "--delete")
	backfill(6, "stopped at "+shrunk, string(d), file, "--key", "id", "--delete")
	backfill(0, "2 imported, 0 skipped", string(d), file, "--key", "id", "--delete", "-y")
	backfill(0, "0 imported, 0 skipped", string(d), file, "--key", "id", "--delete")
	if got := backfill(0, "", "--filter", "echo id,price; echo tea,1", string(newDB(t)), file, "--key", "id", "-q"); got != "" {
		t.Errorf("a healthy run with -q printed %q, want nothing", got)
	}

	shallow := t.TempDir()
	git("2009-01-01", "clone", "--no-local", "--depth", "1", ".", shallow)
	backfill(0, "the clone is shallow", string(newDB(t)), filepath.Join(shallow, filepath.Base(file)), "--key", "id", "-q")

	commit("2010-01-01", "id,price\ntea,five\n")
	backfill(1, "the filter failed", "--filter", "cat; false", string(d), file, "--key", "id")
	backfill(0, "0 imported, 1 skipped", "--filter", "exit 7", string(d), file, "--key", "id")
	backfill(0, "1 imported, 0 skipped", "--filter", "sed s/five/5/", string(d), file, "--key", "id")
	for year, want := range map[string]string{"2005": "1", "2007": "1", "2008": "3", "2009": "4", "2010": "5"} {
		if got := d.must(t, "", "get", "-F", "price", "--at", year+"-01-01T00:00:00Z", "tea"); strings.TrimSpace(got) != want {
			t.Errorf("the price in %s = %q, want %s", year, got, want)
		}
	}

	git("2011-01-01", "commit", "--amend", "-m", "rewritten")
	backfill(2, "not in the history", string(d), file, "--key", "id")
	backfill(2, "Git has no version", string(d), file+".typo", "--key", "id")
	backfill(7, "most versions were skipped", "--filter", "echo id,price; grep tea,4 || exit 7", string(newDB(t)), file, "--key", "id")
}
