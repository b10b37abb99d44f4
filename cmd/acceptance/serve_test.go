package acceptance

import (
	"bufio"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"kvsh/cmd/internal/message/exit"
	"kvsh/engine/vfs"
	"kvsh/repl/screentest"
	"kvsh/scripts/testenv"
)

// directoryToServe is like testDirectory, but its path is short enough for the socket beside it.
func directoryToServe(t *testing.T) string {
	t.Helper()
	path := filepath.Join(testenv.SocketDir(t), "t.kv")
	if code, _, errs := invoke(t, "", "-d", path, "set", "k", "v"); code != exit.Yes {
		t.Fatalf("set = %d, want 0: %s", code, errs)
	}
	return path
}

// startServe starts a server on the socket of a database.
func startServe(t *testing.T, path string) *exec.Cmd {
	t.Helper()
	p := kvshProcess(t, path, "serve")
	p.Stderr = nil
	errs, err := p.StderrPipe()
	if err != nil {
		t.Fatal(err)
	}
	if err := p.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _, _ = p.Process.Kill(), p.Wait() })
	line, err := bufio.NewReader(errs).ReadString('\n')
	if want := "ready: redis-cli -s " + path + ".sock\n"; line != want {
		t.Fatalf("serve says %q, %v, want %q", line, err, want)
	}
	return p
}

// ask sends a line to a server, and returns the first line of the answer.
func ask(c net.Conn, line string) (string, error) {
	if _, err := fmt.Fprintln(c, line); err != nil {
		return "", err
	}
	answer, err := bufio.NewReader(c).ReadString('\n')
	return strings.TrimSpace(answer), err
}

// TestServeKilled: after kill -9 under load, everything that was acknowledged is there, and the next server replaces the
// socket.
func TestServeKilled(t *testing.T) {
	path := directoryToServe(t)
	const clients, writesBeforeKill = 8, 300
	// On a busy machine, a client may get no turn before the kill. Its counter then stays as it was.
	var acked [clients]int
	for range 3 {
		p := startServe(t, path)
		var conns [clients]net.Conn
		for i := range conns {
			var err error
			if conns[i], err = net.Dial("unix", path+".sock"); err != nil {
				t.Fatal(err)
			}
		}
		var wg sync.WaitGroup
		var all atomic.Int64
		for i, c := range conns {
			wg.Go(func() {
				defer c.Close()
				for {
					answer, err := ask(c, fmt.Sprint("INCR n", i))
					if err != nil {
						return
					}
					if acked[i], err = strconv.Atoi(strings.TrimPrefix(answer, ":")); err != nil {
						t.Errorf("INCR answers %q", answer)
						return
					}
					if all.Add(1) == writesBeforeKill {
						_ = p.Process.Kill()
					}
				}
			})
		}
		wg.Wait()
		if all.Load() < writesBeforeKill {
			t.Fatalf("the server stopped answering after %d writes, before it was killed", all.Load())
		}
		_ = p.Wait()
		for i, want := range acked {
			code, out, errs := invoke(t, "", "-d", path, "get", "--default", "0", fmt.Sprint("n", i))
			n, _ := strconv.Atoi(strings.TrimSpace(out))
			if code != exit.Yes || n < want || n > want+1 {
				t.Errorf("n%d = %q %s after the kill, want %d or one more", i, out, errs, want)
			}
			acked[i] = n
		}
	}
}

