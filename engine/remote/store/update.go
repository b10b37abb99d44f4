package store

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"iter"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"time"

	"kvsh/engine"
)

// This file has the three main ways to write. All of them are optimistic: a transaction (tx) reads
// without locks and collects its writes in memory, and its commit (commit.go) fails with
// engine.ErrConflict if another client has changed what it has read.
//
//	Update   runs a function and commits; after a conflict, it runs the function again
//	Begin    returns a transaction that stays open; its Commit reports a conflict to the caller
//	Load     collects a stream of writes, and then applies them in an Update
//
// All tries of one write share a Contest (contest.go). If the write keeps losing, the Contest gets
// it a turn, during which the other writers wait.

// The pause after a conflict is random, so that the same writers do not collide again. Its upper
// bound doubles with each conflict.
const minBackoff, maxBackoff = time.Millisecond, 100 * time.Millisecond

// Update implements engine.Store. If another transaction has changed what fn read, it runs fn again.
func (s *Store) Update(ctx context.Context, fn func(engine.Tx) error) error {
	return s.update(ctx, func(t *tx) error { return fn(t) })
}

// UpdateConcurrently is like Update, but does not wait for the other Updates of this process. It suits transactions that have no
// keys in common, which can then share their round trips.
func (s *Store) UpdateConcurrently(ctx context.Context, fn func(engine.Tx) error) error {
	return s.updateThrough(ctx, NewGate(), func(t *tx) error { return fn(t) })
}

func (s *Store) update(ctx context.Context, fn func(*tx) error) error {
	return s.updateThrough(ctx, s.updating, fn)
}

// updateThrough runs fn and commits, and starts again after a conflict or ErrAgain. It holds gate,
// a mutex, during all tries, so that Updates with the same gate run one at a time.
func (s *Store) updateThrough(ctx context.Context, gate Gate, fn func(*tx) error) error {
	if err := s.beginCall(ctx); err != nil {
		return err
	}
	defer s.activeCalls.Done()
	if s.options.ReadOnly {
		return engine.ErrReadOnly
	}

	var t *tx
	var rev engine.Rev
	// Trim old history after leaving the gate, because a trim may run an Update of its own.
	defer func() {
		if rev != noCommit {
			t.trimIfDue(ctx, rev)
		}
	}()

	if err := gate.Enter(ctx); err != nil {
		return err
	}
	defer gate.Leave()

	contest := s.newContest()
	defer contest.end(ctx)
	for backoff := minBackoff; ; backoff = min(2*backoff, maxBackoff) {
		var err error
		earlierTurn := contest.Turn
		t, rev, err = s.try(ctx, fn, contest)
		mustRestart := errors.Is(err, engine.ErrConflict) || errors.Is(err, ErrAgain)
		// If the commit may have been applied, a restart could apply the writes twice.
		if !mustRestart || errors.Is(err, engine.ErrUnknownOutcome) {
			return err
		}

		contest.TellIfSlow(err)
		// Do not pause if this try has won a turn, because the other writers are waiting for it to
		// end.
		if contest.Turn == earlierTurn {
			Pause(ctx, rand.N(backoff)) // If ctx ends, the next try fails.
		}
	}
}

// tryOnce runs fn and commits. It does not run fn again after a conflict.
func (s *Store) tryOnce(ctx context.Context, fn func(*tx) error) (engine.Rev, error) {
	contest := s.newContest()
	defer contest.end(ctx)
	_, rev, err := s.try(ctx, fn, contest)
	return rev, err
}

// try runs fn in a new transaction and commits it. The revision is noCommit if the try has failed,
// or had nothing to write.
func (s *Store) try(ctx context.Context, fn func(*tx) error, contest *Contest) (*tx, engine.Rev, error) {
	t := s.newTx(ctx)
	t.meansToWrite = true
	t.reads.scanned = make(map[string]time.Time)
	defer t.end()

	// The transaction begins lazily, and fn may have missed a failure to begin, which Rev and Now
	// cannot return. So that error takes precedence.
	fnErr := fn(t)
	if err := cmp.Or(t.begin(), fnErr); err != nil {
		return nil, 0, err
	}
	rev, err := t.commit(ctx, contest)
	return t, rev, err
}

// An openTx is a transaction between Begin and Commit.
type openTx struct{ *tx }

// Begin implements engine.Store.
func (s *Store) Begin(ctx context.Context) (engine.OpenTx, error) {
	if err := s.beginCall(ctx); err != nil {
		return nil, err
	}
	defer s.activeCalls.Done()
	head, err := s.backend.Head(ctx)
	if err != nil {
		return nil, err
	}
	t := s.tx(ctx, head)
	t.readOnly, t.onExpiry = s.options.ReadOnly, expiryConflicts
	return openTx{t}, nil
}

func (t openTx) Writes() int { return len(t.writes) }

// MeanToWrite makes Commit wait for the replicas even if the transaction turns out to change
// nothing, as an Update does.
func (t openTx) MeanToWrite() { t.meansToWrite = true }

