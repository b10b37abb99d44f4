package store

import (
	"context"
	"fmt"
	"iter"
	"sync"
	"sync/atomic"
	"time"

	"kvsh/engine"
	"kvsh/engine/history"
	"kvsh/engine/remote"
	"kvsh/engine/remote/prefetch"
	"kvsh/engine/syncer"
)

// A Store is a database on a Redis or etcd server. It implements engine.Store, with snapshot reads,
// optimistic commits and history, on top of the simpler calls of a Backend. It is safe for
// concurrent use.
type Store struct {
	backend Backend
	options Options

	// lifetime ends when Close is called, which also ends each Watch. Close then waits for
	// activeCalls, the calls that have registered with beginCall. mu is held while a call registers
	// and while lifetime ends, so no call can register after that.
	mu          sync.Mutex
	lifetime    context.Context
	endLifetime context.CancelFunc
	activeCalls sync.WaitGroup

	// updating is held while an Update runs, so that the Updates of one process do not conflict.
	updating Gate

	// placeholderID stands in for the ID of a database that has none. It is 0 unless ForDryRun has
	// made the store.
	placeholderID uint64

	warnedOfSpace   atomic.Int64 // when the last warning of a nearly full server was given, in Unix seconds
	untilSpaceCheck atomic.Int64 // the bytes of large writes that remain until the next check of space

	wasReplaced atomic.Bool // see errReplaced

	// watched is the commit at which the last Watch ended. A Watch that resumes there, as after an
	// outage, checks that the server still has the same commit under that revision.
	watched atomic.Pointer[engine.Commit]
}

// Callers find these abilities by type assertions.
var (
	_ remote.Store       = (*Store)(nil)
	_ remote.OpenTx      = openTx{}
	_ remote.OverwriteTx = (*tx)(nil)
	_ prefetch.Tx        = (*tx)(nil)
	_ history.Comparer   = (*tx)(nil)
	_ history.Lister     = (*tx)(nil)
	_ history.Reader     = (*tx)(nil)
	_ history.ForkLister = (*tx)(nil)
)

// Packages syncer and history find these methods through unexported interfaces, which keeps the
// methods out of their public API. So the signatures are checked here instead.
var (
	_ func(*Store, context.Context, []engine.Rev) ([]engine.Commit, error) = (*Store).ReadCommits
	_ func(*Store) syncer.Store                                            = (*Store).ForDryRun
	_ func(*tx, [][2]string, []engine.Rev, int) (int, error)               = (*tx).ReadPast
	_ func(*tx, string, string)                                            = (*tx).IgnoreChanges
	_ func(*tx)                                                            = (*tx).IgnoreExpiries
	_ func(*tx) ([]engine.Erasure, error)                                  = (*tx).Erasures
)

// Options are the options of New.
type Options struct {
	ReadOnly bool
	Author   string // recorded in each commit

	// Missing is the error of View and similar reads if the database has no commit yet. If it is
	// nil, such a database reads as empty, as it always does in Update, Begin and Watch.
	Missing error

	Created func()              // called after the commit that creates the database; may be nil
	Now     func() time.Time    // the clock; nil means time.Now
	Notice  func(engine.Notice) // receives warnings, and why an Update takes long; may be nil

	// Reopen returns a new backend for the same database. Locks use it to go on working after the
	// server has lost transactions; see Store.Replaced. It may be nil.
	Reopen func() (Backend, error)
}

// New returns the store of a backend.
func New(b Backend, o Options) *Store {
	if o.Now == nil {
		o.Now = time.Now
	}
	s := &Store{backend: b, options: o, updating: NewGate()}
	s.lifetime, s.endLifetime = context.WithCancel(context.Background())
	return s
}

// Close implements engine.Store.
func (s *Store) Close() error {
	s.mu.Lock()
	s.endLifetime()
	s.mu.Unlock()
	s.activeCalls.Wait()
	return s.backend.Close()
}

// Replaced reports whether the server has lost transactions that this store has seen, for example
// because it has restarted with older data. To continue with that data, open the database again.
func (s *Store) Replaced() bool { return s.wasReplaced.Load() || s.backend.Replaced() }

// errReplaced marks the store as replaced, and returns the error that says which revision the server has lost.
func (s *Store) errReplaced(lost engine.Rev) error {
	s.wasReplaced.Store(true)
	return engine.Errorf(engine.ErrReplaced, "the server has lost transactions: revision %d is gone", lost)
}

// HasForeignKey reports whether another program keeps a key of this name on the server.
func (s *Store) HasForeignKey(ctx context.Context, key string) (bool, error) {
	if err := s.beginCall(ctx); err != nil {
		return false, err
	}
	defer s.activeCalls.Done()
	return s.backend.HasForeignKey(ctx, key)
}

// CheckCreate returns an error if the database does not exist, and its server is unfit to keep it.
// The store makes this check before it stores anything for a new database, even a lock or a
// setting.
func (s *Store) CheckCreate(ctx context.Context) error {
	return s.evenIfReplaced(func(b Backend) error {
		if checker, ok := unguarded(b).(CreationChecker); ok {
			return checker.CheckCreate(ctx)
		}
		return nil
	})
}

// beginCall registers a call, so that Close waits for it. Call s.activeCalls.Done at the end.
func (s *Store) beginCall(ctx context.Context) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.lifetime.Err() != nil {
		return engine.ErrClosed
	}
	if err := ctx.Err(); err != nil {
		return err
	}
	s.activeCalls.Add(1)
	return nil
}

// While the server writes a transaction, it serves no other client. These limits on the size of a
// transaction normally keep that pause below a second. They do not cover the old values, which the
// server copies to the log.
const (
	maxKeys  = remote.MaxTxKeys
	maxBytes = 256 << 20
)

var errTooLargeForServer = engine.Errorf(engine.ErrServerTxTooLarge,
	"a server accepts no transaction of more than %d keys or %d MiB", maxKeys, maxBytes>>20)

// scanLog calls f with the transactions after one revision, up to and including another one, in
// order. It stops at the first error of f. If the log lacks one of the transactions, the error is
// an engine.ErrHistoryGone. A fork is included if the range has any of the revisions that it skips.
func (s *Store) scanLog(ctx context.Context, after, upTo engine.Rev, f func(*Record) error) error {
	for after < upTo {
		records, err := s.readLog(ctx, after+1, upTo, withChanges)
		if err != nil {
			return err
		}
		if len(records) == 0 || records[0].Previous() > after {
			return fmt.Errorf("revision %d: %w", after+1, engine.ErrHistoryGone)
		}
		for i := range records {
			if err := f(&records[i]); err != nil {
				return err
			}
			after = records[i].Rev
		}
	}
	return nil
}

// readCommitRange returns the records from one revision to another, both included, perhaps without
// their changes. It may stop early, but returns at least one record. It returns
// engine.ErrHistoryGone if the log no longer has the revision from.
func (s *Store) readCommitRange(ctx context.Context, from, to engine.Rev) ([]Record, error) {
	records, err := s.readLog(ctx, from, to, withoutChanges)
	if err != nil {
		return nil, err
	}
	if len(records) == 0 || records[0].Previous() >= from {
		return nil, historyGoneError(from, from+1)
	}
	return records, nil
}

// seqWithError returns an iterator over the values that f yields, followed by the error of f, if
// any.
func seqWithError[T any](f func(yield func(T) bool) error) iter.Seq2[T, error] {
	return func(yield func(T, error) bool) {
		stopped := false
		err := f(func(value T) bool {
			stopped = !yield(value, nil)
			return !stopped
		})
		if err != nil && !stopped {
			yield(*new(T), err)
		}
	}
}
