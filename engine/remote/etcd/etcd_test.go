package etcd

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"log"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"kvsh/engine"
	"kvsh/engine/enginetest"
	"kvsh/engine/remote/store"
	"kvsh/scripts/etcdtest"
	"kvsh/scripts/search"
	"kvsh/scripts/storetest"
	"kvsh/scripts/testenv"
)

func open(t testing.TB, hosts, name string, o store.Options) *store.Store {
	t.Helper()
	return storetest.Open(t, Open, "etcd://"+hosts+"/"+name, storetest.Limit, o)
}

func TestStore(t *testing.T) {
	t.Parallel()
	machines := 1
	if search.Budget(t) > 0 {
		machines = 3
	}
	c, n := etcdtest.Start(t, machines, "--unsafe-no-fsync"), 0
	enginetest.Run(t, func(t *testing.T, now func() time.Time) engine.Store {
		n++
		return open(t, c.Hosts(), fmt.Sprint(n), store.Options{Now: now, Author: "ada"})
	}, // etcd limits transactions, see TestLimits:
		"The longest key and the largest value can be written", "Ten thousand keys of one transaction are sorted",
		"Load writes one transaction of any size", "A scan stops when its context ends")
}

// A thousand keys of any kind are accepted in one transaction, and a value of 500,000 bytes. A transaction that is too large
// is an error, and nothing is written.
func TestLimits(t *testing.T) {
	testenv.Widen(t, &answerTime) // A commit that is refused on its second try has an unknown outcome.
	db := open(t, etcdtest.Start(t, 1, "--unsafe-no-fsync").Hosts(), "limits", store.Options{})
	update := func(keys int, write func(tx engine.Tx, key string) error) error {
		return db.Update(t.Context(), func(tx engine.Tx) (err error) {
			for i := range keys {
				err = errors.Join(err, write(tx, fmt.Sprint(i)))
			}
			return err
		})
	}
	expiring := func(tx engine.Tx, key string) error { return tx.SetExpiring(key, nil, time.Now().Add(time.Hour)) }
	deleting := func(tx engine.Tx, key string) error { return tx.Delete(key) }
	large := func(tx engine.Tx, key string) error { return tx.Set(key, make([]byte, 500_000)) }
	for i, err := range []error{update(1000, expiring), update(1000, deleting), update(1000, expiring), update(1, large), update(1, large)} {
		if err != nil {
			t.Errorf("update %d: %v", i, err)
		}
	}
	for i, err := range []error{update(5000, expiring), update(4, large)} {
		if !errors.Is(err, engine.ErrTooLarge) || errors.Is(err, engine.ErrUnknownOutcome) || !strings.Contains(err.Error(), " accepts no transaction of ") {
			t.Errorf("update %d that is too large: %v, want an ErrTooLarge", i, err)
		}
	}
	err := db.View(t.Context(), func(tx engine.Tx) error {
		if n, err := tx.Count(engine.Range{}); n != 1000 || tx.Rev() != 5 || err != nil {
			t.Errorf("%d keys at revision %d, %v, want 1000 at revision 5", n, tx.Rev(), err)
		}
		return nil
	})
	if err != nil {
		t.Error(err)
	}
}

// If the leader is killed while others write, the others elect a new one, and nothing that was acknowledged is lost.
func TestKillLeader(t *testing.T) {
	t.Parallel()
	r, end := search.Rand(t), time.Now().Add(search.Budget(t))
	c := etcdtest.Start(t, 3)
	storetest.Outcomes(t, func() engine.Store { return open(t, c.Hosts(), "kill", store.Options{}) }, func() {
		kills := 0
		for kills == 0 || time.Now().Before(end) {
			time.Sleep(time.Duration(r.IntN(300)) * time.Millisecond)
			if leader := c.Leader(); leader != nil {
				leader.Kill()
				kills++
				time.Sleep(time.Duration(r.IntN(700)) * time.Millisecond) // an election takes about half a second
				leader.Restart()
			}
		}
		t.Logf("the leader was killed %d times", kills)
	})
}

