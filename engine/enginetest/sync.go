package enginetest

import (
	"time"

	"kvsh/engine"
	"kvsh/engine/history"
	"kvsh/engine/syncer"
)

// syncLaws check what package syncer needs from a store to merge two copies of a database: versions
// that include tombstones, and a stable ID for the copy. Each check gets an empty store in an env;
// see enginetest.go.
var syncLaws = []law{
	{"VersionAt returns the newest version of a key, even if it is a delete or has expired", lastVersion},
	{"ID is the same at every call", sameID},
}

// syncStore returns the store as a syncer.Store, or skips the test if the store is not one.
func (e *env) syncStore() syncer.Store {
	e.Helper()
	s, ok := e.store.(syncer.Store)
	if !ok {
		e.Skip("the store is no syncer.Store")
	}
	return s
}

func lastVersion(e *env) {
	e.syncStore()
	at := e.clock.Now().Add(time.Hour).Truncate(time.Millisecond)
	e.set("a", "1")
	e.setExpiring("a", "2", at)
	e.set("b", "1")
	e.del("b")
	e.update(func(tx engine.Tx) error { return tx.In("other").Set("c", []byte("3")) })
	e.clock.advance(2 * time.Hour)

	check := func(tx engine.Tx) {
		last := func(family, key string) engine.Entry {
			entry, err := history.LastVersion(tx, family, key)
			if err != nil || entry.Key != key || entry.Stamp == 0 {
				e.Errorf("VersionAt(%q) = %+v, %v", key, entry, err)
			}
			return entry
		}
		if a := last("", "a"); a.Rev != 2 || a.Deleted || string(a.Value) != "2" || !a.Expires.Equal(at) {
			e.Errorf("VersionAt of an expired key = %+v", a)
		}
		if b := last("", "b"); b.Rev != 4 || !b.Deleted || b.Value != nil {
			e.Errorf("VersionAt of a deleted key = %+v", b)
		}
		if c := last("other", "c"); c.Rev != 5 || string(c.Value) != "3" {
			e.Errorf("VersionAt in another family = %+v", c)
		}
		if entry, err := history.LastVersion(tx, "", "none"); err != nil || entry.Rev != 0 || !entry.Deleted {
			e.Errorf("VersionAt of a key that never was = %+v, %v", entry, err)
		}
	}
	e.view(check)
	e.update(func(tx engine.Tx) error { check(tx); return nil })
}

func sameID(e *env) {
	s := e.syncStore()
	id, err := s.ID(e.ctx)
	if err != nil || id == 0 {
		e.Fatalf("ID() = %d, %v, want a number that is not 0", id, err)
	}
	e.set("a", "1")
	if again, err := s.ID(e.ctx); again != id || err != nil {
		e.Errorf("ID() = %d, %v, want %d as before", again, err, id)
	}

	// A local write has the store's own ID as its origin.
	e.view(func(tx engine.Tx) {
		if a, err := history.LastVersion(tx, "", "a"); err != nil || a.Origin != id {
			e.Errorf("VersionAt(a) = %+v, %v, want the origin %d", a, err, id)
		}
	})
}