func (t openTx) Rollback() { t.end() }

func (t openTx) Commit(ctx context.Context) error {
	if t.done {
		return errEnded
	}
	defer t.end()
	if err := t.store.beginCall(ctx); err != nil {
		return err
	}
	defer t.store.activeCalls.Done()

	contest := t.store.newContest()
	defer contest.end(ctx)
	rev, err := t.commit(ctx, contest)
	if rev != noCommit {
		t.trimIfDue(ctx, rev)
	}
	return err
}

// Load implements engine.Store. It keeps the writes in memory. on says whether a key that exists
// already is overwritten, is kept, or fails the load.
func (s *Store) Load(ctx context.Context, writes iter.Seq2[engine.Write, error], on engine.OnConflict) (engine.LoadResult, error) {
	return s.LoadWith(ctx, writes, engine.LoadOptions{OnConflict: on})
}

// LoadWith implements engine.Loader, with the options OnConflict and DryRun.
func (s *Store) LoadWith(ctx context.Context, writes iter.Seq2[engine.Write, error], o engine.LoadOptions) (res engine.LoadResult, err error) {
	if o.IfNewest != nil || o.Spares != nil || !o.CommitTime.IsZero() {
		return engine.LoadResult{}, engine.ErrUnsupported
	}
	last, err := lastWrites(ctx, writes)
	if err != nil {
		return engine.LoadResult{}, err
	}

	run := s.update
	if o.DryRun {
		run = s.updateDry
	}
	err = run(ctx, func(t *tx) error {
		t.IgnoreExpiries()
		return t.load(last, o.OnConflict, &res)
	})
	if err != nil {
		return engine.LoadResult{}, err
	}
	return res, nil
}

// updateDry runs fn once, in a transaction that is rolled back.
func (s *Store) updateDry(ctx context.Context, fn func(*tx) error) error {
	// Unlike a view, Begin accepts a database that the writes would create.
	begun, err := s.Begin(ctx)
	if err != nil {
		return err
	}
	defer begun.Rollback()

	t := begun.(openTx).tx
	err = fn(t)
	// Nothing is committed, but the hook of tx.load sets the revision of the result.
	t.runCommitHooks(t.rev)
	return err
}

// LoadComputed is like a Load that overwrites existing keys, for writes that depend on the
// database. compute reads from the transaction that commits, and runs again after a conflict.
// Unlike an Update, the transaction may exceed engine.MaxTxSize.
func (s *Store) LoadComputed(ctx context.Context, compute func(engine.Tx) iter.Seq2[engine.Write, error]) (res engine.LoadResult, err error) {
	err = s.update(ctx, func(t *tx) error {
		last, err := lastWrites(ctx, compute(t))
		if err != nil {
			return err
		}
		return t.load(last, engine.Replace, &res)
	})
	if err != nil {
		return engine.LoadResult{}, err
	}
	return res, nil
}

// lastWrites returns the last write of each key, by internal key: the column family, NUL, and the
// key. It fails if the writes exceed the limits of a server's transaction.
func lastWrites(ctx context.Context, writes iter.Seq2[engine.Write, error]) (map[string]engine.Entry, error) {
	last, size := make(map[string]engine.Entry), 0
	for w, err := range writes {
		if err == nil {
			err = errors.Join(w.Check(), ctx.Err())
		}
		if err != nil {
			return nil, err
		}

		e := w.Entry()
		e.Key, e.Value = w.Family+"\x00"+w.Key, bytes.Clone(w.Value)
		last[e.Key] = e
		if size += len(w.Key) + len(w.Value); len(last) > maxKeys || size > maxBytes {
			return nil, errTooLargeForServer
		}
	}
	return last, nil
}

// load compares the writes in last with the current values, and adds the writes that change
// something to the transaction. It resets res, and counts the keys there. The commit sets res.Rev.
func (t *tx) load(last map[string]engine.Entry, on engine.OnConflict, res *engine.LoadResult) error {
	*res = engine.LoadResult{}
	t.OnCommit(func(rev engine.Rev) { res.Rev = rev })

	for part := range slices.Chunk(slices.Sorted(maps.Keys(last)), pageKeys) {
		old, err := t.versions(part)
		if err != nil {
			return err
		}

		for i, key := range part {
			updated := last[key]
			write, err := res.Count(on, t.now, &old[i], &updated)
			if write {
				// The caller may have put a function in the context that can forbid overwriting a
				// value, for example a secret with plain text.
				checkOverwrite := engine.ReplaceCheckOf(t.ctx)
				err = checkOverwrite.Run(t.now, &old[i], &updated)
			}
			if err != nil {
				_, name, _ := strings.Cut(key, "\x00")
				return fmt.Errorf("key %q: %w", name, err)
			}
			if !write {
				continue
			}
			if err := t.checkFirstWrite(); err != nil {
				return err
			}
			t.writes[key] = updated
		}
	}
	return nil
}
