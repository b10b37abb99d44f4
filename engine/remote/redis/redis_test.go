package redis

import (
	"context"
	"errors"
	"fmt"
	"net"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"kvsh/engine"
	"kvsh/engine/enginetest"
	"kvsh/engine/local"
	"kvsh/engine/remote/store"
	"kvsh/engine/syncer"
	"kvsh/scripts/redistest"
	"kvsh/scripts/search"
	"kvsh/scripts/storetest"
)

func open(t testing.TB, s *redistest.Server, name string, o store.Options) *store.Store {
	t.Helper()
	return openAt(t, s.Addr()+"/"+name, o)
}

// openAt opens the database at an address without its beginning redis://.
func openAt(t testing.TB, address string, o store.Options) *store.Store {
	t.Helper()
	return openWaiting(t, address, storetest.Limit, o)
}

func openWaiting(t testing.TB, address string, wait time.Duration, o store.Options) *store.Store {
	t.Helper()
	return storetest.Open(t, Open, "redis://"+address, wait, o)
}

// A long search checks the laws in a cluster, whichever server the address names.
func TestStore(t *testing.T) {
	t.Parallel()
	var servers []*redistest.Server
	if search.Budget(t) == 0 {
		servers = append(servers, redistest.Start(t, "--appendfsync", "no"))
	} else {
		servers = redistest.StartCluster(t, redistest.NoFailover).Servers
		for _, s := range servers {
			s.Ask("config", "set", "appendfsync", "no") // On a busy disk, an fsync can outlast the patience of the client.
		}
	}
	n := 0
	enginetest.Run(t, func(t *testing.T, now func() time.Time) engine.Store {
		n++
		return openAt(t, fmt.Sprintf("%s/%d?loss=allow", servers[n%len(servers)].Addr(), n), store.Options{Now: now, Author: "ada"})
	})
}

func TestKeep(t *testing.T) {
	t.Parallel()
	server := redistest.Start(t)
	storetest.Keep(t, func(now func() time.Time) *store.Store { return open(t, server, "keep", store.Options{Now: now}) })
	storetest.SlowClock(t, func(now func() time.Time) *store.Store { return open(t, server, "slow", store.Options{Now: now}) })
}

func TestCompact(t *testing.T) {
	t.Parallel()
	server := redistest.Start(t, "--appendfsync", "no")
	storetest.Compact(t, func(now func() time.Time) *store.Store { return open(t, server, "compact", store.Options{Now: now}) })
}

// On a full server, overwrites are refused like new keys. Deletes, settings and Compact work, even if the store is synced.
func TestFullServer(t *testing.T) {
	t.Parallel()
	ctx, server := t.Context(), redistest.Start(t, "--appendfsync", "no")
	s, other := open(t, server, "full", store.Options{}), local.Memory(local.Options{})
	defer other.Close()
	err := errors.Join(engine.Set(ctx, s, "deleted", nil), syncer.Sync(ctx, s, other, syncer.Options{Once: true}))
	if err != nil {
		t.Fatal(err)
	}
	server.Ask("config", "set", "maxmemory", "5mb")
	for i := 0; err == nil && i < 100; i++ {
		err = engine.Set(ctx, s, "page", make([]byte, 100_000))
	}
	if !errors.Is(err, store.ErrFull) {
		t.Fatalf("after 20 MB of overwrites, Set() = %v, want ErrFull", err)
	}
	server.Ask("config", "set", "maxmemory", "4mb") // stay full, whatever the buffers of the last command took
	err = s.Update(ctx, func(tx engine.Tx) error { return tx.Delete("deleted") })
	if err := errors.Join(err, s.SetSetting(ctx, "history.keep", "1d"), s.Compact(ctx, new(time.Duration))); err != nil {
		t.Fatal(err)
	}
	if err := errors.Join(engine.Set(ctx, s, "new", nil), syncer.Sync(ctx, s, other, syncer.Options{Once: true})); err != nil {
		t.Fatal(err)
	}
	for key, want := range map[string]error{"page": nil, "new": nil, "deleted": engine.ErrNotFound} {
		for _, db := range []engine.Store{s, other} {
			if _, err := engine.Get(ctx, db, key); !errors.Is(err, want) {
				t.Errorf("Get(%q) in %T = %v, want %v", key, db, err, want)
			}
		}
	}
}

func TestServerWithoutStreams(t *testing.T) {
	t.Parallel()
	server := redistest.Start(t, "--appendfsync", "no", "--rename-command", "XADD", "")
	err := engine.Set(t.Context(), open(t, server, "old", store.Options{}), "a", nil)
	if err == nil || !strings.Contains(err.Error(), "needs Redis 6.0") {
		t.Errorf("Set() = %v, want the minimum version", err)
	}
}

