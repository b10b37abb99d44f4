//go:build linux

package blackbox

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

// These tests are about consecutive writes of a script, which share an fsync.

// startedDB returns a database that exists, because the write that creates one is always committed alone.
func startedDB(t *testing.T) db {
	t.Helper()
	d := newDB(t)
	d.must(t, "", "set", "first", "v")
	return d
}

// under prepares a run of the program as the last operand of another one, such as strace.
func (d db) under(t *testing.T, wrapper []string, args ...string) *exec.Cmd {
	c := exec.CommandContext(t.Context(), wrapper[0], wrapper[1:]...)
	c.Args = append(append(c.Args, program, "-d", string(d)), args...)
	c.Env = environment(filepath.Dir(string(d)))
	return c
}

// startScript starts the program with pipes for its script and for its answers.
func (d db) startScript(t *testing.T) (c *exec.Cmd, in io.WriteCloser, answers *bufio.Reader) {
	t.Helper()
	c = d.command(t.Context())
	in, inErr := c.StdinPipe()
	out, outErr := c.StdoutPipe()
	if err := errors.Join(inErr, outErr, c.Start()); err != nil {
		t.Fatal(err)
	}
	return c, in, bufio.NewReader(out)
}

// A script needs far fewer fsyncs than it has writes, and prints nothing about a write before the fsync.
func TestScriptPrintsAfterFsync(t *testing.T) {
	need(t, "strace")
	const pairs = 100
	d, trace := startedDB(t), filepath.Join(t.TempDir(), "trace")
	script := strings.Repeat("incr n\nset --expires-at 2001-01-01 k v\n", pairs) // the note flushes stdout
	r := finish(t, d.under(t, []string{"strace", "-f", "-y", "-o", trace, "-e", "trace=fsync,write"}), script)
	calls, err := os.ReadFile(trace)
	if err != nil || len(calls) == 0 {
		t.Skipf("strace cannot trace here: %v, %s", err, short(r.stderr))
	}
	if !strings.HasSuffix(r.stdout, fmt.Sprintln(pairs)) {
		t.Fatalf("the script printed %s\nstderr: %s", short(r.stdout), short(r.stderr))
	}
	syncs := 0
	for line := range strings.Lines(string(calls)) {
		if strings.Contains(line, "fsync(") && strings.Contains(line, "/log/") {
			syncs++
		}
		if syncs == 0 && strings.Contains(line, "write(") && strings.Contains(line, "<pipe:") {
			t.Fatalf("output before the first fsync: %s", line)
		}
	}
	if syncs >= 2*pairs { // the exact number depends on the speed of the machine
		t.Errorf("%d writes took %d fsyncs", 2*pairs, syncs)
	}
}

// While a script waits for the rest of a line, the lines before it are committed and answered, and others can write.
func TestScriptCommitsBeforeWaiting(t *testing.T) {
	d := startedDB(t)
	c, in, answers := d.startScript(t)
	io.WriteString(in, "set n 1\nincr n\nset last 'unfinished\n")
	if line, err := answers.ReadString('\n'); line != "2\n" {
		t.Errorf("the script printed %q, %v, want 2", line, err)
	}
	if got := d.must(t, "", "--wait", "0s", "incr", "n"); got != "3\n" {
		t.Errorf("incr beside the script printed %q, want 3", got)
	}
	io.WriteString(in, "'\n")
	in.Close()
	if err := c.Wait(); err != nil {
		t.Error(err)
	}
}

// failedLine finds the line of a script that an error names.
var failedLine = regexp.MustCompile(`(?m)^kvsh: stdin:(\d+):1: set "?k(\d+)"?: `)

