package main

import (
	"errors"
	"fmt"
	"reflect"
	"strings"
	"testing"
	"time"

	"kvsh/cmd/internal/prefetch"
	"kvsh/cmd/kvsh-remote/etcd"
	"kvsh/cmd/kvsh-remote/redis"
	"kvsh/cmd/kvsh-remote/redistest"
	"kvsh/cmd/kvsh-remote/store"
	"kvsh/cmd/kvsh-remote/storetest"
	"kvsh/engine"
	"kvsh/engine/history"
	"kvsh/scripts/search"
)

func openWithClock(t *testing.T, url string, now *time.Time) *store.Store {
	t.Helper()
	open := redis.Open
	if strings.HasPrefix(url, "etcd") {
		open = etcd.Open
	}
	b, err := open(url, store.Connection{Wait: storetest.Limit})
	if err != nil {
		t.Fatal(err)
	}
	db := store.New(store.Guarded(b), store.Options{Now: func() time.Time { return *now }})
	t.Cleanup(func() { db.Close() })
	return db
}

// A scanningTx hides that a transaction is a history.Comparer.
type scanningTx struct{ engine.Tx }

func differences(t *testing.T, from, to engine.Tx, r engine.Range) (all []history.Difference) {
	t.Helper()
	for d, err := range history.Diff(t.Context(), from, to, r) {
		if err != nil {
			t.Fatal(err)
		}
		all = append(all, d)
	}
	return all
}

// Counts, diffs and reads of announced keys agree with scans, at any revisions, while keys are written, deleted and expire.
func TestShortcutsAgreeWithScans(t *testing.T) {
	onEachServer(t, func(t *testing.T, server string) {
		ctx, random, now := t.Context(), search.Rand(t), time.Now().Add(-time.Hour)
		db := openWithClock(t, server+"/app", &now)
		keys, families := append(storetest.Keys("k", 60), "\xff", "é", "K"), []string{"", "other"}
		commits := 0
		write := func() {
			commits++
			now = now.Add(time.Duration(random.IntN(3)) * time.Second)
			err := db.Update(ctx, func(tx engine.Tx) (err error) {
				for range 8 {
					w := engine.Write{Key: keys[random.IntN(len(keys))], Value: fmt.Append(nil, random.IntN(3)), Delete: random.IntN(4) == 0}
					if commits > 30 && random.IntN(3) == 0 {
						w.Expires = now.Add(time.Duration(random.IntN(8)) * time.Second)
					}
					err = errors.Join(err, w.Apply(tx.In(families[random.IntN(2)])))
				}
				return err
			})
			if err != nil {
				t.Fatal(err)
			}
		}
		check := func(from, to engine.Tx) {
			write()
			values := make(map[string]string)
			for _, key := range prefetch.All(from, keys) {
				if e, err := from.Get(key); err == nil {
					values[key] = string(e.Value)
				}
			}
			r := engine.Range{Prefix: []string{"", "k", "k1"}[random.IntN(3)], Reverse: random.IntN(2) == 0}
			if got, want := differences(t, from, to, r), differences(t, from, scanningTx{to}, r); !reflect.DeepEqual(got, want) {
				t.Fatalf("Diff(%d, %d) = %v, want %v", from.Rev(), to.Rev(), got, want)
			}
			write()
			n, err := from.Count(r)
			scanned, want := make(map[string]string), int64(0)
			for e := range from.Scan(engine.Range{}) {
				scanned[e.Key] = string(e.Value)
				if strings.HasPrefix(e.Key, r.Prefix) {
					want++
				}
			}
			if n != want || err != nil || !reflect.DeepEqual(values, scanned) {
				t.Fatalf("revision %d: Count(%q) = %d, %v, want %d; Get finds %v, want %v", from.Rev(), r.Prefix, n, err, want, values, scanned)
			}
		}
		recent := func() engine.Rev { return engine.Rev(max(commits-random.IntN(8), 0)) }
		for range 80 {
			err := db.ViewAt(ctx, recent(), func(from engine.Tx) error {
				return db.ViewAt(ctx, recent(), func(to engine.Tx) error {
					family := families[random.IntN(2)]
					check(from.In(family), to.In(family))
					return nil
				})
			})
			if err != nil {
				t.Fatal(err)
			}
		}
	})
}

// Without the index of expiries, count and diff scan, even after a commit has begun a new index. Without the values, they fail.
func TestCountAndDiffAfterEviction(t *testing.T) {
	server := redistest.Start(t, "--appendonly", "no")
	url, now := "redis://"+server.Addr()+"/app", time.Now().Add(-time.Hour)
	err := openWithClock(t, url, &now).Update(t.Context(), func(tx engine.Tx) error {
		return errors.Join(storetest.Replace(tx, storetest.Keys("k", 50)...), tx.SetExpiring("short", nil, now.Add(time.Minute)))
	})
	if err != nil {
		t.Fatal(err)
	}
	want := func(line, text string) {
		t.Helper()
		if out, _ := runKvsh(line, url); !strings.Contains(out, text) {
			t.Errorf("%s prints %q, want %q", line, out, text)
		}
	}
	server.Ask("del", "kvsh:{app}:gone")
	want("count", "50\n")
	server.Ask("zadd", "kvsh:{app}:gone", "+inf", "") // A commit of release 1.2.0 does this.
	for range 2 {
		want("count", "50\n")
		want("diff 1", "short")
		mustRunKvsh(t, "set k1 other", url)
	}
	url += "2"
	fill(t, url, "k", 50)
	mustRunKvsh(t, "del k1", url)
	server.Ask("del", "kvsh:{app2}:data")
	want("count", "evicted")
	want("diff", "evicted")
	fill(t, url, "a", 12) // The first keys have values again.
	want("count", "evicted")
	want("diff", "evicted")
}
