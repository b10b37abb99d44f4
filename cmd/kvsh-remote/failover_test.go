package main

import (
	"bufio"
	"fmt"
	"io"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"kvsh/scripts/etcdtest"
	"kvsh/scripts/redistest"
	"kvsh/scripts/storetest"
)

// Through a kill, a restart from an older state and a failover, each long-running command goes on or ends with a clear error.
func TestLongRunningOnSentinel(t *testing.T) {
	t.Parallel()
	c := redistest.StartSentinels(t)
	setDownAfter := func(d time.Duration) {
		for _, s := range c.Sentinels {
			s.Ask("sentinel", "set", "main", "down-after-milliseconds", fmt.Sprint(d.Milliseconds()))
		}
	}
	setDownAfter(redistest.NoFailover)
	acl := redistest.ACL(t)
	for _, s := range c.Servers {
		s.Ask(append([]string{"acl", "setuser"}, acl...)...)
		s.Args = slices.Concat(s.Args, []string{"--user"}, acl)
	}
	f := startFleet(t, redistest.Addrs(c.Sentinels), "redis://%s/app?sentinel=main&acks=1", "redis://app@%s/app?sentinel=main&acks=1")
	f.takeRedirected = func() (n int) { // only the long-running commands log in, once per connection
		for _, s := range c.Servers {
			if m := regexp.MustCompile(`cmdstat_auth:calls=(\d+)`).FindStringSubmatch(s.Ask("info", "commandstats")); m != nil {
				calls, _ := strconv.Atoi(m[1])
				n += calls
			}
			s.Ask("config", "resetstat")
		}
		return n
	}
	f.surviveRestarts(c.Master("app").Process)
	f.survive("a failover", func() {
		setDownAfter(2 * time.Second)
		c.Replace("app")
		setDownAfter(redistest.NoFailover)
	})
	f.stopWithout(c.Servers[0].Process, c.Servers[1].Process)
}

func TestLongRunningOnEtcd(t *testing.T) {
	t.Parallel()
	c := etcdtest.Start(t, 1)
	f := startFleet(t, c.Hosts(), "etcd://%s/app", "etcd://%s/app")
	f.surviveRestarts(c.Machines[0])
	f.stopWithout(c.Machines...)
}

func TestLongRunningOnEtcdCluster(t *testing.T) {
	t.Parallel()
	c := etcdtest.Start(t, 3)
	leader := -1
	await(t, "a leader", func() bool {
		leader = slices.Index(c.Machines, c.Leader())
		return leader >= 0
	})
	c.Machines[0], c.Machines[leader] = c.Machines[leader], c.Machines[0] // the commands connect to the first host
	f := startFleet(t, c.Hosts(), "etcd://%s/app", "etcd://%s/app")
	f.survive("a failover", c.Machines[0].Kill)
	f.stopWithout(c.Machines...)
}

// A server that has lost its disk comes back with no database at all.
func TestLongRunningOnEmptiedRedis(t *testing.T) {
	t.Parallel()
	server := redistest.Start(t, "--appendfsync", "no")
	f := startFleet(t, server.Addr(), "redis://%s/app", "redis://%s/app")
	f.survive("a restart without data", func() {
		server.Kill()
		server.Lose()
		server.Restart()
		await(t, "an answer of serve", func() bool { return f.askServe("GET", "missing") == "$-1" })
		await(t, "the worker to notice", func() bool { return strings.Contains(f.commands[0].output(), lostWrites) })
	})
}

// serve warns of a loss, even if no client has used it before.
func TestIdleServeWarnsOfLoss(t *testing.T) {
	t.Parallel()
	server := redistest.Start(t, "--appendfsync", "no")
	f := &fleet{t: t, url: "redis://" + server.Addr() + "/app", serveAddr: fmt.Sprint("127.0.0.1:", storetest.FreePort(t))}
	mustRunKvsh(t, "", f.url, "set", "k", "v")
	serve := startCommand(t, f.url, "serve", "--listen", f.serveAddr, "--no-password")
	await(t, "serve to start", func() bool { return strings.Contains(serve.output(), "ready") })
	server.Kill()
	server.Lose()
	server.Restart()
	await(t, "an answer of serve", func() bool { return f.askServe("GET", "k") == "$-1" })
	if !strings.Contains(serve.output(), lostWrites) {
		t.Errorf("serve has printed %q, want a warning", serve.output())
	}
}

