package main

import (
	"fmt"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"kvsh/engine"
	"kvsh/engine/history"
	"kvsh/scripts/etcdtest"
)

// Work that need not be atomic is divided into requests that etcd accepts.
func TestBatchesFitEtcd(t *testing.T) {
	server := "etcd://" + etcdtest.Start(t, 1, "--unsafe-no-fsync").Hosts()

	t.Run("long keys", func(t *testing.T) {
		ctx, db := t.Context(), openStore(t, server+"/long")
		var names [][2]string
		for i := range 40 {
			key := fmt.Sprintf("%030000d", i)
			names = append(names, [2]string{"", key})
			must(t, db.Update(ctx, func(tx engine.Tx) error { return tx.Delete(key) }))
		}
		if err := db.View(ctx, func(tx engine.Tx) error { return history.ReadAhead(tx, names) }); err != nil {
			t.Errorf("ReadAhead() = %v", err)
		}

		must(t, db.Compact(ctx, new(time.Duration)))
		must(t, db.View(ctx, func(tx engine.Tx) error {
			for _, err := range history.Latest(tx, "", "\x01", true) {
				t.Errorf("Latest() yields a tombstone or an error after Compact: %v", err)
			}
			return nil
		}))
	})

	for _, command := range []string{"conflicts --dismiss --all", "compact --keep 0s -y"} {
		args := strings.Fields(command)
		t.Run(args[0], func(t *testing.T) {
			url, winner := server+"/"+args[0], filepath.Join(t.TempDir(), "a.kv")
			for i := range 19 {
				mustRunKvsh(t, strings.Repeat("loser", 20_000), url, "set", "--file", "-", fmt.Sprint("doc:", i))
			}
			fill(t, winner, "doc:", 19)
			mustRunKvsh(t, "", winner, "sync", "--once", url)
			hasLosers := func() bool { return strings.Contains(mustRunKvsh(t, "", url, "conflicts", "--json"), "loserloser") }
			if !hasLosers() {
				t.Fatal("the sync has stored no losing values")
			}

			mustRunKvsh(t, "", append([]string{url}, args...)...)
			if hasLosers() {
				t.Errorf("%s leaves losing values", command)
			}
		})
	}

	// Small keys stay together after large values, whether the sync writes or replaces those.
	t.Run("sync", func(t *testing.T) {
		url, source := server+"/sync", filepath.Join(t.TempDir(), "a.kv")
		for _, size := range []int{420_000, 1} {
			for i := range 4 {
				mustRunKvsh(t, strings.Repeat("x", size), source, "set", "--file", "-", fmt.Sprint("doc:", i))
			}
			fill(t, source, "user:", 100)
			mustRunKvsh(t, "", source, "sync", "--once", "--create", url)

			revs := make(map[engine.Rev]bool)
			must(t, openStore(t, url).View(t.Context(), func(tx engine.Tx) error {
				for e, err := range tx.Scan(engine.Range{Prefix: "user:"}) {
					must(t, err)
					revs[e.Rev] = true
				}
				return nil
			}))
			if len(revs) != 1 {
				t.Errorf("after values of %d bytes, a transaction arrives in %d commits, want 1", size, len(revs))
			}
		}
	})
}
