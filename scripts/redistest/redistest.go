// Package redistest starts Redis servers for tests.
//
// Other programs should not use this package.
package redistest

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"kvsh/scripts/storetest"
	"kvsh/scripts/testenv"
)

// A Server is a redis-server process on the loopback interface. It is killed at the end of the
// test.
type Server struct{ *storetest.Process }

// Start starts a server whose data survives kill -9. options are further arguments for
// redis-server, such as --appendfsync no for speed. In a quick run or without redis-server, Start skips the test.
func Start(t testing.TB, options ...string) *Server {
	t.Helper()

	// A rewrite of the append-only file runs in a child, which would outlive a killed server and
	// write into a directory that the test is removing.
	defaults := []string{"--save", "", "--appendonly", "yes", "--appendfsync", "always", "--auto-aof-rewrite-percentage", "0"}
	return start(t, append(defaults, options...)...)
}

// StartSecure starts a server that requires TLS and a client certificate. The file cert is both the
// server's certificate and the authority that it trusts.
func StartSecure(t testing.TB, cert, key string) *Server {
	t.Helper()
	s := &Server{storetest.NewProcess(t)}
	return s.run("--appendonly", "yes", "--port", "0", "--tls-port", fmt.Sprint(s.Port), "--tls-cert-file", cert, "--tls-key-file", key, "--tls-ca-cert-file", cert)
}

func start(t testing.TB, args ...string) *Server {
	t.Helper()
	s := &Server{storetest.NewProcess(t)}
	return s.run(append(args, "--port", fmt.Sprint(s.Port))...)
}

// run starts redis-server with args, and waits until it accepts connections.
func (s *Server) run(args ...string) *Server {
	s.T.Helper()
	testenv.NeedServer(s.T, "redis-server")
	s.Args = append([]string{"redis-server"}, args...)
	s.Args = append(s.Args, "--bind", "127.0.0.1", "--dir", s.Data)
	s.Restart()
	return s
}

// ACL returns the arguments of the ACL SETUSER line in docs/redis-etcd.md, so that tests use the
// documented permissions. They define the user app, with the password PASSWORD, for the database
// app.
func ACL(t testing.TB) []string {
	t.Helper()
	root, err := exec.Command("go", "list", "-m", "-f", "{{.Dir}}", "kvsh").Output()
	if err != nil {
		t.Fatal(err)
	}
	page, err := os.ReadFile(filepath.Join(strings.TrimSpace(string(root)), "docs", "redis-etcd.md"))
	_, rest, found := strings.Cut(string(page), "ACL SETUSER ")
	if !found {
		t.Fatalf("the manual has no ACL line: %v", err)
	}
	line, _, _ := strings.Cut(rest, "\n")
	return strings.Fields(line)
}

// Ask runs a command with redis-cli, and returns its trimmed output, including any error message.
func (s *Server) Ask(command ...string) string {
	out, _ := exec.Command("redis-cli", append([]string{"-p", fmt.Sprint(s.Port)}, command...)...).CombinedOutput()
	return strings.TrimSpace(string(out))
}

// await repeats a command until its answer contains text. It fails the test after storetest.Limit.
func (s *Server) await(text string, command ...string) {
	s.T.Helper()
	for begin := time.Now(); !strings.Contains(s.Ask(command...), text); time.Sleep(10 * time.Millisecond) {
		if time.Since(begin) > storetest.Limit {
			s.T.Fatalf("%s answers %q, want %q", s.Addr(), s.Ask(command...), text)
		}
	}
}
