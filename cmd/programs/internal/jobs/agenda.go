package jobs

import (
	"context"
	"slices"
	"strings"
	"time"

	"kvsh/engine"
)

// With a condition such as --where 'due<now()', a key can become a job without being written, just
// because time passes. To avoid scanning the database again and again, a Queue remembers the
// earliest due times in an agenda. The agenda has a limited size, so it leaves out the jobs that
// are due at or after a certain time, its horizon.
//
// The queue tests all values as of one instant, Queue.now. It keeps this invariant for the keys
// that were written up to the revision Queue.rev:
//
//   - A key that is selected at Queue.now has been queued.
//   - A key that falls due after Queue.now, but before the horizon, is on the agenda.
//   - Any other key is forgotten, until passHorizon scans the database again.
//
// Queue.now never reaches the horizon. So that scan can tell exactly which jobs are new: the jobs
// that are selected at the time of the scan, but not at Queue.now.

// agendaSize limits an agenda. When the agenda exceeds twice this many jobs, it is cut back to at
// most this many. Tests shrink it.
var agendaSize = 1000

// maxSleep limits one wait for a due time, because a timer notices neither a suspend nor a correction of the clock.
const maxSleep = time.Second

// A futureJob is a key that --where may select at a later time.
type futureJob struct {
	job
	due time.Time
}

func compareDueTimes(a, b futureJob) int { return a.due.Compare(b.due) }

// An agenda holds the future jobs that are due before its horizon, in no particular order. A job
// whose key is deleted or rewritten stays on the agenda until its due time.
type agenda struct {
	jobs     []futureJob
	earliest time.Time // the minimum of the due times and the horizon; zero if there are none
	horizon  time.Time // zero if no job has been left out
}

func (a *agenda) covers(t time.Time) bool { return a.horizon.IsZero() || t.Before(a.horizon) }

// add remembers a job, unless it has no due time or the agenda does not cover that time. If there
// are then too many jobs, add drops the latest ones. For example, if agendaSize is 2 and five jobs
// are due at 1, 2, 3, 4 and 5 o'clock, two of them stay and the horizon becomes 3 o'clock.
func (a *agenda) add(j futureJob) {
	if j.due.IsZero() || !a.covers(j.due) {
		return
	}
	a.jobs = append(a.jobs, j)
	if a.earliest.IsZero() || j.due.Before(a.earliest) {
		a.earliest = j.due
	}
	if len(a.jobs) > 2*agendaSize {
		slices.SortFunc(a.jobs, compareDueTimes)
		a.horizon = a.jobs[agendaSize].due
		a.jobs = slices.DeleteFunc(a.jobs, func(j futureJob) bool { return !a.covers(j.due) })
	}
}

// takeDue removes the jobs that are due at now, and returns them, oldest write first. now must be
// before the horizon.
func (a *agenda) takeDue(now time.Time) (due []job) {
	if a.earliest.IsZero() || now.Before(a.earliest) {
		return nil
	}

	// Filter the jobs in place. add computes earliest again.
	all := a.jobs
	*a = agenda{jobs: all[:0], earliest: a.horizon, horizon: a.horizon}
	for _, j := range all {
		if j.due.After(now) {
			a.add(j)
		} else {
			due = append(due, j.job)
		}
	}
	slices.SortFunc(due, compareJobs)
	return due
}

// wallClock returns the time without a monotonic reading, because due times follow the corrections of the clock.
func wallClock() time.Time { return time.Now().Round(0) }

// AwaitDeadlines makes the queue also take the jobs that a test such as due<now() selects only later. Call it before Load.
func (q *Queue) AwaitDeadlines() { q.deadlines = q.sel.Where.Deadlines() }

// admits reports whether --where selects a job. If it may do so later, the job goes on the agenda.
func (q *Queue) admits(j job, value []byte) bool {
	if q.selectsValue(j.key, value) {
		return true
	}
	q.agenda.add(futureJob{j, q.deadlines.Next(j.key, value, q.now)})
	return false
}

// advance moves q.now to the present, but not as far as the horizon, and queues the jobs that have fallen due. It reads nothing.
func (q *Queue) advance() {
	if q.deadlines == nil {
		return
	}
	q.now = q.clock()
	if !q.agenda.covers(q.now) {
		q.now = q.agenda.horizon.Add(-time.Nanosecond)
	}
	q.deadlines.SetNow(q.now)
	q.waiting = append(q.waiting, q.agenda.takeDue(q.now)...)
}

// dueTimer returns a channel that fires when advance or passHorizon may have something to do, or nil if no job is in the future.
func (q *Queue) dueTimer() <-chan time.Time {
	if q.agenda.earliest.IsZero() {
		return nil
	}
	return time.After(min(q.agenda.earliest.Sub(q.clock()), maxSleep))
}

// passHorizon scans the database again if the clock has reached the horizon. It must be called only
// while q.ready() is 0, because a job that is ready could be queued a second time.
func (q *Queue) passHorizon(ctx context.Context) error {
	if q.agenda.covers(q.clock()) {
		return nil
	}
	jobs, _, err := q.scanDeadlines(ctx, true)
	q.waiting = append(q.waiting, jobs...)
	return err
}

// scanDeadlines is like scan, for a queue that awaits due times. It returns the jobs that are
// selected at present, and the revision that it read. If it succeeds, it replaces the agenda and
// moves q.now to the present. With onlyForgotten, it leaves out the jobs that have been queued, and
// the jobs that the watch has yet to deliver.
func (q *Queue) scanDeadlines(ctx context.Context, onlyForgotten bool) (jobs []job, rev engine.Rev, err error) {
	keys := q.keys
	keys.KeysOnly = false

	// During the scan, now() in the conditions stands for the present. wasQueued sets it back to
	// q.now for a moment, because a key that is selected at that time has been queued already.
	now := q.clock()
	q.deadlines.SetNow(now)
	defer func() { q.deadlines.SetNow(q.now) }()
	wasQueued := func(e *engine.Entry) bool {
		q.deadlines.SetNow(q.now)
		defer q.deadlines.SetNow(now)
		return q.selectsValue(e.Key, e.Value)
	}

	var future agenda
	err = q.db.View(ctx, func(tx engine.Tx) error {
		jobs, rev, future = nil, tx.Rev(), agenda{}
		for e, err := range tx.Scan(keys) {
			if err != nil {
				return err
			}
			if !q.selectsKey(e.Key) || (onlyForgotten && e.Rev > q.rev) {
				continue
			}
			j := job{key: strings.Clone(e.Key), rev: e.Rev}
			if !q.selectsValue(e.Key, e.Value) {
				future.add(futureJob{j, q.deadlines.Next(e.Key, e.Value, now)})
			} else if !onlyForgotten || !wasQueued(&e) {
				jobs = append(jobs, j)
			}
		}
		return nil
	})
	if err != nil {
		return nil, 0, err
	}

	q.now, q.agenda = now, future
	slices.SortFunc(jobs, compareJobs)
	return jobs, rev, nil
}
