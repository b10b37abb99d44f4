package local

import (
	"fmt"
	"path/filepath"
	"strings"
	"testing"

	"kvsh/engine/disk/manifest"
	"kvsh/engine/internal/fixture"
	"kvsh/engine/setting"
)

// No history is deleted if the setting says forever, however large the history is, nor if the setting cannot be read.
func TestKeepForever(t *testing.T) {
	for _, keep := range []string{"forever", "16000w", "until the sun dies"} {
		clock := fixture.NewClock()
		o := Options{Now: clock.Now, sizes: lawSizes}
		o.sizes.minHistory = 1
		db := mustOpen(t, filepath.Join(fixture.Dir(t), "a.kv"), o)
		if err := db.SetSetting(t.Context(), setting.Keep, "1s"); err != nil {
			t.Fatal(err)
		}
		if err := db.SetSetting(t.Context(), setting.Keep, keep); err != nil { // version 0.1.0 stores it
			setStored(t, db, keep)
		}
		for i := range 50 {
			clock.Ms += 365 * 24 * 3600 * 1000
			fixture.MustUpdate(t, db, map[string]*fixture.Cell{fixture.UserKey("a"): {Value: strings.Repeat(fmt.Sprint(i), 100)}})
		}
		if err := db.Compact(t.Context(), CompactOptions{}); err != nil {
			t.Fatal(err)
		}
		if first, _, err := db.Beginning(t.Context()); first != 1 || err != nil {
			t.Errorf("with %q the history begins at revision %d, %v, want 1", keep, first, err)
		}
		db.Close()
	}
}

// The size limit trims young history unless the user has raised history.keep.
func TestSizeLimitEndsWithRaisedKeep(t *testing.T) {
	for _, c := range []struct {
		keep                   string
		isFromV1, wantsTrimmed bool
	}{
		{keep: "7d", wantsTrimmed: true},
		{keep: "1d", wantsTrimmed: true},
		{keep: setting.FeedKeep, wantsTrimmed: true},
		{keep: "3650d", isFromV1: true, wantsTrimmed: true},
		{keep: "365d", isFromV1: true},
		{keep: "8d"},
		{keep: "1y"},
		{keep: "10y"},
		{keep: "3650d"},
	} {
		o := Options{sizes: lawSizes, Settings: []Setting{{Name: setting.Keep, Value: c.keep}}}
		o.sizes.minHistory = 1
		db := mustOpen(t, filepath.Join(fixture.Dir(t), "a.kv"), o)
		for i := range 30 {
			fixture.MustUpdate(t, db, map[string]*fixture.Cell{fixture.UserKey("a"): {Value: strings.Repeat(fmt.Sprint(i), 100)}})
			if i == 0 && c.isFromV1 {
				setStored(t, db, c.keep)
			}
		}
		if err := db.Compact(t.Context(), CompactOptions{}); err != nil {
			t.Fatal(err)
		}
		if first, _, err := db.Beginning(t.Context()); (first > 1) != c.wantsTrimmed || err != nil {
			t.Errorf("%+v: the history begins at revision %d, %v", c, first, err)
		}
		db.Close()
	}
}

// setStored writes a value of history.keep to MANIFEST that this version does not accept.
func setStored(t *testing.T, db *DB, value string) {
	t.Helper()
	err := db.changeManifest(t.Context(), func(next *manifest.Manifest) error {
		next.Set(setting.Keep, value)
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
}
