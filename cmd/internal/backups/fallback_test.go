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
		r := jobRun{DB: db, Path: path}
		if got := r.hasCurrentSettings(saved); got == r.savesFallback() {
			t.Errorf("hasCurrentSettings() = %t for a %T", got, db)
		}
	}
}

// A fallback snapshot is recognized without the last-run file, and without the key.
func TestFallbackMarksItself(t *testing.T) {
	to, _ := newKey(t)
	db, path := openDatabase(t, []byte("v"))
	for name, to := range map[string]Recipients{"db.kvs": nil, "db.kvs.gz": nil, "db.kvs.age": to} {
		for source, want := range map[DB]bool{db: false, DamagedHistory{DB: db}: true} {
			file := t.TempDir() + "/" + name
			if _, err := Save(t.Context(), source, path, file, to); err != nil {
				t.Fatal(err)
			}
			if b := Read(file); b.Err != nil || b.isFallback != want {
				t.Errorf("%s of a %T: isFallback = %t, %v, want %t", name, source, b.isFallback, b.Err, want)
			}
		}
	}
}

// A fallback snapshot of a release before 2.0 has only its line in the last-run file. The job keeps
// that line, and does not take the file for its result.
func TestFallbackOfEarlierRelease(t *testing.T) {
	db, path := openDatabase(t, []byte("v"))
	job := Job{DB: db, Path: path, Dir: t.TempDir()}
	first, _, err := job.Run(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	old := Read(first.Path)
	if err := old.writeLines(append(old.lastRunLines(), fallbackLine(old.Path))); err != nil {
		t.Fatal(err)
	}

	second, _, err := job.Run(t.Context())
	if err != nil || second.Path == first.Path {
		t.Fatalf("Run() = %s, %v, want a new file", second.Path, err)
	}
	if !Read(first.Path).isFallback || Read(second.Path).isFallback {
		t.Errorf("want only %s to be a fallback snapshot", first.Path)
	}
}