// Whichever command of a session is the first after a loss, it reopens the database.
func TestFirstCommandAfterLoss(t *testing.T) {
	t.Parallel()
	server := redistest.Start(t, "--appendfsync", "no")
	url, dir := "redis://"+server.Addr()+"/app", t.TempDir()
	mustRunKvsh(t, "", url, "set", "k", "v")
	mustRunKvsh(t, "", url, "snapshot", "save", dir+"/old.kvs")
	for _, c := range []struct {
		line, want string
		isTotal    bool
	}{
		{line: "snapshot save " + dir + "/new.kvs", want: "saved "},
		{line: "restore " + dir + "/old.kvs --all", want: "restored 1 key"},
		{line: "incr n 4711", want: "4711\n"},
		{line: "get k", want: "hint: the server has lost it; restore it", isTotal: true},
	} {
		session := startCommand(t, url, "--wait", "1m")
		fmt.Fprintln(session.stdin, "set lost seen\nget lost")
		await(t, "the session to start", func() bool { return strings.Contains(session.output(), "seen") })
		server.Kill()
		server.Lose()
		server.Restart()
		if !c.isTotal {
			mustRunKvsh(t, "", url, "set", "other", "1")
		}
		fmt.Fprintln(session.stdin, c.line)
		session.stdin.(io.Closer).Close()
		await(t, "the session to end", session.hasEnded)
		if out := session.output(); !strings.Contains(out, lostWrites) || !strings.Contains(out, c.want) {
			t.Errorf("%s prints %q, want a warning and %q", c.line, out, c.want)
		}
	}
}

// The address of a Sentinel is not mistaken for a server.
func TestSentinelWithoutOption(t *testing.T) {
	t.Parallel()
	c := redistest.StartSentinels(t)
	if out, _ := runKvsh("", "redis://"+c.Sentinels[0].Addr()+"/app", "count"); !strings.Contains(out, "add ?sentinel=") {
		t.Errorf("count prints %q", out)
	}
}

// startCommand starts kvsh, and ends it with the test.
func startCommand(t *testing.T, args ...string) *longCommand {
	c := &longCommand{args: args, log: filepath.Join(t.TempDir(), "log")}
	c.start(t)
	t.Cleanup(func() {
		c.cmd.Process.Kill()
		<-c.ended
	})
	return c
}

const lostWrites = "warning: the server has lost some or all of its data"

// await waits for a condition. Its time limit only catches hangs.
func await(t *testing.T, what string, isDone func() bool) {
	t.Helper()
	for begin := time.Now(); !isDone(); time.Sleep(50 * time.Millisecond) {
		if time.Since(begin) > 3*time.Minute {
			t.Fatalf("timed out waiting for %s", what)
		}
	}
}

// A fleet is one of each long-running command, on the same database.
type fleet struct {
	t         *testing.T
	url       string // for the test's own writes
	serveAddr string
	commands  []*longCommand
	probes    int

	// takeRedirected returns how many connections all commands have made past their relays since the last call. It may be nil.
	takeRedirected func() int
}

// A longCommand reaches the hosts of its URL through relays, which count its connections.
type longCommand struct {
	name   string
	args   []string
	mayEnd bool
	probe  func(c *longCommand, token string) // makes the command print the token, if it works
	relays []*storetest.Relay

	log   string // the file with its stdout and stderr
	cmd   *exec.Cmd
	stdin io.Writer
	ended chan struct{}
}

// startFleet starts the commands. The hosts are put into ownURL for the test, and into commandURL for the commands.
func startFleet(t *testing.T, hosts, ownURL, commandURL string) *fleet {
	f := &fleet{t: t, url: fmt.Sprintf(ownURL, hosts), serveAddr: fmt.Sprint("127.0.0.1:", storetest.FreePort(t))}
	setKey := func(key string) func(*longCommand, string) {
		return func(_ *longCommand, token string) { _, _ = runKvsh("", f.url, "set", key, token) }
	}
	f.commands = []*longCommand{
		{name: "work", args: []string{"work", "-y", "--follow", "job:*", "--", "cat"}, probe: func(c *longCommand, token string) {
			setKey(fmt.Sprint("job:", f.probes))(c, token)
		}},
		{name: "watch", args: []string{"watch", "watched"}, mayEnd: true, probe: setKey("watched")},
		{name: "serve", args: []string{"serve", "--listen", f.serveAddr, "--no-password"}, probe: func(c *longCommand, token string) {
			if f.askServe("SET", "served", token) == "+OK" {
				c.print(token)
			}
		}},
		{name: "session", mayEnd: true, probe: func(c *longCommand, token string) { // a script ends at its first error
			fmt.Fprintf(c.stdin, "set typed %s\nget typed\n", token)
		}},
	}
	await(t, "the database", func() bool { _, err := runKvsh("", f.url, "set", "first", "1"); return err == nil })
	for _, c := range f.commands {
		var addrs []string
		for host := range strings.SplitSeq(hosts, ",") {
			relay := storetest.NewRelay(t, host)
			c.relays, addrs = append(c.relays, relay), append(addrs, relay.Addr)
		}
		c.args = append([]string{"--wait", "1h", fmt.Sprintf(commandURL, strings.Join(addrs, ","))}, c.args...)
		c.log = filepath.Join(t.TempDir(), "log")
		c.start(t)
		t.Cleanup(func() {
			c.cmd.Process.Kill()
			<-c.ended
			if t.Failed() {
				t.Logf("%s printed:\n%s", c.name, c.output())
			}
		})
	}
	f.awaitAll()
	return f
}

