package local_test

import (
	"errors"
	"os"
	"path/filepath"
	"testing"
	"time"

	"kvsh/engine"
	"kvsh/engine/disk/manifest"
	"kvsh/engine/disk/recovery"
	"kvsh/engine/local"
	"kvsh/engine/vfs"
)

// The newer intact one of MANIFEST and MANIFEST.copy is used, whatever the other has. The next
// writer makes both equal again.
func TestValidManifest(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "a.kv")
	if err := local.Create(t.Context(), dir, local.Options{}); err != nil {
		t.Fatal(err)
	}
	at := vfs.At(vfs.OS, dir)
	now, err := manifest.Read(at)
	if err != nil {
		t.Fatal(err)
	}
	older, foreign := *now, *now
	older.Generation--
	foreign.Ident, foreign.Generation = manifest.NewIdentity(time.Now()), now.Generation+1
	files := [2]string{filepath.Join(dir, manifest.File), filepath.Join(dir, manifest.CopyFile)}
	for name, other := range map[string][]byte{
		"nothing": nil, "an empty file": {}, "a damaged one": append(now.Encode(), 'x'),
		"an older one": older.Encode(), "one of another database": foreign.Encode(),
	} {
		for i := range files {
			if err := os.WriteFile(files[1-i], now.Encode(), 0o600); err != nil {
				t.Fatal(err)
			}
			err := os.Remove(files[i])
			if err == nil && other != nil {
				err = os.WriteFile(files[i], other, 0o600)
			}
			if err != nil {
				t.Fatal(err)
			}
			got, stale, err := manifest.ReadBoth(at)
			if err != nil || got.Generation != now.Generation || !got.Ident.Is(&now.Ident) || stale == nil || stale.File != filepath.Base(files[i]) {
				t.Errorf("with %s as %s: readManifests = %+v, %v, %v, want the other one", name, filepath.Base(files[i]), got, stale, err)
			}
			e, err := recovery.Recover(at, vfs.BootID{}, time.Now(), func(engine.Notice) {})
			if err != nil || !e.Man.Ident.Is(&now.Ident) {
				t.Errorf("with %s as %s: recoverLog = %v", name, filepath.Base(files[i]), err)
			}
			if _, stale, err := manifest.ReadBoth(at); stale != nil || err != nil {
				t.Errorf("with %s as %s, after a recovery: %v, %v, want two that are equal", name, filepath.Base(files[i]), stale, err)
			}
		}
	}
	for _, file := range files {
		if err := os.WriteFile(file, []byte("?"), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	if _, err := manifest.Read(at); !errors.Is(err, engine.ErrDamaged) {
		t.Errorf("readManifest of two damaged ones = %v, want damaged", err)
	}
}
