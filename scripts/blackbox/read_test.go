//go:build linux

package blackbox

import (
	"bufio"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"kvsh/scripts/testenv"
)

// reading is commands that read the database of newReadable, one for each way into the
// engine. That all others change nothing either is tested in cmd/acceptance.
var reading = [][]string{
	{"get", "user:1"},
	{"get", "--at", "1", "user:1"},
	{"list", "-v", "--suffix", ":2"},
	{"count", "--regex", "^user"},
	{"hash"},
	{"history", "user:1"},
	{"diff"},
	{"undo", "--dry-run", "--to", "1"},
	{"info"},
	{"export"},
	{"log", "--json", "--raw", "2.."},
	{"log", "-f", "1..2"},
	{"check", "--deep"},
	{"repair"},
	{"compact", "--dry-run"},
	{"config"},
	{"snapshot", "ls"},
	{"edit", "--dry-run", "user:1", "--", "tr", "a-z", "A-Z"},
	{"-c", "get user:1; list; begin; get user:1; rollback"},
}

// newReadable makes a small database with a history, an import and a cut.
func newReadable(t *testing.T) db {
	t.Helper()
	d := newDB(t)
	d.must(t, "", "set", "user:1", "Ada Lovelace")
	d.must(t, "", "mset", "user:1", "Ada King", "user:2", "Charles Babbage", "old", "x")
	d.must(t, "", "del", "old")
	d.must(t, `{"key":"import:1","value":"one"}`+"\n"+`{"key":"import:2","value":"two"}`+"\n", "import", "--format", "jsonl")
	return d
}

// TestReaderBesideWriters: a reader beside a writing process opens nothing for
// writing, creates and locks nothing.
func TestReaderBesideWriters(t *testing.T) {
	need(t, "strace")
	if out, err := exec.Command("strace", "-f", "-o", os.DevNull, "true").CombinedOutput(); err != nil {
		t.Skipf("strace does not run here: %v, %s", err, short(string(out)))
	}
	d := newReadable(t)
	w := d.open(t)
	trace := filepath.Join(t.TempDir(), "trace")
	calls := "trace=openat,?open,?creat,flock,fcntl,ftruncate,?rename,renameat,renameat2,unlinkat,?unlink,mkdirat,?mkdir,pwrite64,fsync,fdatasync"
	// Calls that name the database, or a descriptor opened below it (-y).
	forbidden := regexp.MustCompile(`O_WRONLY|O_RDWR|O_CREAT|O_TRUNC|^\d+ +(flock|ftruncate|rename\w*|unlink\w*|mkdir\w*|creat|pwrite64|fsync|fdatasync)\(|F_(OFD_)?SETLKW?\b`)
	checked := 0
	commands := testenv.SampleFor(t, reading, 0)
	for i, args := range commands {
		if _, err := w.ask(fmt.Sprintf("mset --rev a %d b %d\n", i, i)); err != nil {
			t.Fatalf("writer: %v", err)
		}
		c := exec.Command("strace", append([]string{"-f", "-y", "-o", trace, "-e", calls, program, "-d", string(d)}, args...)...)
		c.Env = environment(filepath.Dir(string(d)))
		if r := finish(t, c, ""); r.code > 1 {
			t.Errorf("%s beside a writer: exit %d\nstderr: %s", describe(args), r.code, short(r.stderr))
		}
		checked += checkTrace(t, trace, string(d), describe(args), forbidden)
	}
	if err := w.wait(); err != nil {
		t.Errorf("writer: %v", err)
	}
	if checked == 0 {
		t.Errorf("strace saw no call on %s", d)
	}
	t.Logf("%d reading commands beside a writer, %d system calls on the database", len(commands), checked)
}

// checkTrace fails the test for each call in a trace that names the database
// and is forbidden, and returns the number of calls that name it.
func checkTrace(t *testing.T, trace, name, what string, forbidden *regexp.Regexp) int {
	t.Helper()
	f, err := os.Open(trace)
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	n := 0
	for lines := bufio.NewScanner(f); lines.Scan(); {
		line := lines.Text()
		if !strings.Contains(line, name) {
			continue
		}
		n++
		if forbidden.MatchString(line) {
			t.Errorf("%s: %s", what, line)
		}
	}
	return n
}
