package history_test

import (
	"errors"
	"strings"
	"testing"
	"time"

	"kvsh/engine"
	"kvsh/engine/history"
	"kvsh/engine/local"
	"kvsh/format/change"
)

// wantError checks that an undo fails with an error.
func (r *sharedRecord) wantError(o history.UndoOptions, want error) {
	r.t.Helper()
	if _, err := history.Undo(r.t.Context(), r.as("lead"), o); !errors.Is(err, want) {
		r.t.Errorf("Undo(%+v) = %v, want %v", o, err, want)
	}
}

// setWithNote sets the record to a value, and stores a note of an undo in the same commit.
func (r *sharedRecord) setWithNote(value, note string) {
	r.t.Helper()
	err := r.as("lead").Update(r.t.Context(), func(tx engine.Tx) error {
		return errors.Join(tx.Set(recordKey, []byte(value)), tx.In(".undo").Set("last", []byte(note)))
	})
	if err != nil {
		r.t.Fatal(err)
	}
}

// forgetBefore erases the values that the record had before a revision.
func (r *sharedRecord) forgetBefore(rev engine.Rev) {
	r.t.Helper()
	upTo := func() (engine.Rev, error) { return rev, nil }
	o := local.Options{Now: func() time.Time { return r.now }}
	if err := local.ForgetEarlier(r.t.Context(), r.path, "", []string{recordKey}, upTo, o); err != nil {
		r.t.Fatal(err)
	}
	clear(r.stores)
}

func TestAgainSkipsSyncedRevision(t *testing.T) {
	r := newSharedRecord(t)
	r.set("lead", "1")
	r.set("lead", "2")
	r.set("lead", "3")
	err := r.as("lead").Update(t.Context(), func(tx engine.Tx) error {
		return errors.Join(tx.Set("other", nil), tx.In(history.SyncFamily).Set("other", nil))
	})
	if err != nil {
		t.Fatal(err)
	}

	for _, want := range []string{"2", "1"} {
		if report := r.undo("lead", history.UndoOptions{Again: true}, want); report.SkippedSync != 4 {
			t.Errorf("SkippedSync = %d, want 4", report.SkippedSync)
		}
	}
}

// Releases up to 0.4.0 wrote notes of three words. A shorter note is damaged.
func TestAgainReadsShortNotes(t *testing.T) {
	r := newSharedRecord(t)
	for _, value := range []string{"1", "2", "3"} {
		r.set("lead", value)
	}
	r.setWithNote("2", "2 3 false")
	r.undo("lead", history.UndoOptions{Again: true}, "1")

	r.setWithNote("2", "4 5")
	r.wantError(history.UndoOptions{Again: true}, engine.ErrDamaged)
}

func TestUndoNeedsHistory(t *testing.T) {
	r := newSharedRecord(t)
	r.set("lead", "1")
	r.set("lead", "2")
	if err := r.as("lead").Compact(t.Context(), local.CompactOptions{Keep: new(time.Duration)}); err != nil {
		t.Fatal(err)
	}
	for _, o := range []history.UndoOptions{{}, {Again: true}, {Key: recordKey}} {
		r.wantError(o, engine.ErrHistoryGone)
	}
}

func TestUndoAuthorReportsErasedValues(t *testing.T) {
	for name, c := range map[string]struct {
		authors      []string // Each writes its own name. Only the first value is erased.
		want         string
		erased, kept int
	}{
		"the value to restore": {[]string{"ann", "bot"}, "bot", 1, 0},
		"the only write":       {[]string{"bot", "ann"}, "ann", 1, 0},
		"an earlier write":     {[]string{"bot", "ann", "bot"}, "ann", 0, 1},
	} {
		r := newSharedRecord(t)
		for _, author := range c.authors {
			r.set(author, author)
		}
		// This commit extends the range of the undo over all the writes above.
		if err := engine.Set(t.Context(), r.as("bot"), "other", nil); err != nil {
			t.Fatal(err)
		}
		r.forgetBefore(2)

		report := r.undo("lead", history.UndoOptions{Author: "bot"}, c.want)
		if len(report.Erased) != c.erased || len(report.Kept) != c.kept {
			t.Errorf("%s: Erased = %v, Kept = %v, want %d and %d keys", name, report.Erased, report.Kept, c.erased, c.kept)
		}
	}
}

func TestMergeKeepsObjectWithErasedPast(t *testing.T) {
	r := newSharedRecord(t)
	r.set("lead", `{"a":1}`)
	r.set("bot", `{"a":2}`)
	r.set("ann", `{"a":2,"b":1}`)
	r.forgetBefore(2)
	if report := r.merge("bot", `{"a":2,"b":1}`); len(report.Kept) != 1 {
		t.Errorf("Kept = %v, want the record", report.Kept)
	}
}

func TestUndoRefusesConflictingOptions(t *testing.T) {
	r := newSharedRecord(t)
	r.set("lead", `{"a":1}`)
	r.set("bot", `{"a":2}`)
	for name, o := range map[string]history.UndoOptions{
		"Author with Last":            {Author: "bot", Last: 1},
		"Author with Again":           {Author: "bot", Again: true},
		"Author with Key":             {Author: "bot", Key: recordKey},
		"Merge without Format":        {Merge: true, Author: "bot"},
		"Merge without Author or Rev": {Merge: true, Format: change.JSON{}},
	} {
		if res, err := history.Undo(t.Context(), r.as("lead"), o); err == nil {
			t.Errorf("%s: Undo = %+v, want an error", name, res)
		}
	}
	if rev, _, err := r.as("lead").Newest(t.Context()); rev != 2 || err != nil {
		t.Errorf("Newest = %d, %v, want 2", rev, err)
	}
}

// A store without UpdateLarge commits a large undo with a conditional load.
func TestLargeUndoFallsBackToConditionalLoad(t *testing.T) {
	r := newSharedRecord(t)
	large := strings.Repeat("x", 8<<20) // With its key, this value is over the limit for Update.
	r.set("lead", large)
	r.set("lead", "small")

	db := r.as("lead")
	onlyLoader := struct {
		engine.Store
		history.Loader
	}{db, db}
	if res, err := history.Undo(t.Context(), onlyLoader, history.UndoOptions{}); err != nil || res.Rev != 3 {
		t.Fatalf("Undo = %+v, %v, want revision 3", res, err)
	}
	if got, err := engine.Get(t.Context(), db, recordKey); err != nil || string(got) != large {
		t.Errorf("Get = %d bytes, %v, want the earlier value of %d bytes", len(got), err, len(large))
	}
}
