//go:build linux

package blackbox

import (
	"encoding/json"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"

	"kvsh/scripts/search"
	"kvsh/scripts/testenv"
)

// A script of increments that is killed, and resumed from the place that log shows, ends with the
// exact total. Each round kills the resumed script too.
func TestKilledScriptResumes(t *testing.T) {
	need(t, "sed")
	search.Rounds(t, testenv.SizeFor(t, 4, 30), func(t *testing.T, r *rand.Rand) {
		d := startedDB(t)
		script, total := increments(r)
		file := filepath.Join(t.TempDir(), "job 1:2.kvsh")

		var places []string
		for range 2 {
			if err := os.WriteFile(file, []byte(script), 0o666); err != nil {
				t.Fatal(err)
			}
			d.killScript(t, r, file)
			place := d.lastPlace(t)
			script = blankUpTo(t, script, place)
			places = append(places, place)
		}

		d.must(t, script, "-q")
		got := strings.TrimSpace(d.must(t, "", "get", "total"))
		if got != strconv.Itoa(total) {
			t.Errorf("after kills at %v, the total is %s, want %d", places, got, total)
		}
		t.Logf("killed at %s: total %s, want %d", strings.Join(places, " and "), got, total)
	})
}

// increments returns a script that adds to one key in many ways, and the sum. It prints more than
// 300 KiB.
func increments(r *rand.Rand) (script string, total int) {
	var b strings.Builder
	for range 30_000 {
		n := 1_000_000 + r.IntN(1_000_000)
		add := fmt.Sprint("incr total ", n)
		total += n

		switch kind := r.IntN(400); {
		case kind == 0:
			fmt.Fprintf(&b, "begin\n%s\nset note x\ncommit -M 'a message'\n", add)
		case kind < 40:
			fmt.Fprintf(&b, "set -q --if-absent first v; %s # incr total\n\n# a comment\n", add)
		case kind < 80:
			fmt.Fprintf(&b, "%s; set note 'é\nincr total\n'; ", add)
		case kind < 120:
			fmt.Fprintf(&b, "%s;", add)
		case kind < 160:
			fmt.Fprintf(&b, "%s -M why\n", add)
		default:
			fmt.Fprintln(&b, add)
		}
	}
	return b.String(), total
}

// killScript runs a script, and kills it at some time after its first commit. The script cannot
// end before that, because nobody reads its output, which does not fit in the pipe.
func (d db) killScript(t *testing.T, r *rand.Rand, file string) {
	total := func() string { return d.must(t, "", "get", "--default", "0", "total") }
	before := total()
	c := d.command(t.Context(), "-q", "-f", file)
	_, pipeErr := c.StdoutPipe()
	if err := errors.Join(pipeErr, c.Start()); err != nil {
		t.Fatal(err)
	}
	for start := time.Now(); total() == before; {
		if time.Since(start) > commandLimit {
			t.Fatal("the script commits nothing")
		}
	}

	time.Sleep(time.Duration(r.Int64N(int64(50 * time.Millisecond))))
	err := c.Process.Kill()
	_ = c.Wait()
	if err != nil || c.ProcessState.Exited() {
		t.Fatalf("the script was not killed: %v, %v", err, c.ProcessState)
	}
}

// lastPlace returns the LINE or LINE:COLUMN of the newest commit.
func (d db) lastPlace(t *testing.T) string {
	var commit struct{ Script string }
	row := d.must(t, "", "log", "-n", "1", "--oneline", "--json")
	if err := json.Unmarshal([]byte(row), &commit); err != nil {
		t.Fatal(err)
	}
	_, place, ok := strings.Cut(commit.Script, ".kvsh:")
	if !ok {
		t.Fatalf("log names no line: %s", row)
	}
	return place
}

// blankUpTo removes the commands up to a place, as docs/recovery.md says.
func blankUpTo(t *testing.T, script, place string) string {
	program := "1," + place + "s/.*//"
	if line, column, ok := strings.Cut(place, ":"); ok {
		program = fmt.Sprintf(`%ss/^.\{%s\}//; %[1]s,$!s/.*//`, line, column)
	}
	sed := exec.CommandContext(t.Context(), "sed", program)
	sed.Env = []string{"LC_ALL=C"}
	r := finish(t, sed, script)
	if r.code != 0 {
		t.Fatalf("sed %s: %s", program, r.stderr)
	}
	return r.stdout
}
