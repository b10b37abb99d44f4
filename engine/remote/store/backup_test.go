package store_test

import (
	"fmt"
	"slices"
	"testing"

	"kvsh/engine"
	"kvsh/engine/remote/redis"
	"kvsh/engine/remote/store"
	"kvsh/scripts/redistest"
	"kvsh/scripts/search"
)

// Entries yields one revision, whatever is written between its pages, and whether or not the overwritten values fit in memory.
func TestEntriesBesideWriter(t *testing.T) {
	server, r := redistest.Start(t, "--appendfsync", "no"), search.Rand(t)
	for _, limit := range []int{1 << 20, 10 << 10} {
		store.LimitHeldBytes(t, limit)
		b, err := redis.Open(fmt.Sprintf("redis://%s/db%d", server.Addr(), limit), store.Connection{})
		if err != nil {
			t.Fatal(err)
		}
		db := store.New(b, store.Options{})
		defer db.Close()
		const keys = 4000
		change := func(n int) {
			err := db.Update(t.Context(), func(tx engine.Tx) (err error) {
				for i := 0; i < n && err == nil; i++ {
					key := fmt.Sprint(r.IntN(keys))
					if r.IntN(4) == 0 {
						err = tx.Delete(key)
					} else {
						err = tx.Set(key, fmt.Append(nil, r.Int64()))
					}
				}
				return err
			})
			if err != nil {
				t.Fatal(err)
			}
		}
		for range 20 {
			change(keys / 10)
		}
		describe := func(key string, value []byte) string { return fmt.Sprintf("%s=%s", key, value) }
		var got, want []string
		var rev engine.Rev
		err = db.View(t.Context(), func(tx engine.Tx) error {
			rev = tx.Rev()
			for e, err := range tx.Scan(engine.Range{}) {
				if err != nil {
					return err
				}
				want = append(want, describe("\x00"+e.Key, e.Value))
			}
			return nil
		})
		if err != nil {
			t.Fatal(err)
		}
		for e, err := range db.Entries(t.Context(), rev) {
			if err != nil {
				t.Fatal(err)
			}
			if len(got)%200 == 0 {
				change(100)
			}
			got = append(got, describe(e.Key, e.Value))
		}
		if !slices.Equal(got, want) {
			t.Errorf("with a limit of %d bytes, Entries yields %d keys that differ from the %d of revision %d", limit, len(got), len(want), rev)
		}
	}
}
