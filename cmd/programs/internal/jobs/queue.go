package jobs

import (
	"cmp"
	"context"
	"iter"
	"slices"
	"strings"
	"time"

	"kvsh/cmd/internal/process/locks"
	"kvsh/cmd/internal/query"
	"kvsh/engine"
	"kvsh/engine/disk/manifest"
	"kvsh/engine/remote"
)

// FailedPrefix is put before the key of a job whose last try has failed.
const FailedPrefix = "failed:"

// An UpdateFunc runs fn in a transaction, and commits it.
type UpdateFunc func(ctx context.Context, fn func(engine.Tx) error) error

// A Database holds the jobs. It may open its store again between two calls.
type Database interface {
	// View and Update run fn in a transaction, in the column family of the queue.
	View(ctx context.Context, fn func(engine.Tx) error) error
	Update(ctx context.Context, fn func(engine.Tx) error) error

	// ConcurrentUpdate returns an Update for other goroutines, or nil if the store has none.
	ConcurrentUpdate() UpdateFunc

	// Watch is engine.Store.Watch. It is called only after a View.
	Watch(ctx context.Context, after engine.Rev) iter.Seq2[engine.Commit, error]

	// Refresh makes the next transaction use the new database, if the old one was replaced.
	Refresh()

	// LastRestore returns the latest restore of the database, even if the open store is still the old one.
	LastRestore() manifest.Restore

	Path() string
	Locks() locks.Set
}

// A job is a key that waits to be run.
type job struct {
	key   string
	rev   engine.Rev // the revision that had last written the key when the job was queued
	tries int        // the number of tries that have failed in this worker

	timedOutAt  time.Time  // when the last try that timed out in this worker ended; zero if none has
	timedOutRev engine.Rev // the revision of the value that this try was given
}

// compareJobs orders jobs oldest write first, and the jobs of one commit by key.
func compareJobs(a, b job) int {
	if a.rev != b.rev {
		return cmp.Compare(a.rev, b.rev)
	}
	return strings.Compare(a.key, b.key)
}

// A Queue is one worker's list of the selected keys, oldest first. It is normally read only once,
// so taking a job costs the same however many are waiting. It may therefore be stale: the worker
// reads each key again before it runs the job.
//
// A queued job is in one of three lists:
//
//	waiting  The worker has not looked at the job yet. Load and the watch add jobs here.
//	locked   Another process held the job's lock. retryLocked moves such jobs to due.
//	due      The job gets another turn: it was locked, or the worker has put it back.
//
// pop takes from due first, and then from waiting. A Queue is not safe for concurrent use.
type Queue struct {
	db           Database
	family       string
	sel          *query.Selector
	keys         engine.Range
	selectsKey   func(key string) bool
	selectsValue func(key string, value []byte) bool

	rev     engine.Rev // the jobs written up to this revision have been queued
	waiting []job
	locked  []job
	due     []job
	backoff time.Duration // the current delay between two polls of the locked jobs

	deadlines query.Deadlines  // the tests such as due<now(); nil without AwaitDeadlines
	clock     func() time.Time // tests replace it
	now       time.Time        // the time for which now() stands in the deadlines
	agenda    agenda           // the jobs that fall due later; see agenda.go

	restore manifest.Restore // the latest restore of the database before Load
}

// A killed worker announces nothing, so the locks of other processes are polled, with exponential backoff.
const (
	minLockPoll = 10 * time.Millisecond
	maxLockPoll = time.Second
	perLockPoll = 20 * time.Millisecond // added for each lock, so that polling hundreds on a server leaves time for jobs
)

// NewQueue returns a queue for the selected keys of a column family. It is empty until Load is called.
func NewQueue(ctx context.Context, db Database, family string, sel *query.Selector) (*Queue, error) {
	keys, err := sel.Resolve(ctx)
	if err != nil {
		return nil, err
	}
	matches, err := sel.Tester(ctx)
	if err != nil {
		return nil, err
	}

	// With Borrow, a key is valid only until its transaction ends, so it has to be cloned before it
	// is queued.
	keys.KeysOnly, keys.Borrow = true, true

	// Failed jobs are selected only if the prefix asks for them, so that '*' does not run them
	// again.
	withFailed := strings.HasPrefix(keys.Prefix, FailedPrefix)
	return &Queue{
		db: db, family: family, sel: sel, keys: keys, backoff: minLockPoll, clock: wallClock,
		selectsKey:   func(key string) bool { return (withFailed || !strings.HasPrefix(key, FailedPrefix)) && matches(key) },
		selectsValue: sel.Where.Tester(ctx),
	}, nil
}

