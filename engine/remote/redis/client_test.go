package redis

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"syscall"
	"testing"
	"time"

	"kvsh/engine"
	"kvsh/engine/remote"
	"kvsh/engine/remote/store"
	"kvsh/scripts/redistest"
	"kvsh/scripts/storetest"
)

// A sentinel that does not know the master is no reason to give up while another one does.
func TestIgnorantSentinel(t *testing.T) {
	t.Parallel()
	c := redistest.StartSentinels(t)
	ignorant := redistest.StartSentinel(t, "")
	if err := engine.Set(t.Context(), openAt(t, ignorant.Addr()+","+redistest.Addrs(c.Sentinels)+"/app?sentinel=main&acks=1", store.Options{}), "a", nil); err != nil {
		t.Errorf("Set() = %v", err)
	}
}

// If the address of the master leads to another server after a failover, stores that were opened before follow, also one that only
// reads.
func TestAddressOfAnotherMaster(t *testing.T) {
	t.Parallel()
	master, replica := redistest.StartPair(t)
	relay := storetest.NewRelay(t, master.Addr())
	writer, reader := openAt(t, relay.Addr+"/app?loss=allow", store.Options{}), openAt(t, relay.Addr+"/app", store.Options{})
	if err := engine.Set(t.Context(), writer, "a", []byte("1")); err != nil {
		t.Fatal(err)
	}
	if _, err := engine.Get(t.Context(), reader, "a"); err != nil {
		t.Fatal(err)
	}
	if answer := master.Ask("failover", "to", "127.0.0.1", fmt.Sprint(replica.Port)); answer != "OK" {
		t.Fatal(answer)
	}
	for !strings.HasPrefix(replica.Ask("role"), "master") {
		time.Sleep(10 * time.Millisecond)
	}
	master.Ask("replicaof", "127.0.0.1", "1") // it gets no more
	relay.LeadTo(replica.Addr())
	if err := engine.Set(t.Context(), writer, "a", []byte("2")); err != nil {
		t.Errorf("Set() after the failover = %v", err)
	}
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	for value := ""; value != "2"; {
		b, err := engine.Get(ctx, reader, "a")
		if err != nil {
			t.Fatalf("Get() after the failover = %q, %v, want the new value", b, err)
		}
		value = string(b)
	}
}

// When a cluster has moved the keys of a database to another server, and not yet told everybody, it can be used.
func TestMoving(t *testing.T) {
	t.Parallel()
	c := redistest.StartCluster(t, redistest.NoFailover)
	db := openAt(t, redistest.Addrs(c.Servers)+"/moving?loss=allow", store.Options{})
	if err := engine.Set(t.Context(), db, "a", []byte("1")); err != nil {
		t.Fatal(err)
	}
	end := c.BeginMove("moving")
	err := db.View(t.Context(), func(tx engine.Tx) error {
		n, err := tx.Count(engine.Range{})
		if n != 1 {
			t.Errorf("Count() = %d, %v during the move, want 1", n, err)
		}
		return err
	})
	if err != nil {
		t.Error(err)
	}
	if err := engine.Set(t.Context(), db, "b", nil); err != nil {
		t.Errorf("Set() during the move = %v", err)
	}
	end()
	if err := engine.Set(t.Context(), db, "c", nil); err != nil {
		t.Errorf("Set() after the move = %v", err)
	}
}

// A server that is set up as a cache may remove keys that expire, but no lock. If it may remove any key, the program says so.
func TestEviction(t *testing.T) {
	t.Parallel()
	for policy, warns := range map[string]bool{"volatile-lru": false, "allkeys-lru": true} {
		server := redistest.Start(t, "--maxmemory", "100mb", "--maxmemory-policy", policy)
		if err := engine.Set(t.Context(), open(t, server, "app?eviction=allow", store.Options{}), "a", nil); err != nil {
			t.Fatal(err)
		}
		var told []string
		b, err := Open("redis://"+server.Addr()+"/app", store.Connection{Notice: func(n engine.Notice) { told = append(told, n.Text) }})
		if err != nil {
			t.Fatal(err)
		}
		db := store.New(b, store.Options{})
		defer db.Close()
		_, release, err := db.Lock(t.Context(), "job", 0)
		if err != nil {
			t.Fatal(err)
		}
		server.Ask("del", "kvsh:{app}:lock:job") // which it may do
		if _, _, err := open(t, server, "app", store.Options{}).Lock(t.Context(), "job", 0); !errors.Is(err, engine.ErrBusy) {
			t.Errorf("Lock() of a lock that is held = %v, want ErrBusy", err)
		}
		release()
		if _, _, err := db.Lock(t.Context(), "job", 0); err != nil {
			t.Errorf("Lock() of a free lock = %v", err)
		}
		if warned := strings.Contains(strings.Join(told, "\n"), policy); warned != warns {
			t.Errorf("with %s, kvsh says %q, want a warning: %v", policy, told, warns)
		}
	}
}

