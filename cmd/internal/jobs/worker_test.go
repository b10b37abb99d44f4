package jobs

import (
	"context"
	"os"
	"slices"
	"testing"

	"kvsh/cmd/internal/child"
	"kvsh/cmd/internal/notice"
	"kvsh/cmd/internal/terminal"
	"kvsh/engine"
)

// newWorker returns a worker whose jobs exit with the status that their name gives: job:0 succeeds, and job:1 fails. It calls
// starting with the key of each job, while the job is locked.
func newWorker(starting func(key string)) *Worker {
	return &Worker{
		Template: Template{Words: []string{"sh", "-c", "exit $0", "{}"}, Placeholder: "{}", Prefix: "job:"},
		Slots:    1,
		MaxTries: 1,
		Command: func(words []string, _ engine.Rev, job *engine.Write) (child.Command, error) {
			starting(job.Key)
			return child.Command{Words: words}, nil
		},
		Start: func(ctx context.Context, c child.Command) (*child.Run, error) {
			return child.Start(ctx, terminal.New(terminal.Streams{Out: os.Stdout, Err: os.Stderr}), c)
		},
		Tell: func(...notice.Notice) {},
	}
}

func runWorker(t *testing.T, w *Worker, q *Queue, wantTotals string, wantKeys ...string) {
	t.Helper()
	if err := w.Run(t.Context(), q); err != nil {
		t.Fatal(err)
	}
	if got := w.Totals(); got != wantTotals {
		t.Errorf("Totals() = %q, want %q", got, wantTotals)
	}
	keys := slices.Concat(loadQueue(t, q.db, "*").Keys(), loadQueue(t, q.db, "failed:*").Keys())
	if !slices.Equal(keys, wantKeys) {
		t.Errorf("keys = %q, want %q", keys, wantKeys)
	}
}

func TestWorkerDeletesOrMovesEachJob(t *testing.T) {
	db := newDatabase(t, "job:1", "job:0", "other")
	w := newWorker(func(string) {})
	runWorker(t, w, loadQueue(t, db, "job:*"), "1 of 2 done, 1 failed", "other", "failed:job:1")
}

// A key that is written while its job runs is a new job, whether or not the old one succeeds.
func TestWorkerKeepsRewrittenJobs(t *testing.T) {
	db := newDatabase(t, "job:0", "job:1")
	w := newWorker(func(key string) { db.set(t, key) })
	runWorker(t, w, loadQueue(t, db, "job:*"), "1 of 2 done, 1 failed", "job:0", "job:1")
}

func TestWorkerSkipsJobsThatAnotherHasRun(t *testing.T) {
	db := newDatabase(t, "job:0", "job:1")
	stale := loadQueue(t, db, "job:*")
	runWorker(t, newWorker(func(string) {}), loadQueue(t, db, "job:*"), "1 of 2 done, 1 failed", "failed:job:1")
	w := newWorker(func(key string) { t.Errorf("%s ran twice", key) })
	runWorker(t, w, stale, "0 of 2 done, 1 failed elsewhere, 1 run elsewhere or removed", "failed:job:1")
}

func TestWorkerReturnsToALockedJob(t *testing.T) {
	q := loadQueue(t, newDatabase(t, "job:1", "job:0"), "job:*")
	lock, err := q.db.Locks().Hold(t.Context(), q.lockName("job:1"), 0)
	if err != nil {
		t.Fatal(err)
	}
	var order []string
	w := newWorker(func(key string) {
		order = append(order, key)
		lock.Release()
	})
	runWorker(t, w, q, "1 of 2 done, 1 failed", "failed:job:1")
	if want := []string{"job:0", "job:1"}; !slices.Equal(order, want) {
		t.Errorf("the jobs ran in the order %q, want %q", order, want)
	}
}

func TestWorkerDrainsNewJobs(t *testing.T) {
	db := newDatabase(t, "job:0")
	w := newWorker(func(key string) {
		if key == "job:0" {
			db.set(t, "job:1")
		}
	})
	w.Drain = true
	runWorker(t, w, loadQueue(t, db, "job:*"), "1 of 2 done, 1 failed", "failed:job:1")
}

func TestWorkerStopsAtItsLimit(t *testing.T) {
	w := newWorker(func(string) {})
	w.Slots, w.Limit = 2, 1
	runWorker(t, w, loadQueue(t, newDatabase(t, "job:0", "job:1"), "job:*"), "1 of 2 done", "job:1")
}