// On a disk that fills up, a script runs as far as there is room, and the error names the first line that has no effect.
func TestScriptFillsDisk(t *testing.T) {
	need(t, "unshare", "mount")
	mount := []string{"unshare", "--mount"}
	if os.Getuid() != 0 {
		mount = append(mount, "--map-root-user")
	}
	var script strings.Builder
	for i := 1; i <= 400; i++ {
		fmt.Fprintf(&script, "set --rev k%d %s\n", i, strings.Repeat("v", 1000))
	}
	d := newDB(t)
	r := finish(t, d.under(t, append(mount, "sh", "-c", `mount -t tmpfs -o size=160k none "${3%/*}" || exit 99
"$@"; echo "exit $?, $("$@" count) keys"; "$@" check >/dev/null`, "sh")), script.String())
	if r.code == 99 || strings.HasPrefix(r.stderr, "unshare: ") {
		t.Skipf("no file system of a test's own here: %s", short(r.stderr))
	}
	written := strings.Count(r.stdout, "\n") - 1
	m := failedLine.FindAllStringSubmatch(r.stderr, -1)
	if next := fmt.Sprint(written + 1); len(m) != 1 || m[0][1] != next || m[0][2] != next {
		t.Errorf("after %d revisions, the script says: %s", written, r.stderr)
	}
	if want := fmt.Sprintf("\n%d\nexit 3, %[1]d keys\n", written); !strings.HasSuffix(r.stdout, want) || r.code != 0 {
		t.Errorf("check exits with %d, and the output is %q, want it to end in %q", r.code, r.stdout, want)
	}
	if written < 128 { // the lines that are read at once end at 64 and 128 KiB
		t.Errorf("only %d lines were written, although there was room for more", written)
	}
	t.Logf("%s", r.stderr)
}

// If a shared fsync fails, the first line that wrote gets the error, and later lines take effect only with --keep-going.
func TestScriptFsyncFails(t *testing.T) {
	need(t, "strace")
	if out, err := exec.Command("strace", "-f", "-e", "trace=none", "-e", "inject=fsync:error=EIO", "true").CombinedOutput(); err != nil {
		t.Skipf("strace cannot inject faults here: %v, %s", err, short(string(out)))
	}
	for _, fault := range []string{"fsync:error=EIO:when=1", "fsync:error=EIO"} {
		for _, keepGoing := range []bool{false, true} {
			d := startedDB(t)
			strace := []string{"strace", "-f", "-o", os.DevNull, "-e", "inject=" + fault}
			r := finish(t, d.under(t, strace, fmt.Sprint("--keep-going=", keepGoing)), "del -q absent\nset k2 v\nincr n\nincr n\n")
			if m := failedLine.FindStringSubmatch(r.stderr); m == nil || m[1] != "2" || r.code != 3 {
				t.Errorf("%s, keep going %v: exit %d, want 3 and an error in line 2: %s", fault, keepGoing, r.code, r.stderr)
			}
			// strace counts the calls of each thread, so further lines may fail.
			got := d.list(t, "")
			answers := strings.Fields(r.stdout)[1:]
			if len(answers) > 0 && (!keepGoing || got["n"] != answers[len(answers)-1]) {
				t.Errorf("%s, keep going %v: the script printed %q, and the database has %v", fault, keepGoing, r.stdout, got)
			}
			if !unknown.MatchString(r.stderr) && (got["k2"] != "" || (got["n"] != "" && len(answers) == 0)) {
				t.Errorf("%s, keep going %v: the database has %v after: %s", fault, keepGoing, got, r.stderr)
			}
		}
	}
}

// A script that arrives faster than it runs gets all its answers before kvsh waits for more.
func TestScriptAnswersAfterABurst(t *testing.T) {
	d := startedDB(t)
	c, in, answers := d.startScript(t)
	for i, lines := range []int{20, 100, 700} {
		io.WriteString(in, strings.Repeat("set k "+strings.Repeat("v", 2000)+"\n", lines)+"incr n\n")
		if answer, err := answers.ReadString('\n'); answer != fmt.Sprintln(i+1) {
			t.Errorf("after %d sets, the script printed %q, %v, want %d", lines, answer, err, i+1)
		}
		d.must(t, "", "--wait", "0s", "set", "other", "1")
	}
	in.Close()
	if err := c.Wait(); err != nil {
		t.Error(err)
	}
}
