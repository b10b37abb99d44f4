package etcd

import (
	"bytes"
	"crypto/tls"
	"io"
	"math"
	"net/http"
	"net/http/httptest"
	"net/http/httptrace"
	"strings"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"kvsh/engine"
	"kvsh/engine/remote/store"
	"kvsh/scripts/etcdtest"
	"kvsh/scripts/storetest"
)

// A connection that the network has forgotten is replaced.
func TestForgottenConnection(t *testing.T) {
	t.Parallel()
	relay := storetest.NewRelay(t, etcdtest.Start(t, 1, "--unsafe-no-fsync").Hosts())
	db := open(t, relay.Addr, "forgotten", store.Options{})
	for range 3 {
		if err := engine.Set(t.Context(), db, "a", nil); err != nil {
			t.Errorf("Set() = %v", err)
		}
		relay.Silence()
	}
}

// A machine that has just joined its cluster refuses all calls, so the next one is asked.
func TestLearner(t *testing.T) {
	t.Parallel()
	learner := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		_, _ = io.Copy(io.Discard, r.Body)
		w.Header().Set("Grpc-Status", "9") // as in ErrGRPCNotSupportedForLearner of etcd
		w.Header().Set("Grpc-Message", "etcdserver: rpc not supported for learner")
	}))
	learner.Config.Protocols = new(http.Protocols)
	learner.Config.Protocols.SetUnencryptedHTTP2(true)
	learner.Start()
	defer learner.Close()
	hosts := learner.Listener.Addr().String() + "," + etcdtest.Start(t, 1, "--unsafe-no-fsync").Hosts()
	if err := engine.Set(t.Context(), open(t, hosts, "learner", store.Options{}), "a", nil); err != nil {
		t.Errorf("Set() = %v", err)
	}
}

func TestCertificates(t *testing.T) {
	cert, key := storetest.Certificate(t)
	server := etcdtest.StartSecure(t, cert, key)
	storetest.Certificates(t, cert, key, server, func() error {
		b, err := Open("etcds://"+server+"/app", store.Connection{})
		if err != nil {
			return err
		}
		db := store.New(b, store.Options{})
		defer db.Close()
		return engine.Set(t.Context(), db, "a", nil)
	})
}

// If etcd does not tell the time, a lease measures how old the log is.
func TestMeasured(t *testing.T) {
	t.Parallel()
	o, err := Open("etcd://"+etcdtest.Start(t, 1, "--unsafe-no-fsync").Hosts()+"/measured", store.Connection{})
	if err != nil {
		t.Fatal(err)
	}
	b := o.(*backend)
	db := store.New(b, store.Options{})
	defer db.Close()
	if err := engine.Set(t.Context(), db, "a", nil); err != nil {
		t.Fatal(err)
	}
	const keep = time.Second
	begin := time.Now()
	measured := func(keep time.Duration) engine.Rev {
		t.Helper()
		now := time.Now().Add(1000 * time.Hour) // a clock that is wrong
		limit, _, err := b.confirmByTimer(t.Context(), trimLimit{100, now.Add(-keep)}, now)
		if err != nil {
			t.Fatal(err)
		}
		return limit.first
	}
	if first := measured(keep); first != 0 {
		t.Errorf("at the beginning, the log can go up to revision %d, want 0", first)
	}
	if err := engine.Set(t.Context(), db, "a", nil); err != nil {
		t.Fatal(err)
	}
	first := engine.Rev(0)
	for first == 0 {
		first = measured(keep)
		time.Sleep(10 * time.Millisecond)
	}
	if took := time.Since(begin); first != 1 || took < keep {
		t.Errorf("after %s, the log can go up to revision %d, want 1 after %s", took, first, keep)
	}
}

// An uplink is an http.RoundTripper that uploads so many bytes per second, and then answers with an empty message. The host
// "silent" never answers, "stalling" answers only a probe, and "down" refuses the connection.
type uplink int

func (rate uplink) RoundTrip(r *http.Request) (*http.Response, error) {
	if r.URL.Host == "down" {
		return nil, syscall.ECONNREFUSED
	}
	ctx := r.Context()
	httptrace.ContextClientTrace(ctx).GotConn(httptrace.GotConnInfo{})
	store.Pause(ctx, time.Duration(r.ContentLength)*time.Second/time.Duration(rate))
	isProbe := strings.HasSuffix(r.URL.Path, "/Status")
	if r.URL.Host == "silent" || (r.URL.Host == "stalling" && !isProbe) {
		<-ctx.Done()
	}
	if ctx.Err() != nil {
		return nil, ctx.Err()
	}
	return &http.Response{StatusCode: http.StatusOK, Body: io.NopCloser(bytes.NewReader(make([]byte, 5)))}, nil
}

// callOver sends a request of some size over an uplink, and returns how long the call took on a simulated clock.
func callOver(t *testing.T, link uplink, hosts string, size int) (took time.Duration, err error) {
	synctest.Test(t, func(t *testing.T) {
		c := newClient(&store.Address{Hosts: strings.Split(hosts, ",")}, store.Connection{Wait: time.Hour}, nil)
		c.newTransport = func(*tls.Config) http.RoundTripper { return link }
		c.connectAgain()
		begin := time.Now()
		_, err = c.call(t.Context(), "KV/Txn", make(message, size))
		took = time.Since(begin)
	})
	return took, err
}

// The time of an upload does not count as silence of the server.
func TestSlowUpload(t *testing.T) {
	for _, hosts := range []string{"up", "up,up,up", "down,up,up", "up,down,up", "silent,up,up", "up,silent,up"} {
		if _, err := callOver(t, 20_000, hosts, 1_500_000); err != nil {
			t.Errorf("call() to %s = %v", hosts, err)
		}
	}
}

// A large request waits no longer for a silent member than a small one does.
func TestLargeRequestLeavesSilentMember(t *testing.T) {
	const instant = math.MaxInt
	for _, hosts := range []string{"silent", "silent,up", "silent,silent,up", "stalling,stalling,up"} {
		small, smallErr := callOver(t, instant, hosts, 10)
		large, largeErr := callOver(t, instant, hosts, 1_500_000)
		if large != small || (largeErr == nil) != (smallErr == nil) {
			t.Errorf("call() to %s = %v after %s, want %v after %s", hosts, largeErr, large, smallErr, small)
		}
	}
}
