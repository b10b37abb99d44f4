package jobs

import (
	"cmp"
	"context"
	"errors"
	"os"
	"os/exec"
	"slices"
	"strings"
	"testing"
	"time"

	"kvsh/cmd/internal/message/notice"
	"kvsh/cmd/internal/process/child"
	"kvsh/cmd/internal/process/locks"
	"kvsh/cmd/internal/process/terminal"
	"kvsh/engine"
	"kvsh/engine/disk/manifest"
	"kvsh/engine/remote"
	"kvsh/scripts/testenv"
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

// A leasingDatabase has leases for locks, as a server does. It loses the first lease during the read that follows it.
type leasingDatabase struct {
	testDatabase
	remote.Locker // for the methods that the worker does not call
	leases        int
	loseLease     context.CancelFunc
}

func (db *leasingDatabase) Locks() locks.Set { return locks.Set{Path: db.path, Server: db} }

func (db *leasingDatabase) LockHolder(context.Context, string) (string, error) { return "", nil }

func (db *leasingDatabase) Lock(ctx context.Context, _ string, _ time.Duration) (context.Context, func(), error) {
	db.leases++
	ctx, db.loseLease = context.WithCancel(ctx)
	return ctx, db.loseLease, nil
}

func (db *leasingDatabase) View(ctx context.Context, fn func(engine.Tx) error) error {
	if db.leases == 1 {
		db.loseLease()
	}
	return db.testDatabase.View(ctx, fn)
}

func TestWorkerStartsNoJobWithALostLock(t *testing.T) {
	db := &leasingDatabase{testDatabase: newDatabase(t, "job:0")}
	var started []int
	w := newWorker(func(string) { started = append(started, db.leases) })
	runWorker(t, w, loadQueue(t, db, "job:*"), "1 of 1 done")
	if want := []int{2}; !slices.Equal(started, want) {
		t.Errorf("the job started under the leases %v, want %v", started, want)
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

// A restoredDatabase reports whichever restore the test has set.
type restoredDatabase struct {
	testDatabase
	restore manifest.Restore
}

func (db *restoredDatabase) LastRestore() manifest.Restore { return db.restore }

// A worker with a free slot learns of a restore from its watch. That also counts as the one restore whose jobs it drains.
func TestWorkerDrainsOnlyOneRestore(t *testing.T) {
	db := &restoredDatabase{testDatabase: newDatabase(t, "job:0")}
	w := newWorker(func(string) {})
	w.Drain, w.queue = true, loadQueue(t, db, "job:*")
	for i, want := range []int{1, 0} {
		w.queue.pop()
		db.restore.Rev++
		if err := w.watchAgain(t.Context(), engine.ErrReplaced); err != nil {
			t.Fatal(err)
		}
		if got := w.queue.Len(); got != want {
			t.Errorf("after restore %d, Len() = %d, want %d", i+1, got, want)
		}
	}
}

func TestWorkerStopsAtItsLimit(t *testing.T) {
	w := newWorker(func(string) {})
	w.Slots, w.Limit = 2, 1
	runWorker(t, w, loadQueue(t, newDatabase(t, "job:0", "job:1"), "job:*"), "1 of 2 done", "job:1")
}

func setStrayGrace(t *testing.T, d time.Duration) {
	old := strayGrace
	strayGrace = d
	t.Cleanup(func() { strayGrace = old })
}

// If a try times out and its daemon keeps the lock, the job fails without another try.
func TestWorkerGivesUpOnTheDaemonOfATimedOutJob(t *testing.T) {
	testenv.Need(t, "setsid")
	setStrayGrace(t, 0)
	gate, open, err := os.Pipe()
	if err != nil {
		t.Fatal(err)
	}
	defer gate.Close()
	defer open.Close() // ends the daemon
	tries, said := 0, ""
	w := newWorker(func(string) { tries++ })
	w.Template.Words = []string{"sh", "-c", `exec 9<&0; setsid sh -c 'echo ready; exec cat >/dev/null' <&9 & wait`}
	w.MaxTries, w.JobTimeout = 3, time.Millisecond
	w.Tell = func(n ...notice.Notice) { said = n[0].Text }
	w.Start = func(ctx context.Context, c child.Command) (*child.Run, error) {
		ready := make(firstWrite, 1)
		c.Stdin, c.Stdout, c.Notice = gate, ready, nil
		run, err := child.Start(ctx, terminal.New(terminal.Streams{Err: os.Stderr}), c)
		if err == nil {
			<-ready // the timeout begins when Start returns
		}
		return run, err
	}
	runWorker(t, w, loadQueue(t, newDatabase(t, "job:0"), "job:*"), "0 of 1 done, 1 failed", "failed:job:0")
	if want := `"job:0" failed: timed out after 1ms, and is still locked by `; tries != 1 || !strings.HasPrefix(said, want) {
		t.Errorf("after %d tries, the worker said %q, want 1 try and %q", tries, said, want)
	}
}

// A start fails although the program is running if its keeper is killed before it has reported the start. The job then stays
// locked until the program has ended.
func TestFailedStartLeavesTheLockToTheProgram(t *testing.T) {
	program := exec.CommandContext(t.Context(), "sleep", "600")
	errKilled := errors.New("the keeper was killed")
	w, q := newWorker(func(string) {}), loadQueue(t, newDatabase(t, "job:0"), "job:*")
	w.Start = func(_ context.Context, c child.Command) (*child.Run, error) {
		program.ExtraFiles = []*os.File{c.Lock.File}
		return nil, cmp.Or(program.Start(), errKilled)
	}
	if err := w.Run(t.Context(), q); !errors.Is(err, errKilled) {
		t.Fatalf("Run() = %v, want %v", err, errKilled)
	}
	if holder, err := q.Holder(t.Context(), "job:0"); holder == "" || err != nil {
		t.Errorf("while the program runs, Holder(job:0) = %q, %v, want a holder", holder, err)
	}
	_ = program.Process.Kill()
	_ = program.Wait()
	runWorker(t, newWorker(func(string) {}), loadQueue(t, q.db, "job:*"), "1 of 1 done")
}

// A firstWrite is a writer that announces its first write.
type firstWrite chan struct{}

func (c firstWrite) Write(b []byte) (int, error) {
	select {
	case c <- struct{}{}:
	default:
	}
	return len(b), nil
}

// A job is stuck only if its own try still holds the lock, and the grace period is over.
func TestStuckJobs(t *testing.T) {
	setStrayGrace(t, time.Hour)
	now := time.Now()
	for _, c := range []struct {
		name               string
		lockedAt, timedOut time.Time
		want               bool
	}{
		{"its own try", now.Add(-3 * time.Hour), now.Add(-2 * time.Hour), true},
		{"within the grace period", now.Add(-3 * time.Hour), now, false},
		{"another worker", now.Add(-2 * time.Hour), now.Add(-3 * time.Hour), false},
		{"an unknown holder", time.Time{}, now.Add(-2 * time.Hour), false},
		{"no timeout", now.Add(-3 * time.Hour), time.Time{}, false},
	} {
		if got := (job{timedOutAt: c.timedOut}).isStuck(&engine.BusyError{Since: c.lockedAt}); got != c.want {
			t.Errorf("%s: isStuck() = %v, want %v", c.name, got, c.want)
		}
	}
}
