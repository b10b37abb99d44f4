package store

import (
	"cmp"
	"context"
	"fmt"
	"iter"
	"time"

	"kvsh/engine"
	"kvsh/engine/remote"
)

// This file has two ways to read without writing. View runs a function in a transaction (tx) on the
// newest state. Watch follows the server's log, and yields each commit as it arrives.
//
// A server that restarts with older data gives the lost revisions to other commits, so consecutive
// revisions do not prove that a watch has missed nothing. The watch therefore remembers the stamp
// (the timestamp) of the last commit, and fails with engine.ErrReplaced if the server has fallen
// behind that revision, or has another stamp under it.

// newTx returns a transaction that has not begun yet.
func (s *Store) newTx(ctx context.Context) *tx {
	return &tx{ctx: ctx, txCore: &txCore{
		store:            s,
		reads:            readSet{keys: make(map[string]time.Time)},
		writes:           make(map[string]engine.Entry),
		snapshotVersions: make(map[string]engine.Entry),
		endTimes:         make(map[string]time.Time),
	}}
}

// tx returns a transaction that reads the newest revision of head.
func (s *Store) tx(ctx context.Context, head Head) *tx {
	t := s.newTx(ctx)
	t.beginAt(head)
	return t
}

// View implements engine.Store.
func (s *Store) View(ctx context.Context, fn func(engine.Tx) error) error {
	return s.view(ctx, func(t *tx, _ Head) error { return fn(t) })
}

// ViewLazily is like View, but saves a round trip. As in an Update, the first operation chooses the revision, so fn runs even if
// the database is missing or cannot be reached.
func (s *Store) ViewLazily(ctx context.Context, fn func(engine.Tx) error) error {
	if err := s.beginCall(ctx); err != nil {
		return err
	}
	defer s.activeCalls.Done()

	t := s.newTx(ctx)
	t.readOnly = true
	defer t.end()
	fnErr := fn(t)

	// Revision 0 means that the transaction could not begin, or that the database has no commit.
	// Either explains more than the error of fn.
	if t.Rev() == 0 {
		return cmp.Or(t.beginErr, s.options.Missing, fnErr)
	}
	return fnErr
}

// view runs fn with a transaction that cannot write.
func (s *Store) view(ctx context.Context, fn func(*tx, Head) error) error {
	if err := s.beginCall(ctx); err != nil {
		return err
	}
	defer s.activeCalls.Done()

	head, err := s.backend.Head(ctx)
	if err != nil {
		return err
	}
	if head.Newest == 0 && s.options.Missing != nil {
		return s.options.Missing
	}

	t := s.tx(ctx, head)
	t.readOnly = true
	defer t.end()
	return fn(t, head)
}

// Watch implements engine.Store.
func (s *Store) Watch(ctx context.Context, after engine.Rev) iter.Seq2[engine.Commit, error] {
	return plainCommits(s.Follow(ctx, after))
}

// Follow is like Watch, with the versions that the transactions have overwritten.
func (s *Store) Follow(ctx context.Context, after engine.Rev) iter.Seq2[remote.Commit, error] {
	return seqWithError(func(yield func(remote.Commit) bool) error {
		// The watch ends with ctx, or when the store is closed.
		calls, cancel := context.WithCancel(ctx)
		defer cancel()
		defer context.AfterFunc(s.lifetime, cancel)()

		err := s.watch(calls, after, yield)
		switch {
		case ctx.Err() != nil:
			return ctx.Err()
		case s.lifetime.Err() != nil:
			return engine.ErrClosed
		}
		return err
	})
}

// watch yields the commits after a revision, without gaps, until yield returns false or an error
// occurs.
func (s *Store) watch(ctx context.Context, after engine.Rev, yield func(remote.Commit) bool) error {
	head, err := s.backend.Head(ctx)
	if err != nil {
		return err
	}
	if after == engine.Newest {
		after = head.Newest
	}

	// last is the commit with the revision after, or zero while that is unknown. If this watch
	// resumes an earlier one, it takes over that watch's last commit, so that a loss in between is
	// noticed.
	var last engine.Commit
	if after == head.Newest {
		last = engine.Commit{Rev: head.Newest, Stamp: head.Stamp}
	}
	if watched := s.watched.Load(); watched != nil && watched.Rev == after {
		last = *watched
	}
	defer s.watched.Store(&last)

	for {
		records, err := s.nextRecords(ctx, after, &last)
		if err != nil {
			return err
		}
		for i := range records {
			if records[i].Previous() > after {
				return fmt.Errorf("revision %d: %w", after+1, engine.ErrHistoryGone)
			}
			if err := records[i].CheckState(after); err != nil {
				return err
			}
			after = records[i].Rev
			c := records[i].withOldVersions(last.Stamp)
			last = records[i].Commit
			if !yield(c) {
				return nil
			}
		}
	}
}

// nextRecords returns the next transactions after a revision. If there are none, it waits for a
// while and returns none, so that the caller asks again. It fails if the server has lost the commit
// last.
func (s *Store) nextRecords(ctx context.Context, after engine.Rev, last *engine.Commit) ([]Record, error) {
	records, err := s.readLog(ctx, after+1, engine.Newest, withChanges)
	if err != nil {
		return nil, err
	}

	if len(records) == 0 {
		if err := s.backend.Wait(ctx, after); err != nil {
			return nil, err
		}
		head, err := s.backend.Head(ctx)
		if err == nil && (head.Newest < last.Rev || (head.Newest == last.Rev && head.Stamp != last.Stamp)) {
			err = s.errReplaced(last.Rev)
		}
		return nil, err
	}
	if last.Rev == 0 {
		return records, nil
	}

	// Check that the records follow the same commit that the watch has seen. If that commit has
	// been trimmed, current is empty, and there is nothing to compare.
	current, err := s.readLog(ctx, last.Rev, last.Rev, withoutChanges)
	if err != nil {
		return nil, err
	}
	if len(current) > 0 && current[0].Stamp != last.Stamp {
		return nil, s.errReplaced(last.Rev)
	}
	return records, nil
}
