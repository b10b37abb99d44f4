package local

import (
	"context"
	"path/filepath"
	"testing"

	"kvsh/engine"
	"kvsh/engine/disk/log"
	"kvsh/engine/internal/fixture"
	"kvsh/engine/vfs"
)

// A syncedDirs records which folders were synced.
type syncedDirs struct {
	vfs.FS
	names []string
}

func (s *syncedDirs) SyncDir(name string) error {
	s.names = append(s.names, filepath.Base(name))
	return s.FS.SyncDir(name)
}

// Before a writer syncs log/, it syncs history/. Another process may have moved a segment there and
// been killed before it synced both folders. Otherwise a power failure could remove both names of
// the segment.
func TestHistoryIsSyncedBeforeLog(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "t.kv")
	o := Options{sizes: defaultSizes}
	o.sizes.segment = 1 << 10
	set := func(o Options) {
		db := openTest(t, dir, o)
		fixture.Update(t, db, func(ctx context.Context, tx engine.Tx) error { return tx.Set("k", make([]byte, 300)) })
		db.Close()
	}
	set(o) // creates the database
	seen := &syncedDirs{FS: vfs.OS}
	o.FS = seen
	for range 20 {
		set(o)
	}
	logs := 0
	for i, name := range seen.names {
		if name != log.Dir {
			continue
		}
		logs++
		if i == 0 || seen.names[i-1] != log.HistoryDir {
			t.Fatalf("folders were synced in the order %q, want %s before %s", seen.names, log.HistoryDir, log.Dir)
		}
	}
	if logs < 3 {
		t.Errorf("the log was synced %d times, want 3 and more: were segments begun?", logs)
	}
}
