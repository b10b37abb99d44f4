package server

import (
	"context"
	"errors"
	"io"
	"net"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"kvsh/engine"
)

// A lockedStore makes its first write wait for a result on unlock. An error stands for a wait that has failed.
type lockedStore struct {
	engine.Store
	first  sync.Once
	unlock chan error
}

func (s *lockedStore) Update(ctx context.Context, fn func(engine.Tx) error) (err error) {
	s.first.Do(func() { err = <-s.unlock })
	if err != nil {
		return err
	}
	return s.Store.Update(ctx, fn)
}

// A probedConn tells a test when the server is about to probe it.
type probedConn struct {
	*net.TCPConn
	probes chan struct{}
}

func (c probedConn) SyscallConn() (syscall.RawConn, error) {
	select {
	case c.probes <- struct{}{}:
	default:
	}
	return c.TCPConn.SyscallConn()
}

// awaitEnd returns when the hangup has arrived, and the server has read everything before it.
func (c probedConn) awaitEnd(t *testing.T) {
	raw, err := c.TCPConn.SyscallConn()
	for unread := 1; err == nil && unread != 0; time.Sleep(time.Millisecond) {
		err = raw.Control(func(fd uintptr) { unread, _, _ = syscall.Recvfrom(int(fd), make([]byte, 1), syscall.MSG_PEEK) })
	}
	if err != nil {
		t.Fatal(err)
	}
}

func tcpPair(t *testing.T) (client *net.TCPConn, server probedConn) {
	l, err := net.ListenTCP("tcp", &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1)})
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	if client, err = net.DialTCP("tcp", nil, l.Addr().(*net.TCPAddr)); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { client.Close() })
	accepted, err := l.AcceptTCP()
	if err != nil {
		t.Fatal(err)
	}
	return client, probedConn{accepted, make(chan struct{})}
}

// The waiting writes of a library are dropped if it has timed out. In any other case, each runs once.
func TestAbandonedWrites(t *testing.T) {
	defer func(old time.Duration) { minPatience = old }(minPatience)
	incr := string(encode("INCR", "n"))
	pipeline := strings.Repeat(incr+string(encode("SET", "k", strings.Repeat("v", 500))), 1500) // exceeds the window of TCP
	for _, c := range []struct {
		name, commands string
		patience       time.Duration
		stays          bool
		waitErr        error
		want           string
	}{
		{name: "one write", commands: incr},
		{name: "pipeline", commands: pipeline},
		{name: "MULTI", commands: "MULTI\r\n" + pipeline + "EXEC\r\n"},
		{name: "the wait fails", commands: pipeline, waitErr: engine.ErrBusy},
		{name: "the client stays", commands: pipeline, stays: true, want: "1500"},
		{name: "early hangup", commands: pipeline, patience: time.Hour, want: "1500"},
	} {
		t.Run(c.name, func(t *testing.T) {
			minPatience = c.patience
			store := &lockedStore{Store: memory(t), unlock: make(chan error)}
			s := &Server{Store: store, clients: map[*conn]struct{}{}}
			client, server := tcpPair(t)
			var running sync.WaitGroup
			running.Go(func() {
				defer server.Close()
				s.connect(t.Context(), server).serve()
			})
			running.Go(func() { _, _ = io.Copy(io.Discard, client) })
			if _, err := io.WriteString(client, string(encode("HELLO", "3"))+c.commands+"QUIT\r\n"); err != nil {
				t.Fatal(err)
			}
			<-server.probes
			<-server.probes // The first probe has found the client connected.
			if !c.stays {
				_ = client.CloseWrite()
				server.awaitEnd(t)
			}
			store.unlock <- c.waitErr
			running.Wait()
			err := store.View(t.Context(), func(tx engine.Tx) error {
				e, err := tx.Get("n")
				if string(e.Value) != c.want {
					t.Errorf("n = %q, want %q", e.Value, c.want)
				}
				return err
			})
			if err != nil && !errors.Is(err, engine.ErrNotFound) {
				t.Fatal(err)
			}
		})
	}
}

func TestWhichClientsAreLibraries(t *testing.T) {
	for input, want := range map[string]bool{
		string(encode("hello", "3")):                         true,
		string(encode("client", "setinfo", "lib-name", "x")): true,
		string(encode("CLIENT", "SETNAME", "x")):             false,
		string(encode("CLIENT")):                             false,
		string(encode("SET", "HELLO", "1")):                  false,
		"HELLO 3\r\n":                                        false,
	} {
		_, server := net.Pipe()
		c := newConn(t.Context(), &Server{}, server, 1)
		c.end = copy(c.buf, input+"PING\r\n")
		if _, err := c.parseCommands(); err != nil || c.isLibrary != want {
			t.Errorf("after %q, isLibrary = %v (%v), want %v", input, c.isLibrary, err, want)
		}
	}
}