// Load replaces the queue with the jobs of the newest state.
func (q *Queue) Load(ctx context.Context) (err error) {
	restore := q.db.LastRestore()
	q.locked, q.due = nil, nil
	if q.deadlines == nil {
		q.waiting, q.rev, err = q.scan(ctx, 0)
	} else {
		q.waiting, q.rev, err = q.scanDeadlines(ctx, false)
	}
	if err == nil {
		q.restore = restore
	}
	return err
}

// SelectWith replaces the test of --where from now on. Each job must pass it just before it runs.
func (q *Queue) SelectWith(test func(key string, value []byte) bool) { q.selectsValue = test }

// wasRestored reports whether the database was restored since Load. Restored jobs keep their old
// revisions, so neither the watch nor catchUp finds them.
func (q *Queue) wasRestored() bool { return q.db.LastRestore().IsNewSince(q.restore) }

// catchUp adds the jobs that the watch has not delivered yet.
func (q *Queue) catchUp(ctx context.Context) error {
	jobs, rev, err := q.scan(ctx, q.rev)
	if err == nil {
		q.add(arrival{jobs: jobs, rev: rev})
	}
	return err
}

// add queues the jobs of an arrival, unless a scan has already covered its revision.
func (q *Queue) add(a arrival) {
	if a.rev > q.rev {
		q.waiting, q.rev = append(q.waiting, a.jobs...), a.rev
	}
}

// scan returns the jobs written after a revision, and the revision that it read.
func (q *Queue) scan(ctx context.Context, after engine.Rev) (jobs []job, rev engine.Rev, err error) {
	err = q.db.View(ctx, func(tx engine.Tx) error {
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
func (q *Queue) ready() int { return len(q.due) + len(q.waiting) }

// Keys returns the keys of the jobs that this worker has not looked at yet, in the order in which
// they would run.
func (q *Queue) Keys() []string {
	keys := make([]string, len(q.waiting))
	for i, j := range q.waiting {
		keys[i] = j.key
	}
	return keys
}

// CountNew returns how many jobs have been written since the queue was last brought up to date.
func (q *Queue) CountNew(ctx context.Context) (int, error) {
	jobs, _, err := q.scan(ctx, q.rev)
	return len(jobs), err
}

// Len returns the number of queued jobs, including those that run in other processes.
func (q *Queue) Len() int { return q.ready() + len(q.locked) }

// peek returns the jobs that the next n calls of pop would return.
func (q *Queue) peek(n int) []job {
	due := q.due[:min(n, len(q.due))]
	return slices.Concat(due, q.waiting[:min(n-len(due), len(q.waiting))])
}

// pop removes the next job and returns it. ready must not be 0.
func (q *Queue) pop() job {
	from := &q.waiting
	if len(q.due) > 0 {
		from = &q.due
	}
	j := (*from)[0]
	*from = (*from)[1:]
	return j
}

// pollTimer returns a channel that fires when retryLocked should be called, or nil if no poll is needed yet.
func (q *Queue) pollTimer() <-chan time.Time {
	if len(q.locked) == 0 || len(q.due) > 0 {
		return nil
	}
	return time.After(q.backoff + time.Duration(len(q.locked))*perLockPoll)
}

// retryLocked gives the locked jobs another turn, and doubles the delay before the next poll.
func (q *Queue) retryLocked() {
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

// watch starts a goroutine that sends the jobs that are written after q.rev, until ctx ends or it
// has sent an error. It filters by key only. The worker applies --where, because that test is not
// safe for concurrent use.
func (q *Queue) watch(ctx context.Context) <-chan arrival {
	ahead := 0
	if q.server() != nil {
		// Let arrivals pile up, so that one call to the server can lock the jobs of many commits.
		ahead = remote.MaxCandidates
	}
	arrivals := make(chan arrival, ahead)
	commits := q.db.Watch(ctx, q.rev)

	go func() {
		for c, err := range commits {
			a := arrival{rev: c.Rev, err: err}
			if err == nil {
				a.jobs, a.err = q.jobsOf(&c)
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

func (q *Queue) jobsOf(c *engine.Commit) ([]job, error) {
	var jobs []job
	for w, err := range c.Writes {
		if err != nil {
			return nil, err
		}
		if !w.Delete && w.Family == q.family && q.selectsKey(w.Key) {
			jobs = append(jobs, job{key: w.Key, rev: c.Rev})
		}
	}
	slices.SortFunc(jobs, compareJobs)
	return jobs, nil
}
