//go:build linux

package blackbox

import (
	"bytes"
	"context"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"kvsh/scripts/search"
	"kvsh/scripts/testenv"
)

// killsPerCopy is how often send or receive is killed before the copy is compared with its source.
const killsPerCopy = 10

// TestKillSend: if send and receive are killed again and again while others write, the same line continues the
// copy. In the end it is equal to its source at every revision, with the same log. When one of the two is killed,
// the other one ends.
func TestKillSend(t *testing.T) {
	testenv.Slow(t)
	kills, revisions := 0, 0
	search.Rounds(t, 1, func(t *testing.T, r *rand.Rand) {
		from, to := newDB(t), newDB(t)
		from.must(t, "", "set", "a", "0")
		stop, written := make(chan struct{}), make(chan int)
		seed := r.Uint64()
		go func() { written <- from.writeAll(t, rand.New(rand.NewPCG(seed, 0)), stop) }()
		for range killsPerCopy {
			from.killSend(t, r, to)
			kills++
		}
		close(stop)
		revisions += <-written
		if t.Failed() {
			return
		}
		from.must(t, "", "send", "--", program, "-d", string(to), "receive")
		compareCopy(t, r, from, to)
	})
	t.Logf("%d kills, %d transactions", kills, revisions)
}

// TestKillSendAfterForget: if either end is killed while a replica repeats a forget, the next send
// completes it. Then no file of the replica or of its old replica has the value, and another key
// still has its history.
func TestKillSendAfterForget(t *testing.T) {
	testenv.Slow(t)
	search.Rounds(t, 1, func(t *testing.T, r *rand.Rand) {
		from, to := newDB(t), newDB(t)
		var records strings.Builder
		for i := range 10_000 {
			fmt.Fprintf(&records, "k%d\t%s\n", i, text(r, 50))
		}
		from.must(t, "", "set", "rent", "1200")
		from.must(t, records.String(), "import", "--format", "tsv")
		from.must(t, "", "set", "rent", "1250")

		for i := range killsPerCopy {
			token := fmt.Sprintf("token-%d-%016x", i, r.Uint64())
			from.must(t, "", "set", "token", token)
			receive := []string{"send", "--", program, "-d", string(to), "receive"}
			from.must(t, "", receive...)
			if i%5 == 0 {
				from.must(t, "", append(receive, "--replace")...)
			}
			from.must(t, "", "-y", "forget", "token")
			from.killSend(t, r, to)
			from.must(t, "", receive...)

			err := filepath.WalkDir(filepath.Dir(string(to)), func(path string, _ os.DirEntry, err error) error {
				if content, _ := os.ReadFile(path); bytes.Contains(content, []byte(token)) {
					t.Errorf("%s still has the token", path)
				}
				return err
			})
			if got := to.must(t, "", "-q", "get", "--at", "1", "rent"); err != nil || strings.TrimSpace(got) != "1200" {
				t.Fatalf("the first rent is %q, %v, want 1200", got, err)
			}
		}
		to.must(t, "", "check")
	})
}

// writeAll writes in every way until stop is closed, and returns the number of transactions.
func (d db) writeAll(t *testing.T, r *rand.Rand, stop chan struct{}) (n int) {
	var records strings.Builder
	for i := range 20_000 {
		fmt.Fprintf(&records, "{\"key\":\"i%d\",\"value\":\"%s\"}\n", r.IntN(40_000), text(r, 20+i%100))
	}
	file := filepath.Join(filepath.Dir(string(d)), "records.jsonl")
	if err := os.WriteFile(file, []byte(records.String()), 0o600); err != nil {
		t.Error(err)
		return 0
	}
	p := d.open(t, "--wait", "1h")
	defer func() {
		_, _ = p.ask("count\n") // a del that finds nothing must not be the last command, whose status counts
		if err := p.wait(); err != nil {
			t.Error(err)
		}
	}()
	for ; ; n++ {
		select {
		case <-stop:
			return n
		default:
		}
		key := fmt.Sprintf("k%d", r.IntN(50))
		line := fmt.Sprintf("set --rev %s %s", key, text(r, 1+r.IntN(200)))
		switch k := r.IntN(400); {
		case k == 0:
			line = "import --rev --on-conflict replace " + file
		case k == 1:
			line = "compact\ncount"
		case k < 100:
			line = "del -q " + key
		case k < 150:
			line = fmt.Sprintf("set --rev --ttl %dms %s %d", 1+r.IntN(50), key, n)
		case k < 250:
			line = fmt.Sprintf("mset --rev %s %d i%d %s", key, n, r.IntN(40_000), text(r, 1+r.IntN(2000)))
		}
		if _, err := p.ask(line + "\n"); err != nil {
			t.Errorf("%.50s: %v", line, err)
			return n
		}
	}
}