// A store that is synced updates its sync metadata before it removes deleted and expired keys. No
// transaction waits for itself then.
func TestKeepSynced(t *testing.T) {
	t.Parallel()
	server := redistest.Start(t)
	s := open(t, server, "here", store.Options{})
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	err := errors.Join(engine.Set(ctx, s, "n", nil), syncer.Sync(ctx, s, open(t, server, "there", store.Options{}), syncer.Options{Once: true}))
	for i := 0; err == nil && i < 200; i++ {
		err = engine.Set(ctx, s, "n", nil)
	}
	if err != nil {
		t.Error(err)
	}
}

func TestTombstones(t *testing.T) {
	t.Parallel()
	storetest.Tombstones(t, open(t, redistest.Start(t, "--appendfsync", "no"), "tombstones", store.Options{}))
}

func TestProgress(t *testing.T) {
	t.Parallel()
	storetest.Progress(t, open(t, redistest.Start(t), "progress", store.Options{}))
}

// A server that is killed while others write keeps all that it acknowledged.
func TestKill(t *testing.T) {
	r := search.Rand(t)
	server := redistest.Start(t)
	storetest.Outcomes(t, func() engine.Store { return open(t, server, "kill", store.Options{}) }, func() {
		for range 5 {
			time.Sleep(time.Duration(r.IntN(200)) * time.Millisecond)
			server.Kill()
			server.Restart()
		}
		time.Sleep(50 * time.Millisecond)
	})
}

func TestLostAnswers(t *testing.T) {
	t.Parallel()
	storetest.LostAnswers(t, redistest.Start(t).Addr(), func(addr string) *store.Store { return openAt(t, addr+"/lost", store.Options{}) })
}

// A resendingBackend loses the answer to the first commit, and tries again. Others commit before
// and between.
type resendingBackend struct {
	store.Backend
	before, meanwhile func()
}

func (b *resendingBackend) Commit(ctx context.Context, t *store.Transaction) (store.Answer, error) {
	if b.meanwhile != nil {
		b.before()
	}
	a, err := b.Backend.Commit(ctx, t)
	if b.meanwhile == nil || err != nil {
		return a, err
	}
	b.meanwhile()
	b.meanwhile = nil
	return b.Backend.Commit(ctx, t)
}

// A commit is recognized even if there are too many others for the server to look through.
func TestResentCommit(t *testing.T) {
	if err := commitTwice(t, redistest.Start(t), "", func() {}); err != nil {
		t.Error(err)
	}
}

// With acks=1 it is not acknowledged if only the log of the master has it.
func TestResentCommitWithoutReplica(t *testing.T) {
	t.Parallel()
	master, replica := redistest.StartPair(t)
	if err := commitTwice(t, master, "?acks=1", func() {}); err != nil {
		t.Error(err)
	}
	err := commitTwice(t, master, "2?acks=1", func() { replica.Signal(syscall.SIGSTOP) })
	if !errors.Is(err, engine.ErrUnknownOutcome) || !strings.Contains(fmt.Sprint(err), "only 0 of 1 replicas") {
		t.Errorf("Update() without a replica = %v, want ErrUnknownOutcome", err)
	}
}

func commitTwice(t *testing.T, server *redistest.Server, option string, meanwhile func()) error {
	t.Helper()
	other := open(t, server, "late"+option, store.Options{})
	b, err := Open("redis://"+server.Addr()+"/late"+option, store.Connection{})
	if err != nil {
		t.Fatal(err)
	}
	set := func(n int) {
		for range n {
			if err := engine.Set(t.Context(), other, "b", nil); err != nil {
				t.Error(err)
			}
		}
	}
	db := store.New(&resendingBackend{b, func() { set(2) }, func() { set(101); meanwhile() }}, store.Options{})
	defer db.Close()
	return db.Update(t.Context(), func(tx engine.Tx) error {
		tx.OnCommit(func(rev engine.Rev) {
			if rev != 3 {
				t.Errorf("the commit is revision %d, want 3", rev)
			}
		})
		return tx.Set("a", nil)
	})
}

