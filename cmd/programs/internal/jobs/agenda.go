package jobs

import (
	"context"
	"slices"
	"strings"
	"time"

	"kvsh/engine"
)

// With a test such as due<now(), time adds jobs to a queue. The queue tests all values as of one instant, Queue.now, and keeps this
// invariant for the keys that were written up to Queue.rev:
//
//   - a key that is selected at Queue.now has been queued;
//   - a key that falls due after Queue.now, but before the horizon, is on the agenda;
//   - any other key is forgotten, until the scan that follows the horizon.
//
// Queue.now never reaches the horizon. So that scan can tell exactly which jobs are new: those that are not selected at Queue.now.

// agendaSize is how many future jobs a queue keeps when it has twice as many. Tests shrink it.
var agendaSize = 1000

// maxSleep limits one wait for a due time, because a timer notices neither a suspend nor a correction of the clock.
const maxSleep = time.Second

// A futureJob is a key that --where may select at a later time.
type futureJob struct {
	job
	due time.Time
}

func compareDueTimes(a, b futureJob) int { return a.due.Compare(b.due) }

// An agenda holds the future jobs that are due before its horizon. A job that is deleted or rewritten stays until its time.
type agenda struct {
	jobs     []futureJob
	earliest time.Time // of the due times and the horizon; zero if there are none
	horizon  time.Time // zero if no job has been left out
}

func (a *agenda) covers(t time.Time) bool { return a.horizon.IsZero() || t.Before(a.horizon) }

// add remembers a job, unless it has no due time or is beyond the horizon. It brings the horizon closer if there are too many.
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

// takeDue removes the jobs that are due at a time before the horizon, and returns them, oldest write first.
func (a *agenda) takeDue(now time.Time) (due []job) {
	if a.earliest.IsZero() || now.Before(a.earliest) {
		return nil
	}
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

// passHorizon reads the queue again if the agenda has run out. No job may be ready, because it could be queued a second time.
func (q *Queue) passHorizon(ctx context.Context) error {
	if q.agenda.covers(q.clock()) {
		return nil
	}
	jobs, _, err := q.scanDeadlines(ctx, true)
	q.waiting = append(q.waiting, jobs...)
	return err
}

// scanDeadlines is scan for a queue with deadlines. If it succeeds, it replaces the agenda and moves q.now to the present. With
// onlyForgotten, it leaves out the jobs that have been queued, and those that the watch has yet to deliver.
func (q *Queue) scanDeadlines(ctx context.Context, onlyForgotten bool) (jobs []job, rev engine.Rev, err error) {
	keys := q.keys
	keys.KeysOnly = false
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