// killSend starts send --follow and kills it or its receiver at a random moment. The other one must end.
func (d db) killSend(t *testing.T, r *rand.Rand, to db) {
	t.Helper()
	pidFile := filepath.Join(t.TempDir(), "pid")
	ctx, cancel := context.WithTimeout(t.Context(), commandLimit)
	defer cancel()
	c := d.command(ctx, "send", "--follow", "--", "sh", "-c", `echo $$ > "$0"; exec "$@"`, pidFile, program, "-d", string(to), "receive")
	var stderr bytes.Buffer
	c.Stderr = &stderr // both have it, so Wait waits for both
	c.WaitDelay = commandLimit
	if err := c.Start(); err != nil {
		t.Fatal(err)
	}
	time.Sleep(time.Duration(r.Int64N(int64(100 * time.Millisecond)))) // only moves the kill to another place
	victim := c.Process.Pid
	if b, err := os.ReadFile(pidFile); err == nil && r.IntN(2) == 0 {
		if pid, err := strconv.Atoi(strings.TrimSpace(string(b))); err == nil {
			victim = pid
		}
	}
	if err := syscall.Kill(victim, syscall.SIGKILL); err != nil {
		t.Errorf("kill: %v: it ended by itself: %s", err, stderr.String())
	}
	err := c.Wait()
	if ctx.Err() != nil || c.ProcessState == nil || c.ProcessState.Success() {
		t.Errorf("after a kill of %d, send ended with %v, want an error at once", victim, err)
	}
	// If send is killed while it writes the first bytes, receive cannot know what they are.
	said := strings.ReplaceAll(stderr.String(), "the input is damaged, cut off or not from send", "")
	if strings.Contains(said, "needed") || strings.Contains(said, "damaged") {
		t.Errorf("after a kill: %s", said)
	}
}

// compareCopy compares everything that a copy has in common with its source.
func compareCopy(t *testing.T, r *rand.Rand, from, to db) {
	t.Helper()
	same := func(args ...string) string {
		t.Helper()
		args = append([]string{"-q"}, args...) // or log mentions the writes that a kill cut off in the copy
		got, want := to.run(t, "", args...), from.run(t, "", args...)
		if got != want || want.code > 1 {
			a, b := got.stdout, want.stdout
			for n := strings.IndexByte(a, '\n') + 1; n > 0 && strings.HasPrefix(b, a[:n]); n = strings.IndexByte(a, '\n') + 1 {
				a, b = a[n:], b[n:]
			}
			t.Errorf("%s: the copy says, after equal lines, %d\n%s\nwant %d\n%s\nstderr %q, want %q",
				describe(args), got.code, short(a), want.code, short(b), got.stderr, want.stderr)
		}
		return want.stdout
	}
	newest, _, _ := strings.Cut(same("log", "--json", "--limit", "1"), ",")
	last, err := strconv.Atoi(strings.TrimPrefix(newest, `{"rev":`))
	if err != nil {
		t.Fatal(err)
	}
	same("log", "--json")
	same("hash")
	for range 20 {
		same("hash", "--at", strconv.Itoa(1+r.IntN(last)))
		same("history", "--json", fmt.Sprintf("k%d", r.IntN(50)))
	}
	to.must(t, "", "check", "--deep")
}