// TestServeSocket: only the user can open the socket, a second server leaves it alone, a restored database is
// served, and SIGTERM removes the socket.
func TestServeSocket(t *testing.T) {
	path := directoryToServe(t)
	p := startServe(t, path)
	if info, err := os.Stat(path + ".sock"); err != nil || info.Mode().Perm() != 0o600 {
		t.Errorf("the socket: %v, %v, want mode 0600", info, err)
	}
	if code, _, errs := invoke(t, "", "-d", path, "serve"); code != exit.Busy {
		t.Errorf("a second server: %d %s, want %d", code, errs, exit.Busy)
	}
	c, err := net.Dial("unix", path+".sock")
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	if answer, err := ask(c, "STRLEN k"); answer != ":1" || err != nil {
		t.Errorf("STRLEN k = %s, %v, want :1", answer, err)
	}
	for _, args := range [][]string{{"snapshot", "save", path + "s"}, {"del", "k"}, {"restore", "-y", "--replace", path + "s"}} {
		if code, _, errs := invoke(t, "", append([]string{"-d", path}, args...)...); code != exit.Yes {
			t.Fatalf("%q = %d: %s", args, code, errs)
		}
	}
	if answer, err := ask(c, "STRLEN k"); answer != ":1" || err != nil {
		t.Errorf("STRLEN k = %s, %v after a restore, want :1", answer, err)
	}
	if err := p.Process.Signal(syscall.SIGTERM); err != nil {
		t.Fatal(err)
	}
	if err := p.Wait(); err != nil {
		t.Errorf("after SIGTERM: %v, want exit code 0", err)
	}
	if _, err := os.Lstat(path + ".sock"); !os.IsNotExist(err) {
		t.Errorf("the socket after SIGTERM: %v, want none", err)
	}
}

// refusedServe runs a server that must not start, and returns its exit code and its message.
func refusedServe(t *testing.T, path string, flags ...string) (code int, errs string) {
	t.Helper()
	p := kvshProcess(t, path, append([]string{"serve"}, flags...)...)
	var text strings.Builder
	p.Stderr = &text
	if err := p.Start(); err != nil {
		t.Fatal(err)
	}
	defer time.AfterFunc(screentest.Patience, func() { _ = p.Process.Kill() }).Stop()
	_ = p.Wait()
	return p.ProcessState.ExitCode(), text.String()
}

// TestServeOthersFile: serve leaves a file alone that is not its socket, at the start and at the end.
func TestServeOthersFile(t *testing.T) {
	path := directoryToServe(t)
	socket := path + ".sock"
	if err := os.WriteFile(socket, []byte("text"), 0o600); err != nil {
		t.Fatal(err)
	}
	if code, errs := refusedServe(t, path); code != exit.Refused {
		t.Errorf("serve = %d %s, want %d", code, errs, exit.Refused)
	}
	if text, err := os.ReadFile(socket); string(text) != "text" {
		t.Errorf("the file has %q, %v after serve", text, err)
	}
	if err := os.Remove(socket); err != nil {
		t.Fatal(err)
	}
	first := startServe(t, path)
	if err := os.Remove(socket); err != nil {
		t.Fatal(err)
	}
	startServe(t, path)
	if err := first.Process.Signal(syscall.SIGTERM); err != nil {
		t.Fatal(err)
	}
	if err := first.Wait(); err != nil {
		t.Error(err)
	}
	if c, err := net.Dial("unix", socket); err != nil {
		t.Errorf("after the first server has ended, the second one cannot be reached: %v", err)
	} else {
		c.Close()
	}
}

// TestServeLocked: a lock on the directory does not stop serve for ever.
func TestServeLocked(t *testing.T) {
	path := directoryToServe(t)
	dir, err := os.Open(filepath.Dir(path))
	if err != nil {
		t.Fatal(err)
	}
	defer dir.Close()
	if _, err := vfs.NewFile(dir).Lock(false); err != nil {
		t.Fatal(err)
	}
	code, errs := refusedServe(t, path, "--wait", "10ms")
	if code != exit.Busy || !strings.Contains(errs, dir.Name()) {
		t.Errorf("serve = %d %s, want %d and the name of the directory", code, errs, exit.Busy)
	}
}

// TestServeGone: a server writes nothing to a new database in the place of one that is gone, as with a disk that was unmounted.
// When the database is back, the server uses it.
func TestServeGone(t *testing.T) {
	path := directoryToServe(t)
	startServe(t, path)
	c, err := net.Dial("unix", path+".sock")
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	for _, step := range []struct{ from, to, want string }{
		{"", "", "+OK"},
		{path, path + ".away", "-ERR"},
		{path + ".away", path, "+OK"},
	} {
		if step.from != "" {
			if err := os.Rename(step.from, step.to); err != nil {
				t.Fatal(err)
			}
		}
		if answer, err := ask(c, "SET a 1"); err != nil || !strings.HasPrefix(answer, step.want) {
			t.Errorf("after moving %q to %q, SET = %q, %v, want %s", step.from, step.to, answer, err, step.want)
		}
	}
}
