package local

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"testing"

	"kvsh/engine"
	"kvsh/engine/disk/log"
	"kvsh/engine/disk/manifest"
	"kvsh/engine/internal/fixture"
	"kvsh/engine/repair"
	"kvsh/engine/setting"
)

// InfoOf describes the database and changes nothing. If a file is damaged, only what comes from it
// is missing.
func TestInfo(t *testing.T) {
	dir, _ := richDir(t)
	before := fixture.TreeOf(t, dir)
	sizeOf := func(folder string) (sum int64) {
		files, err := os.ReadDir(filepath.Join(dir, folder))
		for _, f := range files {
			info, infoErr := f.Info()
			if err = errors.Join(err, infoErr); err == nil {
				sum += info.Size()
			}
		}
		if sum == 0 || err != nil {
			t.Errorf("%s has %d bytes, %v", folder, sum, err)
		}
		return sum
	}
	info, err := InfoOf(nil, dir)
	if err != nil {
		t.Fatal(err)
	}
	if after := fixture.TreeOf(t, dir); after != before {
		t.Errorf("InfoOf changed the directory from\n%s\nto\n%s", before, after)
	}
	if info.Rev != 162 || info.Time.IsZero() || info.Source == "" || info.HistoryFrom == 0 || info.Fsync != "always" ||
		info.Bytes != sizeOf("tables")+sizeOf("log")+sizeOf("history")+sizeOf("quarantine") {
		t.Errorf("InfoOf = %+v, want all of it", info)
	}
	for _, name := range []string{log.MarkFile, manifest.File, manifest.CopyFile} {
		fixture.Flip(t, filepath.Join(dir, name), 50, 1)
	}
	want := Info{Bytes: info.Bytes}
	if got, err := InfoOf(nil, dir); err != nil || got != want {
		t.Errorf("InfoOf with damaged files = %+v, %v, want %+v", got, err, want)
	}
}

// Options.Settings are those of a new database, and do not change one that exists.
func TestSettingsOfNewDatabase(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "s.kv")
	for _, keep := range []string{"forever", "1d"} {
		db := openTest(t, dir, Options{Settings: []Setting{{Name: "history.keep", Value: keep}, {Name: "fsync", Value: "always"}}})
		if err := fixture.Set(t.Context(), db, "a"); err != nil {
			t.Fatal(err)
		}
		if all, err := db.Settings(t.Context()); err != nil || all[1].Value != "forever" {
			t.Errorf("Settings = %v, %v, want history.keep forever", all, err)
		}
	}
	if _, err := Open(dir, Options{Settings: []Setting{{Name: "fsync", Value: "maybe"}}}); !errors.Is(err, engine.ErrInvalid) {
		t.Errorf("Open with a bad setting = %v, want ErrInvalid", err)
	}
}

// A setting applies to the next commit of every DB. An invalid one is refused and changes nothing.
func TestSettings(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "s.kv")
	db := openTest(t, dir, Options{})
	set := func(ctx context.Context, tx engine.Tx) error { return tx.Set("k", []byte("v")) }
	fixture.Update(t, db, set)
	other := openTest(t, dir, Options{MustExist: true})
	fixture.Update(t, other, set)
	for _, c := range []struct {
		name, value string
		want        error
	}{
		{"fsync", "never", nil},
		{"fsync", "sometimes", engine.ErrInvalid},
		{"colour", "red", engine.ErrInvalid},
		{"replica", "off", nil},
		{"replica", "yes", engine.ErrInvalid},
		{"history.keep", "3d", nil},
		{"history.keep", "0", nil},
		{"history.keep", "-1h", engine.ErrInvalid},
		{"fsync", "interval", nil},
		{"fsync", "always", nil},
	} {
		before, err := db.Settings(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		err = db.SetSetting(t.Context(), c.name, c.value)
		if !errors.Is(err, c.want) || (err == nil) != (c.want == nil) {
			t.Errorf("SetSetting(%q, %q) = %v, want %v", c.name, c.value, err, c.want)
		}
		for _, h := range []*DB{db, other} {
			fixture.Update(t, h, set)
			after, err := h.Settings(t.Context())
			if err != nil {
				t.Fatal(err)
			}
			for i, s := range after {
				want := before[i].Value
				if s.Name == c.name && c.want == nil {
					want = c.value
				}
				if s.Value != want {
					t.Errorf("after SetSetting(%q, %q) %s is %q, want %q", c.name, c.value, s.Name, s.Value, want)
				}
			}
		}
		if want := db.writer.man.Setting(setting.Fsync, setting.Always) == setting.Always; db.writer.fsyncsEachCommit != want {
			t.Errorf("after SetSetting(%q, %q) the log syncs: %v, want %v", c.name, c.value, db.writer.fsyncsEachCommit, want)
		}
	}
	if rep, err := repair.Check(t.Context(), nil, dir, true); err != nil || rep.Verdict != repair.VerdictClean {
		t.Errorf("Check = %+v, %v, want clean", rep, err)
	}
}
