package jobs

import (
	"context"
	"path/filepath"
	"slices"
	"testing"

	"kvsh/cmd/internal/process/locks"
	"kvsh/cmd/internal/query"
	"kvsh/engine"
	"kvsh/engine/disk/manifest"
	"kvsh/engine/local"
)

// A testDatabase is a database in a directory, whose jobs are in the default column family.
type testDatabase struct {
	engine.Store
	path string
}

func (db testDatabase) Refresh()                  {}
func (db testDatabase) Path() string              { return db.path }
func (testDatabase) ConcurrentUpdate() UpdateFunc { return nil }

func (db testDatabase) Locks() locks.Set { return locks.Set{Path: db.path, Note: func(string) {}} }

func (db testDatabase) LastRestore() manifest.Restore { return manifest.Restore{} }

// newDatabase returns a database in which the keys were written one after another.
func newDatabase(t *testing.T, keys ...string) testDatabase {
	t.Helper()
	path := filepath.Join(t.TempDir(), "t.kv")
	store, err := local.Open(path, local.Options{})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { store.Close() })
	db := testDatabase{store, path}
	for _, key := range keys {
		db.set(t, key)
	}
	return db
}

func (db testDatabase) set(t *testing.T, key string) {
	t.Helper()
	if err := db.Update(context.Background(), func(tx engine.Tx) error { return tx.Set(key, []byte("value")) }); err != nil {
		t.Fatal(err)
	}
}

func loadQueue(t *testing.T, db Database, pattern string) *Queue {
	t.Helper()
	q, err := NewQueue(t.Context(), db, "", &query.Selector{Pattern: pattern})
	if err == nil {
		err = q.Load(t.Context())
	}
	if err != nil {
		t.Fatal(err)
	}
	return q
}

// A queue is in the order of writing, and has failed jobs only if its pattern names them.
func TestQueueSelects(t *testing.T) {
	db := newDatabase(t, "job:a", "job:c", "other", "failed:job:d", "job:b", "job:a")
	for pattern, want := range map[string][]string{
		"job:*":    {"job:c", "job:b", "job:a"},
		"*":        {"job:c", "other", "job:b", "job:a"},
		"failed:*": {"failed:job:d"},
	} {
		if got := loadQueue(t, db, pattern).Keys(); !slices.Equal(got, want) {
			t.Errorf("%s: Keys() = %q, want %q", pattern, got, want)
		}
	}
}

func TestQueueCountsNewJobs(t *testing.T) {
	db := newDatabase(t, "job:a", "job:b")
	q := loadQueue(t, db, "job:*")
	db.set(t, "job:c")
	db.set(t, "other")
	if n, err := q.CountNew(t.Context()); n != 1 || err != nil {
		t.Errorf("CountNew() = %d, %v, want 1", n, err)
	}
}
