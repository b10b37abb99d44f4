package storetest

import (
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"kvsh/engine/remote/store"
)

// Limit is the timeout for events that are certain to happen unless there is a bug.
const Limit = 10 * time.Minute

// A busy test machine can be slow to connect, which must not count as a server that is gone.
func init() { store.Patience = 15 * time.Second }

// A Process is a server, such as Redis or etcd, that a test runs as a child process, and can kill,
// pause and restart. Set Args after NewProcess, and then call Start and Await.
type Process struct {
	T    testing.TB
	Port int
	Args []string // the program and its arguments
	Data string   // the directory of its data
	cmd  *exec.Cmd
	log  string // the file that receives its output
}

// NewProcess returns a process that does not run yet. It is killed at the end of the test.
func NewProcess(t testing.TB) *Process {
	t.Helper()
	p := &Process{T: t, Port: FreePort(t), Data: filepath.Join(t.TempDir(), "data"), log: filepath.Join(t.TempDir(), "log")}
	t.Cleanup(p.Kill)
	return p
}

// Servers get ports from firstPort on. These ports, and the ports of their Redis cluster buses, lie
// below the ephemeral ports. So the kernel cannot hand one to another socket before the server has
// started, or while it restarts.
const (
	firstPort, portCount = 11_000, 10_000
	busOffset            = 10_000 // from the port of a Redis server to its cluster bus
)

// portsTried makes each call of FreePort go on where the last one stopped.
var portsTried atomic.Int64

// FreePort reserves a port for the rest of the test. The port of its cluster bus is free too.
func FreePort(t testing.TB) int {
	t.Helper()
	for range portCount {
		// The process ID makes concurrent test processes start at different ports.
		port := firstPort + (100*os.Getpid()+int(portsTried.Add(1)))%portCount
		// Holding the UDP port of the same number keeps the tests in other processes away.
		claim, err := net.ListenPacket("udp", fmt.Sprint("127.0.0.1:", port))
		if err != nil {
			continue
		}
		if isFree(port) && isFree(port+busOffset) {
			t.Cleanup(func() { claim.Close() })
			return port
		}
		claim.Close()
	}
	t.Fatal("no port is free")
	return 0
}

func isFree(port int) bool {
	l, err := net.Listen("tcp", fmt.Sprint("127.0.0.1:", port))
	return err == nil && l.Close() == nil
}

// RefusingPort returns a port that refuses connections, and that nobody else gets during the test.
// It binds a socket to the port, but does not listen.
func RefusingPort(t testing.TB) int {
	t.Helper()
	fd, err := syscall.Socket(syscall.AF_INET, syscall.SOCK_STREAM, 0)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { syscall.Close(fd) })
	err = syscall.Bind(fd, &syscall.SockaddrInet4{Addr: [4]byte{127, 0, 0, 1}})
	address, addressErr := syscall.Getsockname(fd)
	if err := errors.Join(err, addressErr); err != nil {
		t.Fatal(err)
	}
	return address.(*syscall.SockaddrInet4).Port
}

// Addr returns the address of the server, such as 127.0.0.1:6379.
func (p *Process) Addr() string { return fmt.Sprintf("127.0.0.1:%d", p.Port) }

// Start starts the process, but does not wait until it accepts connections; see Await.
func (p *Process) Start() {
	p.T.Helper()
	log, err := os.Create(p.log)
	if err != nil {
		p.T.Fatal(err)
	}
	defer log.Close()
	p.cmd = exec.Command(p.Args[0], p.Args[1:]...)
	p.cmd.Stdout, p.cmd.Stderr = log, log
	if err := errors.Join(os.MkdirAll(p.Data, 0o700), p.cmd.Start()); err != nil {
		p.T.Fatal(err)
	}
}

// Await waits until the process accepts connections.
func (p *Process) Await() {
	p.T.Helper()
	for begin := time.Now(); time.Since(begin) < Limit; time.Sleep(5 * time.Millisecond) {
		if c, err := net.Dial("tcp", p.Addr()); err == nil {
			c.Close()
			return
		}
	}
	text, _ := os.ReadFile(p.log)
	p.T.Fatalf("%s does not start: %s", p.Args[0], text)
}

// Restart starts the process after Kill, and waits until it accepts connections.
func (p *Process) Restart() {
	p.T.Helper()
	p.Start()
	p.Await()
}

// Kill sends SIGKILL, and waits for the process to exit. It does nothing before the first Start.
func (p *Process) Kill() {
	if p.cmd != nil {
		_ = p.cmd.Process.Kill()
		_ = p.cmd.Wait()
	}
}

// Signal sends a signal. After SIGSTOP, the process accepts connections and does not answer.
func (p *Process) Signal(s syscall.Signal) { _ = p.cmd.Process.Signal(s) }

// Lose removes all data of the server. The process must not be running.
func (p *Process) Lose() {
	p.T.Helper()
	if err := os.RemoveAll(p.Data); err != nil {
		p.T.Fatal(err)
	}
}

// Backup copies the data. The returned function puts the copy back. Both restart the process.
func (p *Process) Backup() (putBack func()) {
	p.T.Helper()
	saved := filepath.Join(p.T.TempDir(), "saved")
	replace := func(to, from string) {
		p.T.Helper()
		p.Kill()
		if err := errors.Join(os.RemoveAll(to), os.CopyFS(to, os.DirFS(from))); err != nil {
			p.T.Fatal(err)
		}
		p.Restart()
	}
	replace(saved, p.Data)
	return func() { replace(p.Data, saved) }
}
