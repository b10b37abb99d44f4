package syncer

import (
	"bytes"
	"context"
	"errors"
	"io"
	"iter"
	"net"
	"os"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"kvsh/engine"
)

// A tappedConn records what is written to it, and discards it once it is silenced.
type tappedConn struct {
	net.Conn
	sent     *bytes.Buffer
	silenced *atomic.Bool
}

func (c tappedConn) Write(b []byte) (int, error) {
	if c.sent != nil {
		c.sent.Write(b)
	}
	if c.silenced != nil && c.silenced.Load() {
		return len(b), nil
	}
	return c.Conn.Write(b)
}

// serveOverTCP returns the client side of a loopback connection to Serve. silenced cuts off the answers.
func serveOverTCP(t *testing.T, open func(bool) (Store, error), silenced *atomic.Bool) net.Conn {
	t.Helper()
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Skip("no loopback network:", err)
	}
	defer listener.Close()
	client, err := net.Dial("tcp", listener.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	responder, err := listener.Accept()
	if err != nil {
		t.Fatal(err)
	}
	serveOn(t, responder, open, silenced)
	return client
}

// serveInMemory is like serveOverTCP, but works with the simulated clock of package synctest.
func serveInMemory(t *testing.T, open func(bool) (Store, error), silenced *atomic.Bool) net.Conn {
	// Both sides write before they read, so the connection needs the buffers of a relay.
	client, toClient := net.Pipe()
	responder, toResponder := net.Pipe()
	relay := func(to, from net.Conn) {
		defer to.Close()
		defer from.Close()
		_, _ = io.Copy(to, from)
	}
	go relay(toClient, toResponder)
	go relay(toResponder, toClient)
	serveOn(t, responder, open, silenced)
	return client
}

// serveOn runs Serve in the background, until the connection or the test ends.
func serveOn(t *testing.T, responder net.Conn, open func(bool) (Store, error), silenced *atomic.Bool) {
	done := make(chan struct{})
	go func() {
		defer close(done)
		defer responder.Close()
		_ = Serve(t.Context(), open, responder, tappedConn{Conn: responder, silenced: silenced}, ServeOptions{})
	}()
	t.Cleanup(func() { <-done })
}

// A polledStore announces no new commits, so a sync finds them by polling. A real watch waits for the kernel, which would keep
// the simulated clock from advancing.
type polledStore struct{ DB }

func (s polledStore) Watch(ctx context.Context, after engine.Rev) iter.Seq2[engine.Commit, error] {
	return func(yield func(engine.Commit, error) bool) {
		newest, err := engine.NewestRev(ctx, s)
		if err != nil {
			yield(engine.Commit{}, err)
			return
		}
		if after < newest {
			for commit, err := range s.DB.Watch(ctx, after) {
				if !yield(commit, err) || err != nil {
					return
				}
				if commit.Rev == newest {
					break
				}
			}
		}
		<-ctx.Done()
		yield(engine.Commit{}, ctx.Err())
	}
}

// TestSilentConnection: a running sync gives up a connection that goes silent, says so, and continues on a new one.
func TestSilentConnection(t *testing.T) { synctest.Test(t, testSilentConnection) }

func testSilentConnection(t *testing.T) {
	here, there := polledStore{openPath(t, t.TempDir()+"/here.kv")}, polledStore{openPath(t, t.TempDir()+"/there.kv")}
	mustSet(t, here, "before")
	ctx, stop := context.WithTimeout(t.Context(), 2*time.Minute)
	defer stop()
	var silenced *atomic.Bool
	dial := func() (io.ReadWriteCloser, error) {
		silenced = new(atomic.Bool)
		return serveInMemory(t, func(bool) (Store, error) { return there, nil }, silenced), nil
	}
	var notices []string
	rounds := 0
	o := Options{
		Reopen: func() (Store, Store, error) { return here, nil, nil },
		Notice: func(text string) { notices = append(notices, text) },
		InSync: func(Arrived, Arrived) {
			rounds++
			if rounds > 1 {
				stop()
				return
			}
			silenced.Store(true)
			mustSet(t, there, "after")
		},
	}
	if err := SyncPipe(ctx, here, dial, false, o); !errors.Is(err, context.Canceled) {
		t.Fatalf("SyncPipe() = %v", err)
	}
	if _, err := engine.Get(t.Context(), here, "after"); err != nil || len(notices) == 0 || !strings.Contains(notices[0], "silent") {
		t.Errorf("Get(after) = %v, with the notices %q", err, notices)
	}
}

// TestBusyServer: heartbeats keep a connection open while the other side works for longer than the limit.
func TestBusyServer(t *testing.T) { synctest.Test(t, testBusyServer) }