func TestKeep(t *testing.T) {
	t.Parallel()
	c := etcdtest.Start(t, 1, "--unsafe-no-fsync")
	storetest.Keep(t, func(now func() time.Time) *store.Store { return open(t, c.Hosts(), "keep", store.Options{Now: now}) })
	storetest.SlowClock(t, func(now func() time.Time) *store.Store { return open(t, c.Hosts(), "slow", store.Options{Now: now}) })
}

func TestCompact(t *testing.T) {
	testenv.Widen(t, &answerTime) // A commit that is sent twice has an unknown outcome once the log is trimmed.
	c := etcdtest.Start(t, 1, "--unsafe-no-fsync")
	storetest.Compact(t, func(now func() time.Time) *store.Store { return open(t, c.Hosts(), "compact", store.Options{Now: now}) })
}

// A full etcd stays read-only until its operator disarms the alarm, but Compact can remove the history before that.
func TestFullServer(t *testing.T) {
	t.Parallel()
	ctx, c := t.Context(), etcdtest.Start(t, 1, "--unsafe-no-fsync", "--quota-backend-bytes", "2000000")
	s := open(t, c.Hosts(), "full", store.Options{})
	var err error
	for err == nil {
		err = engine.Set(ctx, s, "page", make([]byte, 100_000))
	}
	if !errors.Is(err, store.ErrFull) {
		t.Fatalf("Set() = %v, want ErrFull", err)
	}
	newest, err := engine.NewestRev(ctx, s)
	if err != nil {
		t.Fatal(err)
	}
	for _, test := range []struct {
		keep  *time.Duration
		err   error
		first engine.Rev
	}{{nil, nil, 1}, {new(time.Duration), store.ErrFull, newest}, {new(time.Hour), nil, newest}} {
		err := s.Compact(ctx, test.keep)
		first, _, readErr := s.Beginning(ctx)
		if !errors.Is(err, test.err) || first != test.first || readErr != nil {
			t.Errorf("Compact() = %v, and Beginning() = %d, %v, want %v and %d", err, first, readErr, test.err, test.first)
		}
	}
	if _, err := engine.Get(ctx, s, "page"); err != nil {
		t.Errorf("Get() = %v", err)
	}
}

func TestProgress(t *testing.T) {
	t.Parallel()
	storetest.Progress(t, open(t, etcdtest.Start(t, 1, "--unsafe-no-fsync").Hosts(), "progress", store.Options{}))
}

// Between the program and etcd is a gateway that sometimes does not wait for the answer.
func TestLostAnswers(t *testing.T) {
	t.Parallel()
	loses := storetest.OneInThree(t)
	server := gateway(t, etcdtest.Start(t, 1, "--unsafe-no-fsync"), func(w http.ResponseWriter, answer []byte) {
		if loses() {
			w.WriteHeader(http.StatusGatewayTimeout)
		}
		_, _ = w.Write(answer)
	})
	storetest.LostAnswers(t, server, func(addr string) *store.Store { return open(t, addr, "lost", store.Options{}) })
}

// gateway returns the address of a server that passes requests on to etcd, and the answers to a function.
func gateway(t *testing.T, c *etcdtest.Cluster, reply func(w http.ResponseWriter, answer []byte)) string {
	b, err := Open("etcd://"+c.Hosts()+"/gateway", store.Connection{})
	if err != nil {
		t.Fatal(err)
	}
	s := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		request, err := io.ReadAll(r.Body)
		if err != nil || len(request) < 5 {
			return
		}
		answer, err := b.(*backend).call(context.WithoutCancel(r.Context()), strings.TrimPrefix(r.URL.Path, "/etcdserverpb."), request[5:])
		if err != nil {
			t.Error(err)
		}
		reply(w, append(binary.BigEndian.AppendUint32([]byte{0}, uint32(len(answer))), answer...))
	}))
	s.Config.Protocols = new(http.Protocols)
	s.Config.Protocols.SetUnencryptedHTTP2(true)
	s.Start()
	t.Cleanup(s.Close)
	return s.Listener.Addr().String()
}