func TestCertificates(t *testing.T) {
	cert, key := storetest.Certificate(t)
	server := redistest.StartSecure(t, cert, key)
	set := func(scheme string) error {
		b, err := Open(scheme+"://"+server.Addr()+"/app", store.Connection{})
		if err != nil {
			return err
		}
		db := store.New(b, store.Options{})
		defer db.Close()
		return engine.Set(t.Context(), db, "a", nil)
	}
	storetest.Certificates(t, cert, key, server.Addr(), func() error { return set("rediss") })
	if err := set("redis"); err == nil || !strings.Contains(err.Error(), "write rediss://") {
		t.Errorf("Set() without TLS = %v, want an error that names rediss://", err)
	}
}

// A master that was silent for some time does not know that a replica has replaced it. What it answers then does not count.
func TestReplacedWithoutKnowing(t *testing.T) {
	t.Parallel()
	old, replica := redistest.StartPair(t)
	sentinel := redistest.StartSentinel(t, fmt.Sprintf("sentinel monitor main 127.0.0.1 %d 1\n", old.Port))
	b, err := Open("redis://"+sentinel.Addr()+"/app?sentinel=main&loss=allow", store.Connection{})
	if err != nil {
		t.Fatal(err)
	}
	db := store.New(b, store.Options{})
	defer db.Close()
	if err := engine.Set(t.Context(), db, "a", nil); err != nil {
		t.Fatal(err)
	}
	for replica.Ask("exists", "kvsh:{app}:head") != "1" {
		time.Sleep(10 * time.Millisecond)
	}
	sentinel.Ask("sentinel", "remove", "main")
	replica.Ask("replicaof", "no", "one")
	sentinel.Ask("sentinel", "monitor", "main", "127.0.0.1", fmt.Sprint(replica.Port), "1")
	b.(*backend).sentinelAskedAt = time.Now().Add(-roleCheckInterval)
	if err := engine.Set(t.Context(), db, "b", nil); err != nil {
		t.Errorf("Set() after the failover = %v", err)
	}
	if _, err := engine.Get(t.Context(), open(t, replica, "app", store.Options{}), "b"); err != nil {
		t.Errorf("the new master does not have what was acknowledged: %v", err)
	}
}

// The errors of users with few rights say what is missing.
func TestUser(t *testing.T) {
	t.Parallel()
	server := redistest.Start(t)
	server.Ask("acl", "setuser", "ada", "on", ">secret", "~*", "+@read", "+info")
	for password, want := range map[string]string{"": "needs a password: set KVSH_PASSWORD", "secret": "'eval'"} {
		b, err := Open("redis://ada@"+server.Addr()+"/app", store.Connection{Password: password})
		if err != nil {
			t.Fatal(err)
		}
		db := store.New(b, store.Options{})
		defer db.Close()
		if err := engine.Set(t.Context(), db, "a", nil); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("with the password %q, Set() = %v, want an error with %q", password, err, want)
		}
	}
}

// A lock can be renewed on a server that is out of memory. Otherwise its program would have to end.
func TestLockWithoutMemory(t *testing.T) {
	t.Parallel()
	server := redistest.Start(t)
	b, err := Open("redis://"+server.Addr()+"/app", store.Connection{})
	if err != nil {
		t.Fatal(err)
	}
	defer b.Close()
	for _, memory := range []string{"0", "1"} {
		server.Ask("config", "set", "maxmemory", memory)
		if other, err := b.Lock(t.Context(), "job", "ada", time.Minute); other != "" || err != nil {
			t.Errorf("with maxmemory %s, Lock() = %q, %v", memory, other, err)
		}
	}
}

// A replica that has never reached its master would answer as if there were no data.
func TestLonelyReplica(t *testing.T) {
	t.Parallel()
	server := redistest.Start(t, "--replicaof", "127.0.0.1", fmt.Sprint(storetest.RefusingPort(t)))
	b, err := Open("redis://"+server.Addr()+"/app", store.Connection{})
	if err != nil {
		t.Fatal(err)
	}
	defer b.Close()
	if _, err := b.Head(t.Context()); !errors.Is(err, remote.ErrCutOff) {
		t.Errorf("Head() = %v, want %v", err, remote.ErrCutOff)
	}
}

// A silent sentinel has no more time than other servers that have never answered, so there is time for the next one.
func TestSilentSentinel(t *testing.T) {
	t.Parallel()
	sentinel := redistest.StartSentinel(t, "")
	sentinel.Signal(syscall.SIGSTOP)
	b, err := Open("redis://"+sentinel.Addr()+"/app?sentinel=main", store.Connection{})
	if err != nil {
		t.Fatal(err)
	}
	defer b.Close()
	ctx, cancel := context.WithTimeout(t.Context(), answerTime)
	defer cancel()
	if _, err := b.(*backend).findMaster(ctx, sentinel.Addr(), time.Millisecond); err == nil || ctx.Err() != nil {
		t.Errorf("findMaster() = %v, want an error before %s have passed", err, answerTime)
	}
}
