package syncer

import (
	"os/exec"
	"path/filepath"
	"testing"

	"kvsh/engine"
	"kvsh/engine/backup"
	"kvsh/scripts/testenv"
)

// A snapshot remembers a delete that was not synced yet, even if the program that saves it knows nothing about sync.
func TestSnapshotByAProgramWithoutSync(t *testing.T) {
	testenv.Slow(t)
	dir := t.TempDir()
	path, snapshot, restoredPath := filepath.Join(dir, "a.kv"), filepath.Join(dir, "a.kvs"), filepath.Join(dir, "restored.kv")
	db, peer := openPath(t, path), authoredStores(t, "peer")[0]
	mustSet(t, db, "gone", "kept")
	syncOnce(t, db, peer)
	must(t, db.Update(t.Context(), func(tx engine.Tx) error { return tx.Delete("gone") }))
	if out, err := exec.Command("go", "run", "./testdata/embedder", path, snapshot).CombinedOutput(); err != nil {
		t.Fatalf("go run: %v: %s", err, out)
	}
	_, err := backup.Restore(t.Context(), snapshot, restoredPath, backup.Options{})
	must(t, err)
	restored := openPath(t, restoredPath)
	syncOnce(t, restored, peer)
	wantValues(t, restored, map[string]string{"kept": "kept"})
	wantValues(t, peer, map[string]string{"kept": "kept"})
}
