//go:build linux

package blackbox

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"kvsh/engine"
	"kvsh/engine/local"
	"kvsh/scripts/search"
	"kvsh/scripts/testenv"
)

// exchangeCalls are the system calls at which a program that replaces a database is killed, and about how often one of
// its threads makes each.
var exchangeCalls = []struct {
	name string
	most int
}{{"renameat2", 1}, {"linkat", 4}, {"?rename,renameat", 4}, {"flock", 7}, {"mkdirat", 7}, {"fsync", 13}, {"unlinkat", 12}, {"pwrite64", 5}, {"openat", 50}}

// An exchanged is a database that is replaced again and again while others use it.
type exchanged struct {
	db
	wg      sync.WaitGroup
	stop    chan struct{}
	counts  atomic.Int64 // increments that were acknowledged
	reads   atomic.Int64
	jobs    atomic.Int64
	replace atomic.Int64 // the number of the exchange that runs

	done, killed int // exchanges
}

func newExchanged(t *testing.T) *exchanged {
	t.Helper()
	need(t, "strace")
	if out, err := exec.Command("strace", "-f", "-e", "trace=none", "-e", "inject=fsync:signal=KILL:when=9", "true").CombinedOutput(); err != nil {
		t.Skipf("strace cannot inject signals here: %v, %s", err, short(string(out)))
	}
	return &exchanged{db: db(filepath.Join(testenv.SocketDir(t), "test.kv")), stop: make(chan struct{})}
}

// each calls f until the test ends or f fails.
func (e *exchanged) each(t *testing.T, who string, f func() error) {
	e.wg.Go(func() {
		for {
			select {
			case <-e.stop:
				return
			default:
			}
			if err := f(); err != nil {
				t.Errorf("%s: %v", who, err)
				return
			}
		}
	})
}

// count calls next, which adds 1 to a key and returns the result. Every result must be one more than the last one.
func (e *exchanged) count(t *testing.T, who string, next func() (string, error)) {
	last := 0
	e.each(t, who, func() error {
		answer, err := next()
		if err != nil {
			return err
		}
		if n, err := strconv.Atoi(answer); err != nil || n != last+1 {
			return fmt.Errorf("an increment gives %q after %d", short(answer), last)
		}
		last++
		e.counts.Add(1)
		return nil
	})
}

// job runs programs with a lock whose name nobody has used before this exchange. Only one of them may run at a time.
func (e *exchanged) job(t *testing.T) {
	const alone = `mkdir "$0" && ls / > "$0/x" && rm "$0/x" && rmdir "$0"`
	e.each(t, "a job", func() error {
		name := fmt.Sprint("job:", e.replace.Load())
		held := filepath.Join(filepath.Dir(string(e.db)), "held-"+name)
		if out, err := e.command(t.Context(), "lock", "--wait", "1h", name, "--", "sh", "-c", alone, held).CombinedOutput(); err != nil {
			return fmt.Errorf("%s: %w: %s", name, err, short(string(out)))
		}
		e.jobs.Add(1)
		return nil
	})
}

// addOne adds 1 to a key of a program that has the engine in it.
func addOne(ctx context.Context, db *local.DB, key string) (answer string, err error) {
	err = db.Update(ctx, func(tx engine.Tx) error {
		n := 0
		if e, err := tx.Get(key); err == nil {
			n, _ = strconv.Atoi(string(e.Value))
		} else if !errors.Is(err, engine.ErrNotFound) {
			return err
		}
		answer = strconv.Itoa(n + 1)
		return tx.Set(key, []byte(answer))
	})
	return answer, err
}

// exchange runs kvsh, which replaces the database, and kills it at a random call. It reports whether kvsh
// succeeded before it came to that call.
func (e *exchanged) exchange(t *testing.T, r *rand.Rand, args ...string) (succeeded bool) {
	e.replace.Add(1)
	call := exchangeCalls[r.IntN(len(exchangeCalls))]
	inject := fmt.Sprintf("inject=%s:signal=KILL:when=%d", call.name, 1+r.IntN(call.most))
	strace := []string{"-f", "--seccomp-bpf", "-o", os.DevNull, "-e", "trace=" + call.name, "-e", inject, program, "-d", string(e.db), "--wait", "1h"}
	c := exec.CommandContext(t.Context(), "strace", append(strace, args...)...)
	c.Env = append(environment(filepath.Dir(string(e.db))), "GOMAXPROCS=1") // so that few threads share the calls
	switch res := finish(t, c, ""); {
	case res.code == 0:
		e.done++
		succeeded = true
	case res.code == -1 || res.code == 137:
		e.killed++
	default:
		t.Errorf("%s with %s: exit %d: %s", args[0], inject, res.code, short(res.stderr))
	}
	left, err := filepath.Glob(strings.TrimSuffix(string(e.db), ".kv") + "-old-*")
	for _, dir := range left {
		err = errors.Join(err, os.RemoveAll(dir))
	}
	if err != nil {
		t.Error(err)
	}
	return succeeded
}