// surviveRestarts kills a server and restarts it: first with its data, and then with an older copy.
func (f *fleet) surviveRestarts(server *storetest.Process) {
	var putBack func()
	f.survive("a kill", func() { putBack = server.Backup() })
	_, _ = runKvsh(strings.Repeat("incr lost\n", 50), f.url) // more revisions than the probes will write again
	f.awaitAll()
	f.survive("a restart from an older state", putBack)
	for _, c := range f.commands {
		if n := strings.Count(c.output(), lostWrites); n > 1 || (n == 0 && !c.mayEnd) {
			f.t.Errorf("%s has warned %d times of the lost writes, want once", c.name, n)
		}
	}
	if watch := f.commands[1]; !strings.Contains(watch.output(), "has lost transactions") {
		f.t.Error("watch goes on in another history")
	}
}

// survive causes trouble, and checks that all commands work afterwards, after fewer than 100 connections in 30 seconds.
func (f *fleet) survive(event string, trouble func()) {
	redirected := func() int {
		if f.takeRedirected == nil {
			return 0
		}
		return f.takeRedirected()
	}
	var before []int
	for _, c := range f.commands {
		before = append(before, c.connections())
	}
	redirected()
	begin := time.Now()
	trouble()
	f.awaitAll()
	took, shared := time.Since(begin), redirected()
	for i, c := range f.commands {
		n := c.connections() - before[i] + shared
		f.t.Logf("%s: %s works within %.1f s and at most %d connections", event, c.name, took.Seconds(), n)
		if limit := 100 * (1 + int(took/(30*time.Second))); n >= limit {
			f.t.Errorf("after %s, %s has made %d connections in %v", event, c.name, n, took)
		}
	}
}

// awaitAll waits until each command works. A command that may end with an error is started again.
func (f *fleet) awaitAll() {
	for _, c := range f.commands {
		f.probes++
		token := fmt.Sprintf("probe-%d.", f.probes)
		var probed time.Time
		await(f.t, c.name, func() bool {
			if c.hasEnded() {
				lines := strings.Split(strings.TrimSpace(c.output()), "\n")
				last, status := lines[len(lines)-1], c.cmd.ProcessState.ExitCode()
				f.t.Logf("%s has ended with status %d: %s", c.name, status, last)
				if !c.mayEnd || status <= 0 || !strings.Contains(c.output(), "kvsh: ") {
					f.t.FailNow()
				}
				c.start(f.t)
			}
			isPrinted := strings.Contains(c.output(), token)
			if !isPrinted && time.Since(probed) > 2*time.Second { // a probe may fail, or come before watch has started
				c.probe(c, token)
				probed = time.Now()
			}
			return isPrinted
		})
	}
}

// stopWithout kills servers, and checks that SIGTERM ends the commands while they wait for them.
func (f *fleet) stopWithout(servers ...*storetest.Process) {
	session := f.commands[3]
	before := session.connections()
	for _, s := range servers {
		s.Kill()
	}
	fmt.Fprintln(session.stdin, "set typed last")
	await(f.t, "the session to look for a server", func() bool { return session.connections() > before+3 || session.hasEnded() })
	for _, c := range f.commands {
		c.cmd.Process.Signal(syscall.SIGTERM)
	}
	for _, c := range f.commands {
		await(f.t, c.name+" to end", c.hasEnded)
	}
}

// askServe sends a command to serve, and returns the first line of the answer, or "".
func (f *fleet) askServe(words ...string) string {
	conn, err := net.Dial("tcp", f.serveAddr)
	if err != nil {
		return ""
	}
	defer conn.Close()
	conn.SetDeadline(time.Now().Add(time.Minute))
	fmt.Fprintf(conn, "%s\r\n", strings.Join(words, " "))
	line, _ := bufio.NewReader(conn).ReadString('\n')
	return strings.TrimSpace(line)
}

func (c *longCommand) start(t *testing.T) {
	log, err := os.OpenFile(c.log, os.O_WRONLY|os.O_CREATE|os.O_APPEND, 0o600)
	if err != nil {
		t.Fatal(err)
	}
	defer log.Close()
	cmd, ended := exec.Command("kvsh", c.args...), make(chan struct{})
	cmd.Stdout, cmd.Stderr = log, log
	if strings.Contains(c.args[2], "@") {
		cmd.Env = append(os.Environ(), "KVSH_PASSWORD=PASSWORD")
	}
	if c.stdin, err = cmd.StdinPipe(); err == nil {
		err = cmd.Start()
	}
	if err != nil {
		t.Fatal(err)
	}
	c.cmd, c.ended = cmd, ended
	go func() {
		cmd.Wait()
		close(ended)
	}()
}

func (c *longCommand) hasEnded() bool {
	select {
	case <-c.ended:
		return true
	default:
		return false
	}
}

func (c *longCommand) output() string {
	text, _ := os.ReadFile(c.log)
	return string(text)
}

// print adds a line to the output of a command.
func (c *longCommand) print(line string) {
	if log, err := os.OpenFile(c.log, os.O_WRONLY|os.O_APPEND, 0); err == nil {
		fmt.Fprintln(log, line)
		log.Close()
	}
}

func (c *longCommand) connections() (n int) {
	for _, r := range c.relays {
		n += r.Connections()
	}
	return n
}
