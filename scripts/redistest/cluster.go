package redistest

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"kvsh/scripts/storetest"
)

// A Cluster is a group of Redis servers with automatic failover: either a Redis Cluster
// (StartCluster), or a master and a replica that sentinels monitor (StartSentinels). Its methods
// take the name of a kvsh database, and cause failovers and migrations.
type Cluster struct {
	t         testing.TB
	Servers   []*Server
	Sentinels []*Server // nil in a Redis Cluster
}

// NoFailover is a timeout for StartCluster that even a very busy machine does not reach. A failover drops the commits
// that the replica has not received, so a test that expects every commit to last must not provoke one.
const NoFailover = 10 * time.Minute

// StartCluster starts a Redis Cluster of three masters with a replica each, and waits until it is
// ready. A master that does not answer for the time timeout is replaced by its replica.
func StartCluster(t testing.TB, timeout time.Duration) *Cluster {
	t.Helper()
	c := &Cluster{t: t}
	create := []string{"--cluster", "create"}
	for range 6 {
		// A validity factor of 0 lets a replica take over however long ago it last heard from its
		// master, which can be long on a busy machine.
		s := Start(t, "--cluster-enabled", "yes", "--cluster-node-timeout", fmt.Sprint(timeout.Milliseconds()), "--repl-diskless-sync-delay", "0",
			"--cluster-replica-validity-factor", "0", "--cluster-allow-replica-migration", "no")
		c.Servers = append(c.Servers, s)
		create = append(create, s.Addr())
	}
	create = append(create, "--cluster-replicas", "1", "--cluster-yes")
	if out, err := exec.Command("redis-cli", create...).CombinedOutput(); err != nil {
		t.Fatalf("redis-cli %q: %v: %s", create, err, out)
	}

	// redis-cli has made the first three servers the masters. Wait for their replicas too.
	for i, s := range c.Servers {
		s.await("cluster_state:ok", "cluster", "info")
		if i < 3 {
			s.await("state=online", "info", "replication")
		}
	}
	return c
}

// StartPair starts a master with a replica.
func StartPair(t testing.TB) (master, replica *Server) {
	t.Helper()
	master = Start(t, "--repl-diskless-sync-delay", "0")
	replica = Start(t, "--repl-diskless-sync-delay", "0", "--replicaof", "127.0.0.1", fmt.Sprint(master.Port))
	master.await("state=online", "info", "replication")
	return master, replica
}

// StartSentinels starts a master with a replica, and three sentinels. They know the master by the
// name main, and replace it if it does not answer for two seconds.
func StartSentinels(t testing.TB) *Cluster {
	t.Helper()
	master, replica := StartPair(t)
	c := &Cluster{t: t, Servers: []*Server{master, replica}}
	for range 3 {
		c.Sentinels = append(c.Sentinels, StartSentinel(t, fmt.Sprintf("sentinel monitor main 127.0.0.1 %d 2\n", master.Port)+
			"sentinel down-after-milliseconds main 2000\nsentinel failover-timeout main 1000\n"))
	}
	for _, s := range c.Sentinels {
		s.await("slaves=1,sentinels=3", "info", "sentinel")
	}
	return c
}

// StartSentinel starts a sentinel. configuration is the text of its sentinel.conf.
func StartSentinel(t testing.TB, configuration string) *Server {
	t.Helper()
	file := filepath.Join(t.TempDir(), "sentinel.conf")
	if err := os.WriteFile(file, []byte(configuration), 0o600); err != nil {
		t.Fatal(err)
	}
	return start(t, file, "--sentinel")
}

// Addrs returns the addresses of servers, separated by commas.
func Addrs(servers []*Server) string {
	var all []string
	for _, s := range servers {
		all = append(all, s.Addr())
	}
	return strings.Join(all, ",")
}

// Master returns the master that is responsible for a database. During a failover, it waits for the
// new master.
func (c *Cluster) Master(name string) *Server {
	c.t.Helper()
	for begin := time.Now(); time.Since(begin) < storetest.Limit; time.Sleep(10 * time.Millisecond) {
		for _, s := range c.Servers {
			// The responsible master answers EXISTS with one digit, and the others with a redirect.
			if strings.HasPrefix(s.Ask("role"), "master") && len(s.Ask("exists", "kvsh:{"+name+"}:head")) == 1 {
				return s
			}
		}
	}
	c.t.Fatalf("no server has the database %s", name)
	return nil
}

