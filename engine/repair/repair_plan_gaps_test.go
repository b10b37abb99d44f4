package repair_test

import (
	"errors"
	"os"
	"path/filepath"
	"testing"
	"time"

	"kvsh/engine"
	"kvsh/engine/disk/log"
	"kvsh/engine/disk/manifest"
	"kvsh/engine/history"
	"kvsh/engine/local"
	"kvsh/engine/repair"
	"kvsh/engine/vfs"
)

// Older releases did not list the gaps in MANIFEST.
func TestGapOfOlderRepair(t *testing.T) {
	check := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	ctx, path := t.Context(), filepath.Join(t.TempDir(), "a.kv")
	start := time.Now().Add(-time.Hour)
	for i := range 3 {
		db, err := local.Open(path, local.Options{Now: func() time.Time { return start.Add(time.Duration(i) * time.Minute) }})
		check(err)
		check(db.Update(ctx, func(tx engine.Tx) error { return tx.Set("k", []byte{byte(i)}) }))
		check(db.Compact(ctx, local.CompactOptions{}))
		check(db.Close())
	}
	check(os.Remove(filepath.Join(path, log.HistoryDir, log.SegmentName(2))))
	_, err := repair.InPlace(ctx, nil, path, repair.Options{})
	check(err)
	dir := vfs.At(vfs.OS, path)
	man, err := manifest.Read(dir)
	check(err)
	man.SetGaps(nil)
	check(manifest.Write(dir, man))

	db, err := local.Open(path, local.Options{ReadOnly: true})
	check(err)
	defer db.Close()
	rev, err := db.RevAt(ctx, start.Add(30*time.Second))
	if lost, ok := errors.AsType[*history.LostTimeError](err); !ok || lost.Gap != (engine.Gap{First: 2, Last: 2}) {
		t.Errorf("RevAt(in the gap) = %d, %v, want the lost time of revision 2", rev, err)
	}
	if rev, err := db.RevAt(ctx, start.Add(3*time.Minute)); rev != 3 || err != nil {
		t.Errorf("RevAt(after the gap) = %d, %v, want 3", rev, err)
	}
}
