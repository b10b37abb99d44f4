package jobs

import (
	"cmp"
	"context"
	"slices"
	"strings"
	"time"

	"kvsh/cmd/internal/query"
	"kvsh/cmd/internal/session"
	"kvsh/engine"
)

// failedPrefix is put before the key of a job whose last try has failed.
const failedPrefix = "failed:"

// A job is a key that waits to be run.
type job struct {
	key   string
	rev   engine.Rev // that had written the key when the job was queued
	tries int        // failed so far in this worker
}

func compareJobs(a, b job) int {
	if a.rev != b.rev {
		return cmp.Compare(a.rev, b.rev)
	}
	return strings.Compare(a.key, b.key)
}

// A jobQueue is one worker's list of the selected keys, oldest first. It is read once, so taking a job costs the same however
// many are waiting. It may therefore be stale: the worker reads each key again before it runs the job.
type jobQueue struct {
	s            *session.Session
	sel          *query.Selector
	keys         engine.Range
	selectsKey   func(key string) bool
	selectsValue func(key string, value []byte) bool

	rev     engine.Rev    // the jobs written up to this revision have been queued
	waiting []job         // not looked at yet
	locked  []job         // another process held their locks
	due     []job         // were locked, and go before waiting
	backoff time.Duration // of polling the locked jobs
}

// A killed worker announces nothing, so the locks of other processes are polled, with exponential backoff.
const (
	minLockPoll = 10 * time.Millisecond
	maxLockPoll = time.Second
	perLockPoll = 20 * time.Millisecond // added for each lock, so that polling hundreds on a server leaves time for jobs
)

func newJobQueue(ctx context.Context, s *session.Session, sel *query.Selector) (*jobQueue, error) {
	keys, err := sel.Resolve(ctx)
	if err != nil {
		return nil, err
	}
	matches, err := sel.Tester(ctx)
	if err != nil {
		return nil, err
	}
	keys.KeysOnly, keys.Borrow = true, true
	withFailed := strings.HasPrefix(keys.Prefix, failedPrefix)
	return &jobQueue{
		s: s, sel: sel, keys: keys, backoff: minLockPoll,
		selectsKey:   func(key string) bool { return (withFailed || !strings.HasPrefix(key, failedPrefix)) && matches(key) },
		selectsValue: sel.Where.Tester(ctx),
	}, nil
}

// load replaces the queue with the jobs of the newest state.
func (q *jobQueue) load(ctx context.Context) (err error) {
	q.locked, q.due = nil, nil
	q.waiting, q.rev, err = q.scan(ctx, 0)
	return err
}

// catchUp adds the jobs that the watch has not delivered yet.
func (q *jobQueue) catchUp(ctx context.Context) error {
	jobs, rev, err := q.scan(ctx, q.rev)
	if err == nil {
		q.add(arrival{jobs: jobs, rev: rev})
	}
	return err
}

// add queues the jobs of an arrival, unless catchUp has done so.
func (q *jobQueue) add(a arrival) {
	if a.rev > q.rev {
		q.waiting, q.rev = append(q.waiting, a.jobs...), a.rev
	}
}

// scan returns the jobs written after a revision, and the revision that it read.
func (q *jobQueue) scan(ctx context.Context, after engine.Rev) (jobs []job, rev engine.Rev, err error) {
	err = q.s.View(ctx, func(tx engine.Tx) error {
		jobs, rev = nil, tx.Rev()
		for e, err := range q.sel.Filter(ctx, tx).Scan(q.keys) {
			if err != nil {
				return err
			}
			if e.Rev > after && q.selectsKey(e.Key) {
				jobs = append(jobs, job{key: strings.Clone(e.Key), rev: e.Rev})
			}
		}
		return nil
	})
	slices.SortFunc(jobs, compareJobs)
	return jobs, rev, err
}

// ready returns the number of jobs that pop can return now.
func (q *jobQueue) ready() int { return len(q.due) + len(q.waiting) }

func (q *jobQueue) len() int { return q.ready() + len(q.locked) }

func (q *jobQueue) pop() job {
	from := &q.waiting
	if len(q.due) > 0 {
		from = &q.due
	}
	j := (*from)[0]
	*from = (*from)[1:]
	return j
}

// pollTimer returns a channel that fires when retryLocked should be called, or nil if no poll is needed yet.
func (q *jobQueue) pollTimer() <-chan time.Time {
	if len(q.locked) == 0 || len(q.due) > 0 {
		return nil
	}
	return time.After(q.backoff + time.Duration(len(q.locked))*perLockPoll)
}

// retryLocked makes the locked jobs due.
func (q *jobQueue) retryLocked() {
	q.due, q.locked = append(q.due, q.locked...), nil
	slices.SortFunc(q.due, compareJobs)
	q.backoff = min(2*q.backoff, maxLockPoll)
}

// An arrival is the jobs that one commit has written, or the error that ended the watch.
type arrival struct {
	jobs []job
	rev  engine.Rev
	err  error
}

// watch sends the jobs that are written after load, until ctx ends or it has sent an error. It leaves --where to the
// worker, because the test is not safe for concurrent use.
func (q *jobQueue) watch(ctx context.Context) <-chan arrival {
	arrivals := make(chan arrival)
	commits, family := q.s.Store.Watch(ctx, q.rev), q.s.Settings.Family
	go func() {
		for c, err := range commits {
			a := arrival{rev: c.Rev, err: err}
			if err == nil {
				a.jobs, a.err = q.jobsOf(&c, family)
			}
			if len(a.jobs) == 0 && a.err == nil {
				continue
			}
			select {
			case arrivals <- a:
			case <-ctx.Done():
			}
			if a.err != nil {
				return
			}
		}
	}()
	return arrivals
}

func (q *jobQueue) jobsOf(c *engine.Commit, family string) ([]job, error) {
	var jobs []job
	for w, err := range c.Writes {
		if err != nil {
			return nil, err
		}
		if !w.Delete && w.Family == family && q.selectsKey(w.Key) {
			jobs = append(jobs, job{key: w.Key, rev: c.Rev})
		}
	}
	slices.SortFunc(jobs, compareJobs)
	return jobs, nil
}
