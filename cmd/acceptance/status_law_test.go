package acceptance

import (
	"context"
	"fmt"
	"io"
	"math/rand/v2"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"

	"kvsh/cmd"
	"kvsh/cmd/internal/message/exit"
	"kvsh/cmd/internal/process/terminal"
	"kvsh/cmd/internal/session"
	"kvsh/scripts/search"
	"kvsh/scripts/testenv"
)

// statusLines has the arguments with which a command prints much or answers "no". A command without
// an entry runs with its sampleLine. A command that prints ages needs --json.
var statusLines = map[string][]string{
	"get":              {"a job:1 missing job:700 z", "-F status job:1 a job:700"},
	"exists":           {"a missing job:700", "--json missing"},
	"list":             {"-v", "-l -m json", "-v -m table", "--fields status --sort n", "-w status=done", "-w nofield=1", "-v --at 1", "--sort nofield", "-m kvsh --sort n"},
	"count":            {"", "-w status=done", "-w nofield=1"},
	"grep":             {"done", "nothing", "done -w nofield=1"},
	"stats":            {"", "n --by status", "n nofield"},
	"sum":              {"--prefix job: n"},
	"log":              {"", "-m kvsh", "job:700", "--oneline", "-F status", "-f --until 3", "-m pretty"},
	"history":          {"a", "job:700", "-F status job:700"},
	"diff":             {"", "1", "--patch 1", "1 2", "a.kv.kvs", "--json a.kv.kvs"},
	"export":           {"", "--format csv", "--format json", "--format sql --key id"},
	"del":              {"a missing", "-w status=done", "--dry-run --all"},
	"mv":               {"--prefix job: old:"},
	"cp":               {"--prefix job: old:"},
	"edit":             {"a -- echo new"},
	"undo":             {"", "--dry-run --rev 2"},
	"import":           {"--key id open.csv", "--dry-run --key id --delete open.csv"},
	"restore":          {"a.kv.kvs --to new.kv", "a.kv.kvs --prefix job:"},
	"snapshot save":    {"new.kvs"},
	"snapshot ls":      {"--json ."},
	"watch":            {"--after 1 -n 500"},
	"memo":             {"-- echo result"},
	"work":             {"job:77* -- echo finished"},
	"sync":             {"--once peer.kv"},
	"exec":             {"a -- echo result"},
	"snapshot restore": {"a.kv.kvs --to new.kv"},
	"show":             {"--json job:700"},
	"info":             {"--json"},
	"snapshot verify":  {"--json a.kv.kvs"},
	"check":            {"--deep"},
	"send":             {"replica.kv"},
}

// needsMoreInput are the commands that fail by themselves, without a script, a terminal or a sender.
var needsMoreInput = strings.Fields("begin commit rollback shell receive")

// With a full stdout, a damaged block or a timeout, a command either gives its complete output and
// its usual status, or exits with 2 or more and says why.
func TestLawCompleteOutputOrAFailure(t *testing.T) {
	commands := slices.DeleteFunc(declaredCommands(t), func(d declared) bool { return slices.Contains(needsMoreInput, d.Name) })
	search.Rounds(t, 4, func(t *testing.T, r *rand.Rand) {
		base := statusDirectory(t, r)
		for _, d := range commands {
			for _, line := range d.statusLines() {
				t.Run(strings.Join(line, " "), func(t *testing.T) { checkStatus(t, r, base, line) })
			}
		}
	})
}

func (d declared) statusLines() (lines [][]string) {
	name := exit.CommandName(d.command)
	if statusLines[name] == nil {
		return [][]string{d.sampleLine("a.kv")}
	}
	for _, args := range statusLines[name] {
		lines = append(lines, strings.Fields(name+" "+args))
	}
	return lines
}

// statusDirectory returns a directory with a.kv and an older snapshot of it. Both have many blocks.
func statusDirectory(t *testing.T, r *rand.Rand) string {
	dir := testenv.MemoryDir(t)
	t.Chdir(dir)
	for _, status := range []string{"open", "done"} {
		rows := []byte("id,status,n,token\n")
		for i := range 1500 {
			rows = fmt.Appendf(rows, "job:%d,%s,%d,%x\n", i, status, r.IntN(1000), r.Uint64())
		}
		if err := os.WriteFile(status+".csv", rows, 0o600); err != nil {
			t.Fatal(err)
		}
	}
	succeed(t, "a.kv", "-c", "import --key id open.csv; snapshot save a.kv.kvs; import --key id done.csv; compact; mset a 1 z 1")
	succeed(t, "peer.kv", "set", "p", "1")
	return dir
}

// An ending is what a script sees of a command.
type ending struct {
	status    int
	out, errs string
}

// variesByRun matches the times in an output.
var variesByRun = regexp.MustCompile(`\d{4}-\d\d-\d\d[T ][\d:.]+`)

func (e ending) stableOutput() string { return variesByRun.ReplaceAllString(e.out, "…") }

