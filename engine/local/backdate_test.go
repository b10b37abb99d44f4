package local

import (
	"errors"
	"iter"
	"path/filepath"
	"testing"
	"time"

	"kvsh/engine"
	"kvsh/engine/disk/manifest"
	"kvsh/engine/internal/fixture"
)

// A commit gets the given time unless that is too early, and CheckCommitTime predicts which.
func TestCommitTime(t *testing.T) {
	clock := fixture.NewClock()
	db := mustOpen(t, filepath.Join(fixture.Dir(t), "a.kv"), Options{Now: clock.Now})
	defer db.Close()
	if _, err := db.ID(t.Context()); err != nil { // creates the database, with seven days of history
		t.Fatal(err)
	}
	var wantRev engine.Rev
	wantTime := time.UnixMilli(0)
	for i, step := range []struct {
		age     time.Duration
		isEarly bool
	}{
		{8 * oneDay, true},
		{6 * oneDay, false},
		{6 * oneDay, false},
		{6*oneDay + time.Millisecond, true},
		{oneDay, false},
		{2 * oneDay, true},
	} {
		at := clock.Now().Add(-step.age)
		predicted := db.CheckCommitTime(t.Context(), at)
		_, committed := db.LoadWith(t.Context(), itemsThenError(i+1, nil), engine.LoadOptions{CommitTime: at})
		for _, err := range []error{predicted, committed} {
			if _, isEarly := errors.AsType[*TooEarlyError](err); isEarly != step.isEarly {
				t.Fatalf("%v ago: CheckCommitTime() = %v, LoadWith() = %v, want too early: %v", step.age, predicted, committed, step.isEarly)
			}
		}
		if !step.isEarly {
			wantRev, wantTime = wantRev+1, at
		}
		rev, stamp, err := db.Newest(t.Context())
		if err != nil || rev != wantRev || !stamp.Time().Equal(wantTime) {
			t.Fatalf("%v ago: Newest() = %d, %v, %v, want %d, %v", step.age, rev, stamp.Time(), err, wantRev, wantTime)
		}
	}
}

// Each way to commit a load or a large update dates it, whether or not it creates the database.
func TestCommitTimeReachesEveryCommit(t *testing.T) {
	ctx := t.Context()
	commits := map[string]func(db *DB, keys int, at time.Time) error{
		"LoadWith": func(db *DB, keys int, at time.Time) error {
			_, err := db.LoadWith(ctx, itemsThenError(keys, nil), engine.LoadOptions{CommitTime: at})
			return err
		},
		"UpdateLargeWith": func(db *DB, keys int, at time.Time) error {
			compute := func(engine.Tx) iter.Seq2[engine.Write, error] { return itemsThenError(keys, nil) }
			return db.View(ctx, func(read engine.Tx) error {
				_, err := db.UpdateLargeWith(ctx, read, compute, func(_, _ string) bool { return true }, LargeOptions{CommitTime: at})
				return err
			})
		},
	}
	for name, commit := range commits {
		for _, keys := range []int{1, 1000} { // as a record, and as tables
			clock := fixture.NewClock()
			db := openTest(t, filepath.Join(fixture.Dir(t), "a.kv"), Options{Now: clock.Now, sizes: lawSizes})
			for i, age := range []time.Duration{2 * oneDay, oneDay} {
				at := clock.Now().Add(-age)
				if err := commit(db, (i+1)*keys, at); err != nil {
					t.Fatal(err)
				}
				if _, stamp, err := db.Newest(ctx); err != nil || !stamp.Time().Equal(at) {
					t.Errorf("%s of %d keys: commit %d is dated %v, %v, want %v", name, keys, i+1, stamp.Time(), err, at)
				}
			}
		}
	}
}

// Commits with one date keep that date and their order, and a repeated commit does not repeat its stamp.
func TestBackdatedStamps(t *testing.T) {
	at := time.Date(2020, 1, 1, 0, 0, 0, 0, time.UTC)
	after := func(newest engine.Stamp) engine.Stamp {
		stamp, err := nextStamp(&manifest.Manifest{}, newest, at, at.Add(time.Hour))
		if err != nil || stamp <= newest || !stamp.Time().Equal(at) {
			t.Fatalf("nextStamp(%d) = %d (%v), %v, want a greater stamp at %v", newest, stamp, stamp.Time(), err, at)
		}
		return stamp
	}
	var newest engine.Stamp
	for range 16000 {
		newest = after(newest)
	}
	distinct := map[engine.Stamp]bool{}
	for range 100 {
		distinct[after(0)] = true
	}
	if len(distinct) < 80 {
		t.Errorf("100 first commits got %d different stamps, want at least 80", len(distinct))
	}
}