// withReplica waits until the replica of a database has caught up with its master, and returns the
// master. It looks the master up in each round, because a busy machine can cause a failover.
func (c *Cluster) withReplica(name string) *Server {
	c.t.Helper()
	var last *Server
	offset := 0 // the replication offset of last when it was first seen as the master
	for begin := time.Now(); time.Since(begin) < storetest.Limit; time.Sleep(10 * time.Millisecond) {
		master := c.Master(name)
		info := master.Ask("info", "replication")
		field := func(name string) (n int) {
			_, text, _ := strings.Cut(info, name)
			_, _ = fmt.Sscanf(text, "%d", &n)
			return n
		}
		if master != last {
			last, offset = master, field("master_repl_offset:")
		}
		if strings.Contains(info, "state=online") && field(",offset=") >= offset {
			return master
		}
	}
	c.t.Fatalf("the master of %s has no replica", name)
	return nil
}

// Replace kills the master of a database, waits until its replica has become the master, and starts the old one again as
// the replica.
func (c *Cluster) Replace(name string) {
	c.t.Helper()
	old := c.withReplica(name)
	old.Kill()
	c.await(name, old)
}

// ReplaceWithout is like Replace, but first cuts off the replica and calls write. So the failover
// loses whatever write has written.
func (c *Cluster) ReplaceWithout(name string, write func()) {
	c.t.Helper()
	old := c.withReplica(name)

	// Suspend the replica. Once the master is dead, the deferred calls resume the replica, and then
	// wait for the failover.
	for _, s := range c.Servers {
		if strings.Contains(s.Ask("role"), fmt.Sprintf("slave\n127.0.0.1\n%d\n", old.Port)) {
			s.Signal(syscall.SIGSTOP)
			defer c.await(name, old)
			defer s.Signal(syscall.SIGCONT)
		}
	}

	old.Ask("client", "kill", "type", "replica")
	write()
	old.Kill()
}

// await waits until the database has a new master, and restarts the killed master old as its
// replica.
func (c *Cluster) await(name string, old *Server) {
	c.t.Helper()
	master := c.Master(name)
	for _, s := range c.Sentinels {
		s.await(fmt.Sprint(master.Port), "sentinel", "get-master-addr-by-name", "main")
	}

	// The sentinels would take ten seconds to make old a replica, so do it directly. A Redis
	// Cluster refuses REPLICAOF, and reconfigures the server itself.
	old.Restart()
	old.Ask("replicaof", "127.0.0.1", fmt.Sprint(master.Port))
	c.withReplica(name)
	for _, s := range c.Sentinels {
		s.await("flags\nslave\n", "sentinel", "replicas", "main")
	}
}

// Move moves a database to another master, as redis-cli --cluster reshard does, but one key after the other.
func (c *Cluster) Move(name string) {
	c.t.Helper()
	c.BeginMove(name)()
}

// BeginMove migrates all keys of a database to another master, but leaves their hash slot assigned
// to the old master, which answers with ASK redirects. Calling end reassigns the slot.
func (c *Cluster) BeginMove(name string) (end func()) {
	c.t.Helper()
	from, to := c.Master(name), (*Server)(nil)
	for _, s := range c.Servers {
		if s != from && strings.HasPrefix(s.Ask("role"), "master") {
			to = s
		}
	}

	slot := from.Ask("cluster", "keyslot", "{"+name+"}")
	fromID, toID := from.Ask("cluster", "myid"), to.Ask("cluster", "myid")
	to.Ask("cluster", "setslot", slot, "importing", fromID)
	from.Ask("cluster", "setslot", slot, "migrating", toID)
	for key := range strings.Lines(from.Ask("cluster", "getkeysinslot", slot, "100")) {
		from.Ask("migrate", "127.0.0.1", fmt.Sprint(to.Port), strings.TrimSpace(key), "0", "5000")
	}

	return func() {
		c.t.Helper()
		for _, s := range []*Server{to, from} {
			if answer := s.Ask("cluster", "setslot", slot, "node", toID); answer != "OK" {
				c.t.Fatalf("the slot cannot be moved: %s", answer)
			}
		}
	}
}
