package repair_test

import (
	"errors"
	"os"
	"path/filepath"
	"testing"
	"time"

	"kvsh/engine"
	"kvsh/engine/disk/log"
	"kvsh/engine/local"
	"kvsh/engine/repair"
)

// If the record of the last commit is lost, its placeholder gets the stamp that MANIFEST has kept. So a key that had expired by
// that commit does not reappear in it once a later revision has been flushed.
func TestLastPlaceholderHasRealStamp(t *testing.T) {
	check := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	ctx, path := t.Context(), filepath.Join(t.TempDir(), "a.kv")
	now := time.Now().Add(-time.Hour)
	options := local.Options{Now: func() time.Time { return now }}
	commit := func(w engine.Write) {
		now = now.Add(10 * time.Minute)
		db, err := local.Open(path, options)
		check(err)
		check(db.Update(ctx, w.Apply))
		check(db.Compact(ctx, local.CompactOptions{}))
		check(db.Close())
	}
	commit(engine.Write{Key: "brief", Value: []byte("1"), Expires: now.Add(15 * time.Minute)})
	commit(engine.Write{Key: "k", Value: []byte("2")})
	check(os.Remove(filepath.Join(path, log.HistoryDir, log.SegmentName(2))))
	_, err := repair.InPlace(ctx, nil, path, repair.Options{})
	check(err)
	commit(engine.Write{Key: "k", Value: []byte("3")})

	db, err := local.Open(path, options)
	check(err)
	defer db.Close()
	err = db.ViewAt(ctx, 2, func(tx engine.Tx) error {
		_, err := tx.Get("brief")
		return err
	})
	if !errors.Is(err, engine.ErrNotFound) {
		t.Errorf("Get(%q) at revision 2 = %v, want ErrNotFound", "brief", err)
	}
}
