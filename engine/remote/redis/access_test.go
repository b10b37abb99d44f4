package redis

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"kvsh/engine"
	"kvsh/engine/local"
	"kvsh/engine/remote/store"
	"kvsh/engine/syncer"
	"kvsh/scripts/redistest"
	"kvsh/scripts/storetest"
)

func connect(t *testing.T, address string, c store.Connection) *store.Store {
	t.Helper()
	b, err := Open(address, c)
	if err != nil {
		t.Fatal(err)
	}
	db := store.New(b, store.Options{})
	t.Cleanup(func() { db.Close() })
	return db
}

// The ACL line of the manual permits everything. Without any one command, a step either works, or names that command and leaves the
// database as it was.
func TestPermissions(t *testing.T) {
	t.Parallel()
	ctx, server := t.Context(), redistest.Start(t, "--appendfsync", "no")
	acl := redistest.ACL(t)
	const dump = `local all = {}
		for _, part in ipairs({'data', 'head'}) do all[#all + 1] = redis.call('HGETALL', 'kvsh:{app}:' .. part) end
		for _, part in ipairs({'keys', 'gone'}) do all[#all + 1] = redis.call('ZRANGE', 'kvsh:{app}:' .. part, 0, -1) end
		return {all, redis.call('XRANGE', 'kvsh:{app}:log', '-', '+'), redis.call('DBSIZE')}`
	var db *store.Store
	steps := []struct {
		name     string
		isAtomic bool
		run      func() error
	}{
		{"commit", true, func() error {
			return db.Update(ctx, func(tx engine.Tx) error {
				return errors.Join(tx.SetExpiring("a", nil, time.Now().Add(time.Hour)), tx.Delete("b"), tx.Set("c", nil), tx.Set("d", nil))
			})
		}},
		{"setting", true, func() error { return db.SetSetting(ctx, "history.keep", "2d") }},
		{"lock", true, func() error {
			_, release, err := db.Lock(ctx, "name", 0)
			if err == nil {
				release()
			}
			return err
		}},
		{"scan", true, func() error {
			return db.View(ctx, func(tx engine.Tx) error {
				_, err := tx.Count(engine.Range{Limit: 1, Reverse: true})
				return err
			})
		}},
		{"sync", false, func() error {
			other := local.Memory(local.Options{})
			defer other.Close()
			return syncer.Sync(ctx, db, other, syncer.Options{Once: true})
		}},
		{"forget", false, func() error { return db.Forget(ctx, "", []string{"c"}) }},
		{"compact", false, func() error { return db.Compact(ctx, new(time.Duration)) }},
	}
	const none = "flushall"
	for missing := range strings.FieldsSeq(none + ` del eval exists get hdel hget hkeys hmget hset hsetnx rename set time xadd xrange xtrim
		zadd zlexcount zrangebylex zrangebyscore zrem zrevrangebylex zscan zscore`) {
		server.Ask("flushall")
		server.Ask(slices.Concat([]string{"acl", "setuser", acl[0], "reset"}, acl[1:], []string{"-" + missing})...)
		owner := open(t, server, "app", store.Options{})
		err := errors.Join(engine.Set(ctx, owner, "b", nil), engine.Set(ctx, owner, "c", nil), owner.SetSetting(ctx, "history.keep", "1d"))
		if err != nil {
			t.Fatal(err)
		}
		db = connect(t, "redis://app@"+server.Addr()+"/app", store.Connection{Password: "PASSWORD"})
		isNeeded := false
		for _, step := range steps {
			before := server.Ask("eval", dump, "0")
			err := step.run()
			if err == nil {
				continue
			}
			isNeeded = true
			if !errors.Is(err, engine.ErrReadOnly) || !strings.Contains(err.Error(), "'"+missing+"'") {
				t.Errorf("without %s, %s = %v, want an error that names it", missing, step.name, err)
			}
			if after := server.Ask("eval", dump, "0"); step.isAtomic && after != before {
				t.Errorf("without %s, %s has failed, but changed\n%q to\n%q", missing, step.name, before, after)
			}
		}
		if isNeeded != (missing != none) {
			t.Errorf("a step needs %s: %v", missing, isNeeded)
		}
	}
}

// With acks=1, a lock counts only when a replica has it. A lock that was refused for that reason is free.
func TestLockNeedsReplicas(t *testing.T) {
	t.Parallel()
	master, replica := redistest.StartPair(t)
	db := connect(t, "redis://"+master.Addr()+"/app?acks=1", store.Connection{})
	_, release, err := openAt(t, master.Addr()+"/app?acks=1", store.Options{}).Lock(t.Context(), "name", 0)
	if err != nil {
		t.Fatal(err)
	}
	if replica.Ask("exists", "kvsh:{app}:lock:name") != "1" {
		t.Error("the replica does not have the lock")
	}
	release()
	replica.Signal(syscall.SIGSTOP)
	if _, _, err := db.Lock(t.Context(), "name", 0); !errors.Is(err, engine.ErrUnavailable) {
		t.Errorf("Lock() with a silent replica = %v, want ErrUnavailable", err)
	}
	replica.Kill()
	master.Ask("client", "kill", "type", "replica")
	if _, _, err := db.Lock(t.Context(), "name", 0); err == nil || !strings.Contains(err.Error(), "too few replicas") {
		t.Errorf("Lock() without a replica = %v, want too few replicas", err)
	}
	if holder, err := db.LockHolder(t.Context(), "name"); holder != "" || err != nil {
		t.Errorf("LockHolder() = %q, %v, want none", holder, err)
	}
}

