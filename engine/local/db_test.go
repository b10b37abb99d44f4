package local_test

import (
	"path/filepath"
	"testing"
	"time"

	"kvsh/engine"
	"kvsh/engine/enginetest"
	"kvsh/engine/local"
)

// DB passes the tests for every engine.Store.
func TestDB(t *testing.T) {
	enginetest.Run(t, func(t *testing.T, now func() time.Time) engine.Store {
		db, err := local.Open(filepath.Join(t.TempDir(), "test.kv"), local.Options{Now: now, Wait: time.Minute})
		if err != nil {
			t.Fatal(err)
		}
		return db
	})
}
