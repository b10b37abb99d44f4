package jobs

import (
	"context"
	"errors"
	"strings"
	"testing"

	"kvsh/cmd/internal/message/notice"
	"kvsh/cmd/internal/process/child"
	"kvsh/engine"
	"kvsh/engine/disk/manifest"
)

// A limitedDatabase refuses its first commits as too large, and has a restore that tests can set.
type limitedDatabase struct {
	testDatabase
	refusals int
	restore  manifest.Restore
}

func (db *limitedDatabase) LastRestore() manifest.Restore { return db.restore }

func (db *limitedDatabase) Update(ctx context.Context, fn func(engine.Tx) error) error {
	if db.refusals == 0 {
		return db.Store.Update(ctx, fn)
	}
	db.refusals--
	return db.Store.Update(ctx, func(tx engine.Tx) error { return errors.Join(fn(tx), engine.ErrTooLarge) })
}

// collectNotices returns the text of all notices that w gives from now on.
func collectNotices(w *Worker) *strings.Builder {
	var said strings.Builder
	w.Tell = func(notices ...notice.Notice) {
		for _, n := range notices {
			said.WriteString(n.Text)
		}
	}
	return &said
}

// A failed job is moved, in two commits if need be, or else the user learns why it was not.
func TestFailedJobIsMovedOrExplained(t *testing.T) {
	const job, moved = "job:1", "failed:job:1"
	long := job + strings.Repeat("x", engine.MaxKeySize-len(job))
	earlierFailure := engine.Write{Key: moved, Value: []byte("other")}
	for _, c := range []struct {
		name, key string
		meanwhile engine.Write
		refusals  int
		wantEnd   string
		wantKeys  []string
	}{
		{"one commit", job, earlierFailure, 0, "to see both", []string{moved}},
		{"two commits", job, earlierFailure, 1, "to see both", []string{moved}},
		{"copied before", job, engine.Write{Key: moved, Value: []byte("value")}, 1, "status 1", []string{moved}},
		{"too large", job, earlierFailure, 2, "for the server to move", []string{job, moved}},
		{"too long", long, earlierFailure, 0, "to add a prefix to", []string{long, moved}},
		{"deleted", job, engine.Write{Key: job, Delete: true}, 0, "deleted in the meantime", nil},
		{"rewritten", job, engine.Write{Key: job}, 1, "rewritten in the meantime", []string{job}},
		{"failed again", moved, engine.Write{Key: job}, 0, "status 1", []string{job, moved}},
	} {
		t.Run(c.name, func(t *testing.T) {
			db := &limitedDatabase{testDatabase: newDatabase(t, c.key), refusals: c.refusals}
			w := newWorker(func(string) {
				if err := db.Store.Update(t.Context(), c.meanwhile.Apply); err != nil {
					t.Fatal(err)
				}
			})
			w.Template.Words = []string{"sh", "-c", "exit 1"}
			said := collectNotices(w)

			prefix, _, _ := strings.Cut(c.key, ":")
			runWorker(t, w, loadQueue(t, db, prefix+":*"), "0 of 1 done, 1 failed", c.wantKeys...)
			if !strings.HasSuffix(said.String(), c.wantEnd) {
				t.Errorf("notices = %q, want them to end in %q", said, c.wantEnd)
			}
		})
	}
}

// The job is read at revision 1, so a restore that takes revision 2 has discarded no commit.
func TestRestoreDuringJobWarnsOnlyAfterCommits(t *testing.T) {
	for rev, want := range map[engine.Rev]bool{2: false, 3: true} {
		db := &limitedDatabase{testDatabase: newDatabase(t, "job:0")}
		w := newWorker(func(string) {})
		start := w.Start
		w.Start = func(ctx context.Context, c child.Command) (*child.Run, error) {
			db.restore.Rev = rev
			return start(ctx, c)
		}
		said := collectNotices(w)

		runWorker(t, w, loadQueue(t, db, "job:*"), "1 of 1 done")
		if strings.Contains(said.String(), "may have discarded") != want {
			t.Errorf("restore at revision %d: notices = %q, want a warning: %v", rev, said, want)
		}
	}
}
