package main

import (
	"context"
	"errors"
	"fmt"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"kvsh/engine"
	"kvsh/engine/history"
	"kvsh/engine/remote/etcd"
	"kvsh/engine/remote/prefetch"
	"kvsh/engine/remote/redis"
	"kvsh/engine/remote/store"
	"kvsh/scripts/etcdtest"
	"kvsh/scripts/redistest"
	"kvsh/scripts/search"
	"kvsh/scripts/storetest"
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

// Counts, diffs and reads of prefetched keys agree with scans, at any revisions, while keys are
// written, deleted and expire.
func TestShortcutsAgreeWithScans(t *testing.T) {
	onEachServer(t, func(t *testing.T, server string) {
		ctx, random, now := t.Context(), search.Rand(t), time.Now().Add(-time.Hour)
		db := openWithClock(t, server+"/app", &now)
		keys, families := append(storetest.Keys("k", 60), "\xff", "é", "K"), []string{"", "other"}
		filler := storetest.Keys("kz", 100) // A count scans a range without these keys, and otherwise uses the index.
		err := db.Update(ctx, func(tx engine.Tx) error {
			return errors.Join(storetest.Replace(tx, filler...), storetest.Replace(tx.In(families[1]), filler...))
		})
		if err != nil {
			t.Fatal(err)
		}
		commits := 1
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
			for _, key := range prefetch.All(from, slices.Concat(keys, filler)) {
				if e, err := from.Get(key); err == nil {
					values[key] = string(e.Value)
				}
			}
			r := engine.Range{Prefix: []string{"", "k", "k1"}[random.IntN(3)], Reverse: random.IntN(2) == 0}
			if random.IntN(4) == 0 {
				r.To = "kz"
			}
			if got, want := differences(t, from, to, r), differences(t, from, scanningTx{to}, r); !reflect.DeepEqual(got, want) {
				t.Fatalf("Diff(%d, %d) = %v, want %v", from.Rev(), to.Rev(), got, want)
			}
			write()
			n, err := from.Count(r)
			scanned, want := make(map[string]string), int64(0)
			for e := range from.Scan(engine.Range{}) {
				scanned[e.Key] = string(e.Value)
				if strings.HasPrefix(e.Key, r.Prefix) && (r.To == "" || e.Key < r.To) {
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
	server := redistest.Start(t, "--appendfsync", "no")
	url, now := "redis://"+server.Addr()+"/app", time.Now().Add(-time.Hour)
	err := openWithClock(t, url, &now).Update(t.Context(), func(tx engine.Tx) error {
		return errors.Join(storetest.Replace(tx, storetest.Keys("k", 150)...), tx.SetExpiring("short", nil, now.Add(time.Minute)))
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
	want("count", "150\n")
	server.Ask("zadd", "kvsh:{app}:gone", "+inf", "") // A commit of release 1.2.0 does this.
	for range 2 {
		want("count", "150\n")
		want("diff 1", "short")
		mustRunKvsh(t, "set k1 other", url)
	}
	url += "2"
	fill(t, url, "k", 150)
	mustRunKvsh(t, "del k1", url)
	server.Ask("del", "kvsh:{app2}:data")
	want("count", "evicted")
	want("diff", "evicted")
	fill(t, url, "a", 12) // The first keys have values again.
	want("count", "evicted")
	want("diff", "evicted")
}

// The index of expiries may be evicted between a restore and the first commit, which begins a new index.
func TestCountAfterRestoreAndEviction(t *testing.T) {
	server := redistest.Start(t, "--appendfsync", "no")
	url, now := "redis://"+server.Addr()+"/app", time.Now()
	t.Chdir(t.TempDir())
	mustRunKvsh(t, numberedText("set k%d x\n", 150)+"set --ttl 1h short x\n", "a.kv", "--atomic")
	mustRunKvsh(t, "", url, "restore", "a.kv")
	server.Ask("del", "kvsh:{app}:gone")
	mustRunKvsh(t, "", url, "set", "k1", "other")
	now = now.Add(2 * time.Hour)
	if n := countKeys(t, openWithClock(t, url, &now), ""); n != 150 {
		t.Errorf("Count() = %d, want 150", n)
	}
}

func countKeys(t *testing.T, db engine.Store, prefix string) (n int64) {
	t.Helper()
	err := db.View(t.Context(), func(tx engine.Tx) (err error) {
		n, err = tx.Count(engine.Range{Prefix: prefix})
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	return n
}

// A watchedIndex records whether a count has used the index.
type watchedIndex struct {
	store.Backend
	store.Indexer
	isUsed bool
}

func (w *watchedIndex) CountLive(ctx context.Context, s store.Span, now time.Time, limit int) (int64, engine.Rev, error) {
	w.isUsed = true
	return w.Indexer.CountLive(ctx, s, now, limit)
}

// etcd walks its whole index of expiries for a count, so a few small keys are scanned instead.
func TestCountOfFewKeysOnEtcd(t *testing.T) {
	url := "etcd://" + etcdtest.Start(t, 1, "--unsafe-no-fsync").Hosts() + "/app"
	b, err := etcd.Open(url, store.Connection{Wait: storetest.Limit})
	if err != nil {
		t.Fatal(err)
	}
	index := &watchedIndex{Backend: b, Indexer: b.(store.Indexer)}
	db := store.New(index, store.Options{})
	defer db.Close()
	for i, test := range []struct {
		small, large int // The large values come last.
		usesIndex    bool
	}{{11, 0, false}, {100, 0, false}, {101, 0, true}, {0, 12, true}, {12, 12, true}} {
		prefix := fmt.Sprint(i, ":")
		if test.small > 0 {
			fill(t, url, prefix+"a", test.small)
		}
		for _, key := range storetest.Keys(prefix+"b", test.large) {
			storetest.Set(t, db, key, strings.Repeat("x", 50_000))
		}
		index.isUsed = false
		if n := countKeys(t, db, prefix); n != int64(test.small+test.large) || index.isUsed != test.usesIndex {
			t.Errorf("%+v: Count() = %d, and uses the index: %v", test, n, index.isUsed)
		}
	}
}