// A large answer may take long on a slow network.
func TestSlowNetwork(t *testing.T) {
	defer func(d time.Duration) { answerTime = d }(answerTime)
	answerTime = 200 * time.Millisecond
	pause := answerTime / 5
	slow := gateway(t, etcdtest.Start(t, 1, "--unsafe-no-fsync"), func(w http.ResponseWriter, answer []byte) {
		for part := range slices.Chunk(answer, len(answer)/8+1) {
			time.Sleep(pause)
			_, _ = w.Write(part)
			w.(http.Flusher).Flush()
		}
	})
	if err := engine.Set(t.Context(), open(t, slow, "slow", store.Options{}), "a", nil); err != nil {
		t.Error(err)
	}
}

// A machine far away can commit although others write all the time.
func TestFarAway(t *testing.T) {
	t.Parallel()
	c := etcdtest.Start(t, 1, "--unsafe-no-fsync")
	far := open(t, gateway(t, c, func(w http.ResponseWriter, answer []byte) {
		time.Sleep(15 * time.Millisecond)
		_, _ = w.Write(answer)
	}), "far", store.Options{})
	near := open(t, c.Hosts(), "far", store.Options{})
	ctx, cancel := context.WithTimeout(t.Context(), storetest.Limit)
	defer cancel()
	var wg sync.WaitGroup
	defer wg.Wait()
	writes, stop := 0, make(chan struct{})
	defer close(stop)
	wg.Go(func() {
		for ; ; writes++ {
			select {
			case <-stop:
				t.Logf("%d writes meanwhile", writes)
				return
			default:
				if err := engine.Set(t.Context(), near, "near", nil); err != nil {
					t.Error(err)
				}
			}
		}
	})
	if err := engine.Set(ctx, far, "far", nil); err != nil {
		t.Errorf("Set() from far away = %v", err)
	}
}

// An address that is not that of etcd is soon an error.
func TestWrongServer(t *testing.T) {
	testenv.Slow(t)
	defer func(d time.Duration) { store.Patience = d }(store.Patience)
	store.Patience = 1800 * time.Millisecond
	plain, secure := httptest.NewServer(http.NotFoundHandler()), httptest.NewUnstartedServer(http.NotFoundHandler())
	secure.Config.ErrorLog = log.New(io.Discard, "", 0)
	secure.StartTLS()
	defer plain.Close()
	defer secure.Close()
	var wg sync.WaitGroup
	for _, c := range []struct {
		scheme string
		server *httptest.Server
		want   string
	}{
		{"etcd", plain, " is no etcd, or it uses TLS: then write etcds://"},
		{"etcd", secure, " is no etcd, or it uses TLS: then write etcds://"},
		{"etcds", plain, " http: server gave HTTP response to HTTPS client"},
		{"etcds", secure, " remote error: tls: no application protocol"},
	} {
		wg.Go(func() {
			host := c.server.Listener.Addr().String()
			b, err := Open(c.scheme+"://"+host+"/app", store.Connection{})
			if err != nil {
				t.Error(err)
				return
			}
			defer b.Close()
			begin := time.Now()
			_, err = b.Head(t.Context())
			if err != nil && strings.HasSuffix(err.Error(), " does not answer") { // on a busy machine
				begin = time.Now()
				_, err = b.Head(t.Context())
			}
			if took := time.Since(begin); err == nil || !strings.HasPrefix(err.Error(), host+c.want) || took > time.Minute {
				t.Errorf("Head() = %v after %v, want %q soon", err, took, c.want)
			}
		})
	}
	wg.Wait()
}

// If a database is removed while a transaction runs, its commit says so.
func TestRemoved(t *testing.T) {
	o, err := Open("etcd://"+etcdtest.Start(t, 1, "--unsafe-no-fsync").Hosts()+"/removed", store.Connection{})
	if err != nil {
		t.Fatal(err)
	}
	b := o.(*backend)
	db := store.New(b, store.Options{})
	defer db.Close()
	if err := engine.Set(t.Context(), db, "a", nil); err != nil {
		t.Fatal(err)
	}
	err = db.Update(t.Context(), func(tx engine.Tx) error {
		setErr := tx.Set("b", nil) // The transaction begins here.
		_, err := b.txn(t.Context(), nil, remove(b.prefix, b.prefix+"z"))
		return errors.Join(setErr, err)
	})
	if !errors.Is(err, engine.ErrReplaced) {
		t.Errorf("Update() = %v, want ErrReplaced", err)
	}
}

