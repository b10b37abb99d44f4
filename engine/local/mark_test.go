package local

import (
	"errors"
	"os"
	"path/filepath"
	"strconv"
	"testing"

	"kvsh/engine"
	"kvsh/engine/disk/log"
)

// If somebody has replaced MARK, a DB that still has the old one open does not notice new commits.
// Its next write must notice them.
func TestReplacedMark(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "t.kv")
	deaf := openTest(t, dir, Options{})
	count := func(db *DB, add int) {
		t.Helper()
		err := db.Update(t.Context(), func(tx engine.Tx) error {
			e, err := tx.Get("n")
			if err != nil && !errors.Is(err, engine.ErrNotFound) {
				return err
			}
			n, _ := strconv.Atoi(string(e.Value))
			return tx.Set("n", strconv.AppendInt(nil, int64(n+add), 10))
		})
		if err != nil {
			t.Fatal(err)
		}
	}
	count(deaf, 1)
	for range 3 { // read several times, so that MARK is mapped
		err := deaf.View(t.Context(), func(tx engine.Tx) error {
			_, err := tx.Get("n")
			return err
		})
		if err != nil {
			t.Fatal(err)
		}
	}
	mark := filepath.Join(dir, log.MarkFile)
	b, err := os.ReadFile(mark)
	if err == nil {
		err = errors.Join(os.Remove(mark), os.WriteFile(mark, b, 0o600))
	}
	if err != nil {
		t.Fatal(err)
	}
	other := openTest(t, dir, Options{MustExist: true})
	count(other, 10)
	count(deaf, 100)
	err = other.View(t.Context(), func(tx engine.Tx) error {
		e, err := tx.Get("n")
		if err == nil && string(e.Value) != "111" {
			t.Errorf("n = %s, want 111", e.Value)
		}
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
}