func testBusyServer(t *testing.T) {
	here, there := openPath(t, t.TempDir()+"/here.kv"), openPath(t, t.TempDir()+"/there.kv")
	busy := 2 * silenceLimit
	dial := func() (io.ReadWriteCloser, error) {
		return serveInMemory(t, func(bool) (Store, error) { <-time.After(busy); return there, nil }, nil), nil
	}
	if err := SyncPipe(t.Context(), here, dial, false, Options{Once: true}); err != nil {
		t.Error(err)
	}
}

// TestFamilyStaysPrivate: a sync of one family sends no byte about the keys of another.
func TestFamilyStaysPrivate(t *testing.T) {
	defer func(n int) { keysPerRange = n }(keysPerRange)
	keysPerRange = 1
	here, there := openPath(t, t.TempDir()+"/here.kv"), openPath(t, t.TempDir()+"/there.kv")
	mustSet(t, there, "theirs")
	var sent bytes.Buffer
	dial := func() (io.ReadWriteCloser, error) {
		return tappedConn{Conn: serveOverTCP(t, func(bool) (Store, error) { return there, nil }, nil), sent: &sent}, nil
	}
	for _, key := range []string{"one", "two", strings.Repeat("k", engine.MaxKeySize)} {
		err := here.Update(t.Context(), func(tx engine.Tx) error {
			return errors.Join(tx.In("secret").Set(key, []byte("secret")), tx.In("shared").Set(key, nil))
		})
		if err == nil {
			err = SyncPipe(t.Context(), here, dial, false, Options{Once: true, Family: "shared"})
		}
		if err != nil {
			t.Fatal(err)
		}
	}
	if n := len(contentOf(t, there)); n != 4 || bytes.Contains(sent.Bytes(), []byte("secret")) {
		t.Errorf("the other store has %d keys, want 4, or the private family is in the calls", n)
	}
}

// A fixedConn yields a fixed output, and reports an outage when it is closed, as the connection to
// a program does that has failed.
type fixedConn struct{ io.Reader }

func (fixedConn) Write(b []byte) (int, error) { return len(b), nil }
func (fixedConn) Close() error                { return engine.ErrUnavailable }

// A client refuses another version of the protocol, even after a banner, and creates no store.
func TestClientRefusesOtherProtocol(t *testing.T) {
	for _, output := range []string{"kvsh sync 1\n", "kvsh sync 2\n", "kvsh sync 4\n", "kvsh sync 12\n", "Welcome 1\nkvsh sync 1\n"} {
		path := t.TempDir() + "/here.kv"
		dial := func() (io.ReadWriteCloser, error) { return fixedConn{strings.NewReader(output)}, nil }
		if err := SyncPipe(t.Context(), openPath(t, path), dial, true, Options{}); !errors.Is(err, ErrOtherProtocol) {
			t.Errorf("SyncPipe() after %q = %v, want ErrOtherProtocol", output, err)
		}
		if _, err := os.Stat(path); err == nil {
			t.Errorf("SyncPipe() after %q has created the store", output)
		}
	}
}

// A running sync ends if it reconnects to another version of the protocol.
func TestOtherProtocolIsNoOutage(t *testing.T) { synctest.Test(t, testOtherProtocolIsNoOutage) }

func testOtherProtocolIsNoOutage(t *testing.T) {
	here, there := polledStore{openPath(t, t.TempDir()+"/here.kv")}, polledStore{openPath(t, t.TempDir()+"/there.kv")}
	ctx, stop := context.WithTimeout(t.Context(), 2*time.Minute)
	defer stop()
	var first net.Conn
	dial := func() (io.ReadWriteCloser, error) {
		if first != nil {
			return fixedConn{strings.NewReader("kvsh sync 4\n")}, nil
		}
		first = serveInMemory(t, func(bool) (Store, error) { return there, nil }, nil)
		return first, nil
	}
	o := Options{
		Reopen: func() (Store, Store, error) { return here, nil, nil },
		InSync: func(Arrived, Arrived) { first.Close() },
	}
	if err := SyncPipe(ctx, here, dial, false, o); !errors.Is(err, ErrOtherProtocol) {
		t.Errorf("SyncPipe() = %v, want ErrOtherProtocol", err)
	}
}

// Every combination of the flags of an outcome survives the wire.
func TestOutcomeOverWire(t *testing.T) {
	for bits := range 1 << 5 {
		want := outcome{keyRef: refOf("\x00k")}
		for i, flag := range []*bool{&want.outdated, &want.recovered, &want.conflict, &want.unrecorded, &want.tooLarge} {
			*flag = bits>>i&1 == 1
		}
		tuples, err := decodeAnswer(encodeAnswer([]tuple{packOutcome(&want)}, nil))
		must(t, err)
		if got := unpackOutcome(&tuples[0]); got != want {
			t.Errorf("the outcome %+v arrives as %+v", want, got)
		}
	}
}
