package backups

import (
	"os"
	"slices"
	"testing"
	"time"

	"kvsh/engine/backup"
)

// After a repair, the fallback snapshots take none of the places that --keep gives to regular
// snapshots.
func TestFallbacksDisplaceNoRegularSnapshot(t *testing.T) {
	var series Series
	for i, name := range []string{"new", "fallback 2", "fallback 1", "old 2", "old 1"} {
		info := backup.Info{Path: name, Created: time.Unix(int64(100-i), 0)}
		series = append(series, Backup{Info: info, isFallback: name[0] == 'f'})
	}
	rules, _ := ParseKeep("2")
	var got []string
	for _, b := range rules.notKept(series) {
		got = append(got, b.Path)
	}
	if want := []string{"fallback 1", "old 1"}; !slices.Equal(got, want) {
		t.Errorf("notKept = %q, want %q", got, want)
	}
}

// A save does not read older compressed backups, but it must still see the newest regular one.
func TestFallbackSupersedesNoCompressedBackup(t *testing.T) {
	t.Chdir(t.TempDir())
	savedOn := func(day int) string {
		return "db" + time.Date(2026, 1, day, 0, 0, 0, 0, time.UTC).Format(TimeLayout)
	}
	older, regular, fallback := savedOn(1)+gzipSuffix, savedOn(2)+gzipSuffix, savedOn(3)+".kvs"
	for name, text := range map[string]string{older: "", regular: "", fallback: "", ".db.last-run": fallbackLine(fallback)} {
		if err := os.WriteFile(name, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}

	recent, err := listRecent(".")
	var got []string
	for _, b := range recent {
		got = append(got, b.Path)
	}
	slices.Sort(got)
	if want := []string{regular, fallback}; err != nil || !slices.Equal(got, want) {
		t.Errorf("listRecent() = %q, %v, want %q", got, err, want)
	}
}

// Only a regular run ignores other settings if the database is itself a snapshot.
func TestFallbackAlwaysComparesSettings(t *testing.T) {
	path := t.TempDir() + "/db.kvs"
	if err := os.WriteFile(path, nil, 0o600); err != nil {
		t.Fatal(err)
	}
	var saved Backup
	saved.Provenance.Settings = 1

	for _, db := range []DB{WithHistory{}, DamagedHistory{}} {
		r := jobRun{Job: Job{DB: db, Path: path}}
		if got := r.hasCurrentSettings(saved); got == r.savesFallback() {
			t.Errorf("hasCurrentSettings() = %t for a %T", got, db)
		}
	}
}
