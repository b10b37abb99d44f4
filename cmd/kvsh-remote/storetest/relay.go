package storetest

import (
	"io"
	"net"
	"sync"
	"sync/atomic"
	"testing"

	"kvsh/scripts/search"
)

// A Relay is an address that leads to a server, as the name of a service does. It can lead new connections to another one.
type Relay struct {
	breaks func() bool // decides which pieces are lost

	Addr             string
	server           atomic.Pointer[string]
	silenced         atomic.Int64 // how many connections were silenced, and all before them
	accepted         atomic.Int64
	trips, bytesSent atomic.Int64
	bytesReceived    atomic.Int64
	hold             atomic.Pointer[func()] // is called after each read from a client
	loses            atomic.Bool            // one connection in three breaks when an answer comes
}

// NewRelay starts a relay to the server at an address.
func NewRelay(t testing.TB, server string) *Relay {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { l.Close() })
	r := &Relay{Addr: l.Addr().String(), breaks: OneInThree(t)}
	r.LeadTo(server)
	go func() {
		for {
			client, err := l.Accept()
			if err != nil {
				return
			}
			n := r.accepted.Add(1)
			server, err := net.Dial("tcp", *r.server.Load())
			if err != nil {
				client.Close()
				continue
			}
			client = &meteredConn{Conn: client, relay: r}
			go r.pass(server, client, n, false)
			go r.pass(client, server, n, r.loses.Load())
		}
	}()
	return r
}

// pass copies what comes from one end of connection n to the other. With loses, it breaks off at one piece in three.
func (r *Relay) pass(to, from net.Conn, n int64, loses bool) {
	defer to.Close()
	b := make([]byte, 64<<10)
	for {
		got, err := from.Read(b)
		if err != nil || (loses && r.breaks()) {
			return
		}
		if r.silenced.Load() >= n {
			_, _ = io.Copy(io.Discard, from)
			return
		}
		if _, err := to.Write(b[:got]); err != nil {
			return
		}
	}
}

// OneInThree returns a function that returns true for a random third of its calls. Several goroutines may call it.
func OneInThree(t testing.TB) func() bool {
	var mu sync.Mutex
	r := search.Rand(t)
	return func() bool {
		mu.Lock()
		defer mu.Unlock()
		return r.IntN(3) == 0
	}
}

// Connections returns how many connections the relay has accepted.
func (r *Relay) Connections() int { return int(r.accepted.Load()) }

// LeadTo leads new connections to another server.
func (r *Relay) LeadTo(server string) { r.server.Store(&server) }

// Silence lets nothing pass any more on the connections that exist. They stay open, as after a firewall has forgotten them.
func (r *Relay) Silence() { r.silenced.Store(r.accepted.Load()) }

// Trips returns how many round trips Redis clients have made. Pipelined requests count once.
func (r *Relay) Trips() int { return int(r.trips.Load()) }

// BytesSent returns how many bytes the clients have sent.
func (r *Relay) BytesSent() int { return int(r.bytesSent.Load()) }

// Bytes returns how many bytes the clients have sent and received.
func (r *Relay) Bytes() int { return r.BytesSent() + int(r.bytesReceived.Load()) }

// HoldUpload stops a connection once the clients have sent n more bytes, and then closes held. The other connections go on.
func (r *Relay) HoldUpload(n int) (held <-chan struct{}, release func()) {
	stopped, released, limit := make(chan struct{}), make(chan struct{}), r.BytesSent()+n
	r.hold.Store(new(func() {
		if r.BytesSent() > limit && r.hold.Swap(nil) != nil {
			close(stopped)
			<-released
		}
	}))
	return stopped, func() { close(released) }
}

// A meteredConn is a connection to a client that counts its requests.
type meteredConn struct {
	net.Conn
	relay        *Relay
	awaitsAnswer atomic.Bool
}

func (c *meteredConn) Read(b []byte) (int, error) {
	n, err := c.Conn.Read(b)
	c.relay.bytesSent.Add(int64(n))
	if n > 0 && !c.awaitsAnswer.Swap(true) {
		c.relay.trips.Add(1)
	}
	if hold := c.relay.hold.Load(); hold != nil {
		(*hold)()
	}
	return n, err
}

func (c *meteredConn) Write(b []byte) (int, error) {
	c.awaitsAnswer.Store(false)
	c.relay.bytesReceived.Add(int64(len(b)))
	return c.Conn.Write(b)
}
