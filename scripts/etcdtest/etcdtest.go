// Package etcdtest starts etcd for tests.
//
// Other programs should not use this package.
package etcdtest

import (
	"bytes"
	"fmt"
	"io"
	"net/http"
	"strings"
	"testing"

	"kvsh/scripts/storetest"
	"kvsh/scripts/testenv"
)

// A Cluster is an etcd cluster on the loopback interface. Each of its members ("machines") is a
// process, which is killed at the end of the test.
type Cluster struct{ Machines []*storetest.Process }

// Start starts a cluster with the given number of machines, and waits until they accept
// connections. options are further flags for etcd. In a quick run or without etcd, Start skips the
// test.
func Start(t testing.TB, machines int, options ...string) *Cluster {
	t.Helper()
	return start(t, machines, "http://", options...)
}

// StartSecure starts a single machine that requires TLS and a client certificate, and returns its
// address. The file cert is both the server's certificate and the authority that it trusts.
func StartSecure(t testing.TB, cert, key string) string {
	t.Helper()
	return start(t, 1, "https://", "--unsafe-no-fsync", "--client-cert-auth", "--cert-file", cert, "--key-file", key, "--trusted-ca-file", cert).Hosts()
}

func start(t testing.TB, machines int, scheme string, options ...string) *Cluster {
	t.Helper()
	etcd := testenv.NeedServer(t, "etcd")

	c, all := &Cluster{}, []string(nil)
	for i := range machines {
		m, peer := storetest.NewProcess(t), fmt.Sprintf("http://127.0.0.1:%d", storetest.FreePort(t))
		m.Args = append([]string{
			etcd, "--name", fmt.Sprint(i), "--data-dir", m.Data, "--listen-client-urls", scheme + m.Addr(), "--advertise-client-urls", scheme + m.Addr(),
			"--listen-peer-urls", peer, "--initial-advertise-peer-urls", peer, "--heartbeat-interval", "50", "--election-timeout", "500",
		}, options...)
		all = append(all, fmt.Sprintf("%d=%s", i, peer))
		c.Machines = append(c.Machines, m)
	}

	// Each machine needs the peer addresses of all machines, so none could be started earlier.
	for _, m := range c.Machines {
		m.Args = append(m.Args, "--initial-cluster", strings.Join(all, ","))
		m.Start()
	}
	for _, m := range c.Machines {
		m.Await()
	}
	return c
}

// Hosts returns the client addresses of all machines, separated by commas as in a database URL.
func (c *Cluster) Hosts() string {
	var hosts []string
	for _, m := range c.Machines {
		hosts = append(hosts, m.Addr())
	}
	return strings.Join(hosts, ",")
}

// Leader returns the machine whose metrics say that it is the leader, or nil if there is none.
func (c *Cluster) Leader() *storetest.Process {
	for _, m := range c.Machines {
		r, err := http.Get("http://" + m.Addr() + "/metrics")
		if err != nil {
			continue
		}
		text, _ := io.ReadAll(r.Body)
		r.Body.Close()
		if bytes.Contains(text, []byte("\netcd_server_is_leader 1\n")) {
			return m
		}
	}
	return nil
}