func checkStatus(t *testing.T, r *rand.Rand, base string, line []string) {
	line = slices.Insert(line, 0, "-y")
	dir := testenv.MemoryDir(t)
	t.Chdir(dir)

	resetDirectory(t, base)
	want, steps := runUntilTimeout(line, -1)
	if want.status > exit.No {
		t.Fatalf("the line fails without any harm, so the command needs better statusLines: %s", want.errs)
	}
	check := func(harm string, got ending, reason string) {
		t.Helper()
		isComplete := got.status == want.status && got.stableOutput() == want.stableOutput()
		saysWhy := regexp.MustCompile(reason).MatchString(got.errs)
		if !isComplete && (got.status <= exit.No || !saysWhy) {
			t.Errorf("with %s: status %d, %d bytes of output and %q, want status %d and %d bytes, or a failure that says why",
				harm, got.status, len(got.out), got.errs, want.status, len(want.out))
		}
	}

	resetDirectory(t, base)
	room := r.IntN(max(len(want.out), 1))
	check(fmt.Sprintf("room for %d bytes", room), runWithRoom(line, room), "no space")

	for _, pattern := range []string{"a.kv/tables/*.kvt", "a.kv/history/*1", "a.kv.kvs"} {
		resetDirectory(t, base)
		place := damageBlock(t, r, pattern)
		check("damage in "+place, runWithRoom(line, 1<<30), "damage")
	}

	for _, step := range []int{0, r.IntN(steps + 1), steps / 2} {
		resetDirectory(t, base)
		got, _ := runUntilTimeout(line, step)
		check(fmt.Sprintf("a timeout at step %d of %d", step, steps), got, "timed out")
	}
}

// resetDirectory makes the working directory a copy of base.
func resetDirectory(t *testing.T, base string) {
	names, _ := filepath.Glob("*")
	for _, name := range names {
		if err := os.RemoveAll(name); err != nil {
			t.Fatal(err)
		}
	}
	if err := os.CopyFS(".", os.DirFS(base)); err != nil {
		t.Fatal(err)
	}
}

// damageBlock changes a bit in the middle half of a file, and says where.
func damageBlock(t *testing.T, r *rand.Rand, pattern string) (place string) {
	names, _ := filepath.Glob(pattern)
	if len(names) != 1 {
		t.Fatalf("%s matches %q, want one file", pattern, names)
	}
	b, err := os.ReadFile(names[0])
	if err != nil {
		t.Fatal(err)
	}

	at := len(b)/4 + r.IntN(len(b)/2)
	b[at] ^= 1
	if err := os.WriteFile(names[0], b, 0o600); err != nil {
		t.Fatal(err)
	}
	return fmt.Sprintf("%s at byte %d", pattern, at)
}

// A smallDisk is an output that is full after some bytes.
type smallDisk struct {
	io.Writer
	room int
}

func (d *smallDisk) Write(b []byte) (int, error) {
	n, _ := d.Writer.Write(b[:min(len(b), d.room)])
	d.room -= n
	if n < len(b) {
		return n, syscall.ENOSPC
	}
	return n, nil
}

func runWithRoom(line []string, room int) ending {
	var out, errs sharedOutput
	streams := terminal.Streams{In: strings.NewReader(""), Out: &smallDisk{&out, room}, Err: &errs, LookupEnv: noVariables}
	status := cmd.Run(context.Background(), slices.Concat([]string{"a.kv"}, line), streams)
	return ending{status, out.String(), errs.String()}
}

// A stepDeadline is a context that times out after a number of steps. A step is a call of Err or a
// write to stdout.
type stepDeadline struct {
	context.Context
	done  chan struct{}
	limit int // negative for no limit

	mu    sync.Mutex
	steps int
	err   error
}

func (d *stepDeadline) Done() <-chan struct{} { return d.done }

func (d *stepDeadline) Err() error {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.steps == d.limit {
		d.err = context.DeadlineExceeded
		close(d.done)
	}
	d.steps++
	return d.err
}

func (d *stepDeadline) Write(b []byte) (int, error) {
	_ = d.Err()
	return len(b), nil
}

// runUntilTimeout gives only the line a deadline, as --timeout does. cmd.Run would notice the end
// of its own context, even if the command had ignored it.
func runUntilTimeout(line []string, limit int) (e ending, steps int) {
	ctx := &stepDeadline{Context: context.Background(), done: make(chan struct{}), limit: limit}
	var out, errs sharedOutput
	s := session.NewSession(terminal.Streams{In: strings.NewReader(""), Out: io.MultiWriter(&out, ctx), Err: &errs, LookupEnv: noVariables})
	s.Settings.DB = "a.kv"

	err := runLine(ctx, s, line)
	if err != nil {
		s.Report(err)
	}
	_ = s.Close() // Nothing is wrong with the output or the disk.

	ctx.mu.Lock()
	defer ctx.mu.Unlock()
	return ending{exit.Status(err), out.String(), errs.String()}, ctx.steps
}