func TestSentinelPassword(t *testing.T) {
	t.Parallel()
	master := redistest.Start(t, "--requirepass", "servers", "--user", "ada", "on", ">servers", "~*", "+@all")
	sentinel := redistest.StartSentinel(t, fmt.Sprintf("requirepass own\nsentinel monitor main 127.0.0.1 %d 1\n", master.Port))
	for _, user := range []string{"", "ada@"} {
		for password, want := range map[string]string{"own": "<nil>", "": "set KVSH_SENTINEL_PASSWORD", "wrong": "refused the password"} {
			db := connect(t, "redis://"+user+sentinel.Addr()+"/app?sentinel=main&loss=allow", store.Connection{Password: "servers", SentinelPassword: password})
			if err := engine.Set(t.Context(), db, "a", nil); !strings.Contains(fmt.Sprint(err), want) {
				t.Errorf("as %q with the password %q, Set() = %v, want %s", user, password, err, want)
			}
		}
	}
}

// After a redirect to an IP address, the certificate must be trusted, and be for that address or for a host of the URL.
func TestCertificateAfterRedirect(t *testing.T) {
	for _, c := range []struct {
		host      string
		isTrusted bool
		want      string
	}{
		{"localhost", true, "<nil>"},
		{"127.0.0.1", true, "<nil>"},
		{"other.test", true, "cannot validate certificate for 127.0.0.1"},
		{"localhost", false, "unknown authority"},
	} {
		cert, key := storetest.CertificateFor(t, c.host)
		server, authority := redistest.StartSecure(t, cert, key), cert
		if !c.isTrusted {
			authority, _ = storetest.Certificate(t)
		}
		t.Setenv("KVSH_TLS_CACERT", authority)
		t.Setenv("KVSH_TLS_CERT", cert)
		t.Setenv("KVSH_TLS_KEY", key)
		b, err := Open(fmt.Sprintf("rediss://localhost:%d/app", server.Port), store.Connection{})
		if err != nil {
			t.Fatal(err)
		}
		cn, err := b.(*backend).dial(t.Context(), server.Addr(), storetest.Limit)
		if err == nil {
			cn.Close()
		} else {
			err = explain(server.Addr(), err)
		}
		if !strings.Contains(fmt.Sprint(err), c.want) {
			t.Errorf("with %+v, dial() = %v", c, err)
		}
	}
}

// A Watch notices that the data is gone even if no connection breaks, and even if the revisions have been used again.
func TestWatchNoticesAnotherHistory(t *testing.T) {
	t.Parallel()
	server := redistest.Start(t, "--appendfsync", "no")
	for _, rewritten := range []int{0, 1, 2} {
		server.Ask("flushall")
		db := open(t, server, "app", store.Options{})
		if err := engine.Set(t.Context(), db, "a", nil); err != nil {
			t.Fatal(err)
		}
		for c, err := range db.Watch(t.Context(), 0) {
			if c.Rev != 1 {
				if !errors.Is(err, engine.ErrReplaced) || !db.Replaced() {
					t.Errorf("after %d other commits, Watch yields revision %d, %v, want ErrReplaced", rewritten, c.Rev, err)
				}
				break
			}
			server.Ask("flushall")
			later := open(t, server, "app", store.Options{Now: func() time.Time { return time.Now().Add(time.Second) }})
			for range rewritten {
				if err := engine.Set(t.Context(), later, "b", nil); err != nil {
					t.Fatal(err)
				}
			}
		}
	}
}

// A job that runs while the server loses transactions can still renew and free its lock.
func TestLockOutlivesItsStore(t *testing.T) {
	t.Parallel()
	server := redistest.Start(t)
	reopen := func() (store.Backend, error) {
		return Open("redis://"+server.Addr()+"/app", store.Connection{Wait: storetest.Limit})
	}
	db := open(t, server, "app", store.Options{Reopen: reopen})
	putBack := server.Backup()
	if err := engine.Set(t.Context(), db, "lost", nil); err != nil {
		t.Fatal(err)
	}
	putBack()
	_, release, err := db.Lock(t.Context(), "job", 0)
	if err != nil || !db.Replaced() {
		t.Fatalf("Lock() = %v, and Replaced() = %v", err, db.Replaced())
	}
	release()
}
