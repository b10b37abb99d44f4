package storetest

import (
	"io"
	"net"
	"sync"
	"sync/atomic"
	"testing"

	"kvsh/scripts/search"
)

// A Relay is a TCP proxy between the clients of a test and a server. Clients connect to Addr. The
// relay counts their traffic, and can simulate events in the network:
//
//	LeadTo       the address now leads to another server, as the name of a service can
//	Silence      the open connections stop delivering, but are not closed
//	HoldUpload   one connection stalls in the middle of a request
//	loses        connections break after the server has answered, so the answer is lost
type Relay struct {
	breaks func() bool // decides whether a read from the server is lost

	Addr             string
	server           atomic.Pointer[string] // where new connections lead
	silenced         atomic.Int64           // the connections up to this number are silenced
	accepted         atomic.Int64           // the number of the latest connection, from 1
	trips, bytesSent atomic.Int64
	bytesReceived    atomic.Int64
	hold             atomic.Pointer[func()] // if set, it is called after each read from a client
	loses            atomic.Bool            // on new connections, a third of the answers are lost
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

// pass copies one direction of connection number n, and then closes the destination. If loses is
// set, each read has one chance in three of being dropped, which ends the connection.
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

// Silence discards all further data on the existing connections. They stay open, as after a
// firewall has forgotten them. New connections work.
func (r *Relay) Silence() { r.silenced.Store(r.accepted.Load()) }

// Trips returns how many round trips Redis clients have made. Pipelined requests count once.
func (r *Relay) Trips() int { return int(r.trips.Load()) }

// BytesSent returns how many bytes the clients have sent.
func (r *Relay) BytesSent() int { return int(r.bytesSent.Load()) }

// Bytes returns how many bytes the clients have sent and received.
func (r *Relay) Bytes() int { return r.BytesSent() + int(r.bytesReceived.Load()) }

// HoldUpload waits in the background until the clients have sent more than n further bytes. It then
// stalls the connection that has crossed the limit, and closes held. That connection goes on after
// release. The other connections are not affected.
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

// A meteredConn is the relay's connection to a client. It counts bytes and round trips. A round
// trip begins with the first data that the client sends, and again with its first data after an
// answer.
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