// serve starts a server and returns a connection to it.
func (e *exchanged) serve(t *testing.T) (*bufio.Reader, net.Conn) {
	t.Helper()
	c := e.command(t.Context(), "--wait", "1h", "serve")
	said, err := c.StderrPipe()
	if err == nil {
		err = c.Start()
	}
	if err != nil {
		t.Fatal(err)
	}
	if line, err := bufio.NewReader(said).ReadString('\n'); !strings.HasPrefix(line, "ready: ") {
		t.Fatalf("serve says %q, %v", line, err)
	}
	conn, err := net.Dial("unix", string(e.db)+".sock")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		conn.Close()
		_ = c.Process.Signal(os.Interrupt)
		_ = c.Wait()
	})
	return bufio.NewReader(conn), conn
}

// TestExchangeBesideOthers: while a database is replaced, and whoever does that is killed at any call, nobody who uses
// the database loses a write, sees an older value or fails, and two programs never have one lock.
func TestExchangeBesideOthers(t *testing.T) {
	e := newExchanged(t)
	e.must(t, "", "set", "old", "1")
	e.must(t, "", "config", "fsync", []string{"always", "interval"}[search.Rand(t).IntN(2)])

	session := e.open(t, "--wait", "1h")
	e.count(t, "a session", func() (string, error) { return session.ask("incr session\n") })
	e.count(t, "a command", func() (string, error) {
		out, err := e.command(t.Context(), "--wait", "1h", "incr", "command").Output()
		return strings.TrimSpace(string(out)), err
	})
	answers, conn := e.serve(t)
	e.count(t, "a client", func() (string, error) {
		if _, err := conn.Write([]byte("*2\r\n$4\r\nINCR\r\n$6\r\nclient\r\n")); err != nil {
			return "", err
		}
		line, err := answers.ReadString('\n')
		return strings.Trim(line, ":\r\n"), err
	})
	embedded, err := local.Open(string(e.db), local.Options{Reopen: true, Wait: time.Hour})
	if err != nil {
		t.Fatal(err)
	}
	e.count(t, "a program with the engine", func() (string, error) { return addOne(t.Context(), embedded, "embedded") })
	reader, seen := e.open(t), 0
	e.each(t, "a reader", func() error {
		answer, err := reader.ask("get --default 0 session\n")
		if err != nil {
			return err
		}
		n, err := strconv.Atoi(answer)
		if err != nil || n < seen {
			return fmt.Errorf("got %q after %d", short(answer), seen)
		}
		seen = n
		e.reads.Add(1)
		return nil
	})
	for range 3 {
		e.job(t)
	}

	search.Rounds(t, 2, func(t *testing.T, r *rand.Rand) {
		e.must(t, "", "--wait", "1h", "set", "secret", "x")
		e.exchange(t, r, "forget", "-y", "secret")
	})
	close(e.stop)
	e.wg.Wait()
	if err := errors.Join(session.wait(), reader.wait(), embedded.Close()); err != nil {
		t.Error(err)
	}
	e.must(t, "", "--wait", "1h", "forget", "-y", "old")
	e.must(t, "", "check", "--deep")
	sum := int64(0)
	for _, key := range []string{"session", "command", "client", "embedded"} {
		n, _ := strconv.Atoi(strings.TrimSpace(e.must(t, "", "get", "--default", "0", key)))
		sum += int64(n)
	}
	if sum != e.counts.Load() {
		t.Errorf("the counters have %d, acknowledged were %d", sum, e.counts.Load())
	}
	t.Logf("%d exchanges and %d killed ones beside %d writes, %d reads and %d jobs with a lock", e.done, e.killed, e.counts.Load(), e.reads.Load(), e.jobs.Load())
}

// TestRestoreBesideLocks is the same for restore --replace, which takes back what was written.
func TestRestoreBesideLocks(t *testing.T) {
	e := newExchanged(t)
	e.must(t, "", "set", "a", "1")
	snapshot := filepath.Join(t.TempDir(), "a.kvs")
	e.must(t, "", "snapshot", "save", snapshot)
	for range 3 {
		e.job(t)
	}
	search.Rounds(t, 2, func(t *testing.T, r *rand.Rand) {
		e.must(t, "", "--wait", "1h", "set", "a", "2")
		succeeded := e.exchange(t, r, "restore", "--replace", snapshot)
		if !succeeded && e.must(t, "", "get", "a") == "2" { // It was killed before the exchange.
			e.must(t, "", "--wait", "1h", "restore", "--replace", snapshot)
		}
		if got := e.must(t, "", "get", "a"); got != "1" {
			t.Errorf("after the restore, a = %q, want 1", got)
		}
	})
	close(e.stop)
	e.wg.Wait()
	e.must(t, "", "check", "--deep")
	t.Logf("%d exchanges and %d killed ones beside %d jobs with a lock", e.done, e.killed, e.jobs.Load())
}
