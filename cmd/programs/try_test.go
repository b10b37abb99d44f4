package programs

import (
	"errors"
	"path/filepath"
	"testing"
	"time"

	"kvsh/cmd/internal/edits"
	"kvsh/engine"
	"kvsh/engine/history"
	"kvsh/engine/local"
)

// The expiry of a key is no conflict, but a delete is one even after the TTL would have run out.
func TestApplyAfterExpiry(t *testing.T) {
	now := time.Now().Truncate(time.Second)
	db, err := local.Open(filepath.Join(t.TempDir(), "a.kv"), local.Options{Now: func() time.Time { return now }})
	if err != nil {
		t.Fatal(err)
	}
	defer db.Close()
	old := engine.Entry{Rev: 1, Expires: now.Add(time.Minute)}
	create := func(tx engine.Tx) error {
		return errors.Join(tx.SetExpiring("expired", nil, old.Expires), tx.SetExpiring("deleted", nil, old.Expires))
	}
	del := func(tx engine.Tx) error { return tx.Delete("deleted") }
	if err := errors.Join(db.Update(t.Context(), create), db.Update(t.Context(), del)); err != nil {
		t.Fatal(err)
	}
	now = now.Add(time.Hour)

	for key, want := range map[string]error{"expired": nil, "deleted": edits.ErrChanged} {
		renewal := history.Difference{Key: key, Old: &old, New: &engine.Entry{}}
		err := db.Update(t.Context(), func(tx engine.Tx) error {
			_, err := applyAll(tx, func(f func(string, history.Difference) error) error { return f("", renewal) }, nil)
			return err
		})
		if !errors.Is(err, want) {
			t.Errorf("applyAll(%q) = %v, want %v", key, err, want)
		}
	}
}
