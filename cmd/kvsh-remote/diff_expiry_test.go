package main

import (
	"errors"
	"testing"
	"time"

	"kvsh/engine"
	"kvsh/scripts/storetest"
)

// diff tells expiries from writes without a round trip for each key.
func TestCostOfDiffAcrossExpiries(t *testing.T) {
	onEachMeteredServer(t, func(m meteredServer) {
		now := time.Now().Add(-time.Hour)
		store := openWithClock(m.T, m.url, &now)
		keys := storetest.Keys("auth:", 40)
		set := func(keys ...string) {
			err := store.Update(m.Context(), func(tx engine.Tx) (err error) {
				for _, key := range keys {
					err = errors.Join(err, tx.SetExpiring(key, nil, now.Add(time.Minute)))
				}
				return err
			})
			if err != nil {
				m.Fatal(err)
			}
		}
		set(keys...)
		now = now.Add(2 * time.Minute)
		for _, key := range keys[:30] {
			set(key)
		}

		m.prints(cost{35, 200}, "diff --since 2", `"op":"+"`, 30)
		m.prints(cost{35, 200}, "diff --since 2", `"op":"-"`, 0)
	})
}