// If the server refuses a write, the error says why in plain words. The outcome is known: nothing was written.
func TestRefusals(t *testing.T) {
	for _, c := range []struct {
		options, password, want string
		class                   error
	}{
		{"--requirepass secret", "", "needs a password: set KVSH_PASSWORD", engine.ErrUnavailable},
		{"--requirepass secret", "wrong", "refused the password", engine.ErrUnavailable},
		{"--requirepass secret", "secret", "", nil},
		{"", "secret", "", nil}, // a password that is no longer needed
		{"--maxmemory 1", "", "is out of memory", engine.ErrUnavailable},
		{fmt.Sprint("--replicaof 127.0.0.1 ", storetest.RefusingPort(t)), "", "is a replica that has lost its master, so its data may be old", engine.ErrUnavailable},
		{"--min-replicas-to-write 1", "", "has too few replicas to accept writes", engine.ErrUnavailable},
	} {
		server := redistest.Start(t, strings.Fields(c.options)...)
		b, err := Open("redis://"+server.Addr()+"/refuses", store.Connection{Password: c.password})
		if err != nil {
			t.Fatal(err)
		}
		db := store.New(b, store.Options{})
		err = engine.Set(t.Context(), db, "a", nil)
		if !errors.Is(err, c.class) || errors.Is(err, engine.ErrUnknownOutcome) || (err != nil && err.Error() != server.Addr()+" "+c.want) {
			t.Errorf("with %q and the password %q, Set() = %v, want %q", c.options, c.password, err, c.want)
		}
		db.Close()
		server.Kill()
	}
}

func TestWriteToReplica(t *testing.T) {
	t.Parallel()
	_, replica := redistest.StartPair(t)
	err := engine.Set(t.Context(), connect(t, "redis://"+replica.Addr()+"/app", store.Connection{Wait: time.Minute}), "a", nil)
	if want := "is a replica, which is read-only"; !errors.Is(err, engine.ErrReadOnly) || !strings.Contains(err.Error(), want) {
		t.Errorf("Set() = %v, want %q", err, want)
	}
}

// A server that accepts a connection and never answers is reported soon, and so is one without TLS.
func TestSilentServer(t *testing.T) {
	t.Parallel()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	var wg sync.WaitGroup
	silent := l.Addr().String()
	for _, address := range []string{
		"redis://" + silent, "rediss://" + silent, "rediss://" + redistest.Start(t).Addr(), "redis://" + silent + "," + silent + "," + silent,
	} {
		wg.Go(func() {
			b, err := Open(address+"/silent", store.Connection{})
			if err != nil {
				t.Error(err)
				return
			}
			db := store.New(b, store.Options{})
			defer db.Close()
			begin := time.Now()
			err = engine.Set(t.Context(), db, "a", nil)
			took := time.Since(begin)
			_, host, _ := strings.Cut(address, "://")
			host, _, _ = strings.Cut(host, ",")
			if !errors.Is(err, engine.ErrUnavailable) || errors.Is(err, engine.ErrUnknownOutcome) || !strings.HasPrefix(err.Error(), host) {
				t.Errorf("Set() = %v, want an error of %s", err, host)
			}
			if took > 2*store.Patience { // a busy machine is slow
				t.Errorf("Set() took %s", took)
			}
		})
	}
	wg.Wait()
}

// If the server comes back with older data, open stores notice it, also a Watch that is waiting, even if others have written
// since. Otherwise they would go on in another history.
func TestOlderData(t *testing.T) {
	server := redistest.Start(t)
	set := func(db engine.Store, key string) {
		t.Helper()
		if err := engine.Set(t.Context(), db, key, nil); err != nil {
			t.Fatal(err)
		}
	}
	db, watching := open(t, server, "older", store.Options{}), open(t, server, "older", store.Options{})
	set(db, "a")
	putBack := server.Backup()
	set(db, "lost")
	ended := make(chan error)
	seen := make(chan bool)
	go func() {
		for _, err := range watching.Watch(t.Context(), 1) {
			if err != nil {
				ended <- err
				return
			}
			seen <- true
		}
	}()
	<-seen
	tx, err := db.Begin(t.Context())
	if err == nil {
		err = tx.Set("c", nil)
	}
	if err != nil {
		t.Fatal(err)
	}
	putBack()
	if err := tx.Commit(t.Context()); !errors.Is(err, engine.ErrReplaced) || errors.Is(err, engine.ErrUnknownOutcome) {
		t.Errorf("Commit = %v, want ErrReplaced", err)
	}
	other := open(t, server, "older", store.Options{})
	for range 3 {
		set(other, "b")
	}
	if err := <-ended; !errors.Is(err, engine.ErrReplaced) {
		t.Errorf("Watch = %v, want ErrReplaced", err)
	}
	for range 2 {
		if err := engine.Set(t.Context(), db, "c", nil); !errors.Is(err, engine.ErrReplaced) {
			t.Errorf("Set = %v, want ErrReplaced", err)
		}
	}
	set(other, "d")
}
