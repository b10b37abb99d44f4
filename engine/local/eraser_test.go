package local

import (
	"errors"
	"path/filepath"
	"testing"

	"kvsh/engine"
	"kvsh/engine/disk/manifest"
	"kvsh/engine/internal/fixture"
	"kvsh/engine/vfs"
)

// Each key has a limited number of erasures, the last of which covers all earlier values.
func TestErasuresOfManyValues(t *testing.T) {
	const values = maxErasures + 4
	const newest = 2 * values
	path := filepath.Join(fixture.Dir(t), "a.kv")
	db := openTest(t, path, Options{})
	for i := range byte(values) {
		// The keys take turns, because the erasures of consecutive revisions would be joined.
		err := errors.Join(engine.Set(t.Context(), db, "a", []byte{i}), engine.Set(t.Context(), db, "b", []byte{i}))
		if err != nil {
			t.Fatal(err)
		}
	}
	upTo := func() (engine.Rev, error) { return newest, db.Close() }
	if err := ForgetEarlier(t.Context(), path, "", []string{"a", "b"}, upTo, Options{}); err != nil {
		t.Fatal(err)
	}

	man, err := manifest.Read(vfs.At(vfs.OS, path))
	if err != nil {
		t.Fatal(err)
	}
	erasures := man.Erasures()
	covered := engine.Rev(0)
	for _, e := range erasures {
		covered += e.End - e.First
	}
	if len(erasures) != 2*maxErasures || covered != 2*(newest-2) {
		t.Errorf("Erasures() = %v, want %d for each key, which cover %d revisions", erasures, maxErasures, newest-2)
	}
}
