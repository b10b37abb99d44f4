package store

import (
	"context"
	"time"

	"kvsh/engine"
	"kvsh/engine/history"
)

// This file finds the revision that was current at a given time. Each commit in the server's log
// has a stamp, which holds the time by the writer's clock. Usually these times are in order, and a
// binary search suffices. If a clock was wrong, an engine.RevFinder has to see all stamps.
//
// The Head has the first and the newest revision in the log, and the stamp of the newest.

// beforeHistory is the result of a search for a time before the first commit in the log.
const beforeHistory engine.Rev = 0

// RevAt implements history.Store. It returns the revision that was current at a time.
func (s *Store) RevAt(ctx context.Context, at time.Time) (rev engine.Rev, err error) {
	err = s.ViewTime(ctx, at, func(tx engine.Tx) error {
		rev = tx.Rev()
		return nil
	})
	return rev, err
}

// ViewTime implements history.Store. It runs fn on the state at a time, in which keys expire as of
// that time.
func (s *Store) ViewTime(ctx context.Context, at time.Time, fn func(engine.Tx) error) error {
	return s.ViewTimeWithAmbiguity(ctx, at, func(tx engine.Tx, _ *engine.AmbiguousTimeError) error { return fn(tx) })
}

// ViewTimeWithAmbiguity is like ViewTime. If a clock was set back near that time, it also tells fn
// which other revisions may be meant. Otherwise the second argument of fn is nil.
func (s *Store) ViewTimeWithAmbiguity(ctx context.Context, at time.Time, fn func(engine.Tx, *engine.AmbiguousTimeError) error) error {
	return s.view(ctx, func(t *tx, head Head) error {
		rev, ambiguity, err := s.findRevision(ctx, head, at, t.now)
		if err != nil {
			return err
		}
		t.moveSnapshot(rev)
		t.now = at
		return fn(t, ambiguity)
	})
}

// findRevision returns the revision that was current at a time, and the other candidates, as
// engine.RevFinder.Find does. It fails if that time is after now, or before the log begins.
func (s *Store) findRevision(ctx context.Context, head Head, at, now time.Time) (engine.Rev, *engine.AmbiguousTimeError, error) {
	first, err := s.commitAt(ctx, head, head.First)
	if err != nil {
		return 0, nil, err
	}
	if at.After(now) || head.Newest == emptyRev {
		return 0, nil, history.NoStateAt(at, now, head.First, first.Stamp)
	}

	// The stamps show whether a clock may have been set back by a minute or more since the first
	// commit. If the newest commit is dated that far in the future, some clock is wrong too.
	search := s.searchOrderedLog
	isNewestInFuture := head.Stamp.Time().Sub(now) >= time.Minute
	if head.Stamp.SetBackSince(first.Stamp) || isNewestInFuture {
		search = s.searchWholeLog
	}
	rev, ambiguity, err := search(ctx, head, at)
	if err != nil {
		return 0, nil, err
	}
	if rev == beforeHistory {
		return 0, nil, history.NoStateAt(at, now, head.First, first.Stamp)
	}
	return rev, ambiguity, nil
}

// searchOrderedLog returns the newest revision up to a time, or beforeHistory. The times in the log
// must be in order, so no time is ambiguous.
func (s *Store) searchOrderedLog(ctx context.Context, head Head, at time.Time) (engine.Rev, *engine.AmbiguousTimeError, error) {
	// The commits before low are not after the time, and the commits from high on are.
	low, high := head.First, head.Newest+1
	for low < high {
		middle := low + (high-low)/2
		record, err := s.commitAt(ctx, head, middle)
		if err != nil {
			return 0, nil, err
		}
		if record.Stamp.Time().After(at) {
			high = middle
		} else {
			low = middle + 1
		}
	}

	if low == head.First {
		return beforeHistory, nil, nil
	}
	return low - 1, nil, nil
}

// searchWholeLog is like searchOrderedLog for times in any order. The log must not be empty.
func (s *Store) searchWholeLog(ctx context.Context, head Head, at time.Time) (engine.Rev, *engine.AmbiguousTimeError, error) {
	var finder *engine.RevFinder
	for next := head.First; next <= head.Newest; {
		records, err := s.readCommitRange(ctx, next, head.Newest)
		if err != nil {
			return 0, nil, err
		}
		for _, record := range records {
			if finder == nil {
				finder = engine.NewRevFinder(at, s.options.Now(), record.Rev, record.Stamp)
			} else {
				finder.Add(record.Rev, record.Stamp)
			}
			next = record.Rev + 1
		}
	}
	rev, ambiguity := finder.Find()
	return rev, ambiguity, nil
}