// A user with the right password can write, also after the token has expired. Errors say what is missing.
func TestPassword(t *testing.T) {
	t.Parallel()
	c := etcdtest.Start(t, 1, "--unsafe-no-fsync", "--auth-token-ttl", "1")
	b, err := Open("etcd://"+c.Hosts()+"/app", store.Connection{})
	if err != nil {
		t.Fatal(err)
	}
	admin, root := b.(*backend), message(nil).bytes(1, "root")
	for _, call := range []struct {
		method  string
		request message
	}{
		{"Auth/UserAdd", root.bytes(2, "secret")}, {"Auth/RoleAdd", root}, {"Auth/UserGrantRole", root.bytes(2, "root")}, {"Auth/AuthEnable", nil},
	} {
		_, err := admin.call(t.Context(), call.method, call.request)
		if err != nil && !strings.Contains(err.Error(), "already exists") { // after a lost answer
			t.Fatal(err)
		}
	}
	for _, try := range []struct{ user, password, want string }{
		{"", "", " needs a user and a password: write USER@ before the host, and set KVSH_PASSWORD"},
		{"root@", "", " needs a password: set KVSH_PASSWORD"},
		{"root@", "wrong", " refused the password"},
		{"root@", "secret", ""},
	} {
		b, err := Open("etcd://"+try.user+c.Hosts()+"/app", store.Connection{Password: try.password})
		if err != nil {
			t.Fatal(err)
		}
		db := store.New(b, store.Options{})
		for i := range 2 {
			time.Sleep(time.Duration(i) * 1500 * time.Millisecond) // until the token expires
			err := engine.Set(t.Context(), db, "a", nil)
			if (try.want == "" && err != nil) || (try.want != "" && (err == nil || err.Error() != c.Hosts()+try.want)) {
				t.Errorf("as %q with the password %q, Set() = %v, want %q", try.user, try.password, err, try.want)
			}
			if err != nil {
				break
			}
		}
		db.Close()
	}
}

// If etcd comes back with older data, an open store notices it. Otherwise it would go on in another history.
func TestOlderData(t *testing.T) {
	c := etcdtest.Start(t, 1)
	db := open(t, c.Hosts(), "older", store.Options{})
	set := func() error { return engine.Set(t.Context(), db, "a", nil) }
	if err := set(); err != nil {
		t.Fatal(err)
	}
	putBack := c.Machines[0].Backup()
	if err := errors.Join(set(), set()); err != nil {
		t.Fatal(err)
	}
	putBack()
	for range 2 {
		if err := set(); !errors.Is(err, engine.ErrReplaced) || errors.Is(err, engine.ErrUnknownOutcome) {
			t.Errorf("Set = %v, want ErrReplaced", err)
		}
	}
}

// A transaction is not committed on top of another history, even one that has reached the same revision.
func TestCommitInAnotherHistory(t *testing.T) {
	t.Parallel()
	ctx, hosts := t.Context(), etcdtest.Start(t, 1, "--unsafe-no-fsync").Hosts()
	b, err := Open("etcd://"+hosts+"/app", store.Connection{Wait: storetest.Limit})
	if err != nil {
		t.Fatal(err)
	}
	db := store.New(b, store.Options{})
	defer db.Close()
	if err := engine.Set(ctx, db, "a", nil); err != nil {
		t.Fatal(err)
	}
	tx, err := db.Begin(ctx)
	if err != nil {
		t.Fatal(err)
	}
	_, err = b.(*backend).txn(ctx, nil, remove("kvsh/app/", "kvsh/app0"))
	later := open(t, hosts, "app", store.Options{Now: func() time.Time { return time.Now().Add(time.Second) }})
	if err := errors.Join(err, engine.Set(ctx, later, "b", nil), tx.Set("c", nil)); err != nil {
		t.Fatal(err)
	}
	if err := tx.Commit(ctx); !errors.Is(err, engine.ErrReplaced) {
		t.Errorf("Commit() = %v, want ErrReplaced", err)
	}
}

func TestTombstones(t *testing.T) {
	t.Parallel()
	storetest.Tombstones(t, open(t, etcdtest.Start(t, 1, "--unsafe-no-fsync").Hosts(), "tombstones", store.Options{}))
}
