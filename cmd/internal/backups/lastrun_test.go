package backups

import (
	"path/filepath"
	"testing"
	"time"
)

// A run that is noted counts for the backup with that state, and for no other.
func TestLastRun(t *testing.T) {
	created := time.Date(2026, 3, 1, 3, 17, 0, 0, time.UTC)
	b := Backup{Name: "notes", Path: filepath.Join(t.TempDir(), "notes.kvs"), Source: "a-1", Rev: 5, Stamp: 9, Created: created}
	if got := b.LastRun(); !got.Equal(created) {
		t.Errorf("LastRun without a note = %v, want %v", got, created)
	}
	for day := 1; day <= 2; day++ {
		run := created.AddDate(0, 0, day)
		if err := b.RecordRun(run); err != nil {
			t.Fatal(err)
		}
		if got := b.LastRun(); !got.Equal(run) {
			t.Errorf("LastRun = %v, want %v", got, run)
		}
	}
	older, foreign := b, b
	older.Rev, foreign.Source = 4, "b-1"
	for _, other := range []Backup{older, foreign} {
		if got := other.LastRun(); !got.Equal(created) {
			t.Errorf("LastRun of %s at revision %d = %v, want %v", other.Source, other.Rev, got, created)
		}
	}
	run := b.LastRun()
	if err := foreign.RecordRun(run.Add(time.Hour)); err != nil {
		t.Fatal(err)
	}
	if got := b.LastRun(); !got.Equal(run) {
		t.Errorf("LastRun after a run of another database with that name = %v, want %v", got, run)
	}
}
