package jobs

import (
	"context"
	"fmt"
	"math/rand/v2"
	"testing"
	"time"

	"kvsh/cmd/internal/query"
	"kvsh/engine"
	"kvsh/scripts/search"

	"github.com/spf13/cobra"
)

// A countingDatabase counts its read transactions.
type countingDatabase struct {
	testDatabase
	views int
}

func (db *countingDatabase) View(ctx context.Context, fn func(engine.Tx) error) error {
	db.views++
	return db.testDatabase.View(ctx, fn)
}

// A dueTest drives a queue as a worker does, by a clock of its own. No job is ever deleted after its run, so a job that is queued
// twice shows.
type dueTest struct {
	*testing.T
	db       *countingDatabase
	q        *Queue
	now      time.Time
	isStrict bool // a job is due only after its time

	pending  map[string]time.Time // the due times of the jobs whose latest write has not run
	arrivals []arrival            // that the watch has yet to deliver
}

func newDueTest(t *testing.T, where string, isStrict bool) *dueTest {
	old := agendaSize
	agendaSize = 3
	t.Cleanup(func() { agendaSize = old })
	d := &dueTest{
		T: t, db: &countingDatabase{testDatabase: newDatabase(t)}, isStrict: isStrict,
		now: time.Date(2030, 1, 1, 0, 0, 0, 0, time.UTC), pending: map[string]time.Time{},
	}
	var c cobra.Command
	sel := &query.Selector{Pattern: "job:*"}
	sel.BindWhere(&c)
	d.check(c.Flags().Set("where", where))
	q, err := NewQueue(t.Context(), d.db, "", sel)
	d.check(err)
	q.clock = func() time.Time { return d.now }
	q.AwaitDeadlines()
	d.q = q
	return d
}

func (d *dueTest) check(err error) {
	d.Helper()
	if err != nil {
		d.Fatal(err)
	}
}

// write commits up to n jobs, new or not. Their times are whole milliseconds from a short span, so many are equal.
func (d *dueTest) write(r *rand.Rand, n int) {
	values := map[string]string{}
	for range n {
		key := fmt.Sprint("job:", r.IntN(60))
		due := d.now.Truncate(time.Millisecond).Add(time.Duration(r.IntN(30)-3) * time.Millisecond)
		d.pending[key] = due
		values[key] = fmt.Sprintf(`{"due":%d}`, due.UnixMilli())
		if r.IntN(2) == 0 {
			values[key] = fmt.Sprintf(`{"due":["2100-01-01",%q]}`, due.Format(time.RFC3339Nano))
		}
	}
	var a arrival
	d.check(d.db.Update(d.Context(), func(tx engine.Tx) error {
		tx.OnCommit(func(rev engine.Rev) { a.rev = rev })
		for key, value := range values {
			d.check(tx.Set(key, []byte(value)))
		}
		return nil
	}))
	for key := range values {
		a.jobs = append(a.jobs, job{key: key, rev: a.rev})
	}
	d.arrivals = append(d.arrivals, a)
}

func (d *dueTest) isDue(due time.Time) bool {
	return due.Before(d.now) || (!d.isStrict && due.Equal(d.now))
}

// step handles one event, and reports whether there was one. A slow watch lets a scan go first.
func (d *dueTest) step(isWatchSlow bool) bool {
	q := d.q
	q.advance()
	isAtHorizon := !q.agenda.covers(d.now)
	switch {
	case q.ready() > 0:
		d.take(q.pop())
	case isAtHorizon && (isWatchSlow || len(d.arrivals) == 0):
		d.check(q.passHorizon(d.Context()))
	case len(d.arrivals) > 0:
		q.add(d.arrivals[0])
		d.arrivals = d.arrivals[1:]
	default:
		return false
	}
	if len(q.agenda.jobs) > 2*agendaSize {
		d.Fatalf("the agenda has %d jobs, want at most %d", len(q.agenda.jobs), 2*agendaSize)
	}
	return true
}

func (d *dueTest) take(j job) {
	w, c := &Worker{Follow: true, queue: d.q}, &claim{job: j}
	isJob, err := w.read(d.Context(), c)
	d.check(err)
	if !isJob {
		return
	}
	switch due, isPending := d.pending[j.key]; {
	case !isPending:
		d.Fatalf("at %v, %s ran twice", d.now, j.key)
	case !d.isDue(due):
		d.Fatalf("at %v, %s ran before its time, %v", d.now, j.key, due)
	}
	delete(d.pending, j.key)
}

// catchUp handles all events, and checks that the queue is idle only because no job is due, and that it will wake up.
func (d *dueTest) catchUp(r *rand.Rand) {
	for d.step(r.IntN(2) == 0) {
	}
	for key, due := range d.pending {
		if d.isDue(due) {
			d.Fatalf("at %v, %s has not run, although it was due at %v", d.now, key, due)
		}
		if wakes := d.q.agenda.earliest; wakes.IsZero() || wakes.After(due.Add(time.Nanosecond)) {
			d.Fatalf("the queue sleeps until %v, although %s is due at %v", wakes, key, due)
		}
	}
}

// Each write of a job runs once, and as soon as it is due, however many jobs the agenda has had to forget.
func TestJobsRunOnceWhenDue(t *testing.T) {
	tests := []struct {
		where    string
		isStrict bool
	}{
		{"due<now()", true},
		{"due<=NOW()", false},
		{"(due between 2000-01 and now())", false},
		{"due<now() and due>2200-01 or due<=now()", false},
	}
	steps := []time.Duration{0, time.Millisecond, time.Millisecond, 2 * time.Millisecond, 9 * time.Millisecond}
	search.Rounds(t, 20, func(t *testing.T, r *rand.Rand) {
		test := tests[r.IntN(len(tests))]
		d := newDueTest(t, test.where, test.isStrict)
		d.write(r, 40)
		d.check(d.q.Load(t.Context()))
		for range 40 {
			// The clock stops on a due time, or one nanosecond to either side of it.
			next := d.now.Round(time.Millisecond).Add(steps[r.IntN(len(steps))] + time.Duration(r.IntN(3)-1))
			if next.After(d.now) {
				d.now = next
			}
			if r.IntN(3) == 0 {
				d.write(r, 1+r.IntN(15))
			}
			for range r.IntN(10) {
				d.step(r.IntN(2) == 0)
			}
			if r.IntN(3) == 0 {
				d.catchUp(r)
			}
		}
		d.now = d.now.Add(time.Hour)
		d.catchUp(r)
	})
}

func TestIdleQueueReadsNothing(t *testing.T) {
	r := search.Rand(t)
	d := newDueTest(t, "due<now()", true)
	d.write(r, 40)
	d.now = d.now.Add(-time.Hour)
	d.check(d.q.Load(t.Context()))
	for range 59 {
		d.now = d.now.Add(time.Minute)
		d.q.advance()
		d.check(d.q.passHorizon(t.Context()))
	}
	if d.db.views != 1 || d.q.ready() > 0 {
		t.Errorf("the queue has read %d times and has %d jobs ready, want 1 and 0", d.db.views, d.q.ready())
	}
}

// If the clock was ahead, its correction must not leave the jobs of the meantime due.
func TestQueueFollowsTheClockBack(t *testing.T) {
	r := search.Rand(t)
	d := newDueTest(t, "due<now()", true)
	d.now = d.now.Add(time.Hour)
	d.check(d.q.Load(t.Context()))
	d.now = d.now.Add(-time.Hour)
	d.write(r, 40)
	d.catchUp(r)
}
