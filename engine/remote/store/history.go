package store

import (
	"context"
	"errors"
	"iter"
	"slices"

	"kvsh/engine"
	"kvsh/engine/remote"
)

// This file reads the history of a database: an earlier state, the versions of a key, and the list
// of commits. All of it comes from the server's log, which has a Record for each commit, with the
// old and the new version of each key that the commit has written.
//
// Each method runs in Store.view, which provides a read-only transaction (tx) and the Head: the
// first and the newest revision in the log, and the time up to which a trim has removed expired
// keys.

// maxLogPage is the most commits that Log reads before it yields them.
const maxLogPage = 100

// ViewAt implements engine.Store. It runs fn on the state right after the commit at.
func (s *Store) ViewAt(ctx context.Context, at engine.Rev, fn func(engine.Tx) error) error {
	return s.view(ctx, func(t *tx, head Head) error {
		if at == engine.Newest {
			return fn(t)
		}
		record, err := s.commitAt(ctx, head, at)
		if err != nil {
			return err
		}
		state, err := record.StateOf(at)
		if err != nil {
			return err
		}

		// Keys expire as of the commit. But a trim may have removed any key that expired up to
		// head.Trimmed, so all of these keys count as expired.
		t.now = record.Stamp.Time()
		if t.now.Before(head.Trimmed) {
			t.now = head.Trimmed
		}
		t.moveSnapshot(state)
		return fn(t)
	})
}

// Beginning implements history.Store. It returns the first revision in the log.
func (s *Store) Beginning(ctx context.Context) (engine.Rev, engine.Stamp, error) {
	var first Record
	err := s.view(ctx, func(_ *tx, head Head) (err error) {
		first, err = s.commitAt(ctx, head, head.First)
		return err
	})
	return first.Rev, first.Stamp, err
}

// Commit implements history.Store. It returns when, by whom and why a revision was committed.
func (s *Store) Commit(ctx context.Context, rev engine.Rev) (engine.Commit, error) {
	var record Record
	err := s.view(ctx, func(_ *tx, head Head) (err error) {
		if rev == emptyRev {
			return engine.Errorf(engine.ErrNotYet, "there is no revision 0")
		}
		if record, err = s.commitAt(ctx, head, rev); err != nil {
			return err
		}
		return record.CheckState(rev)
	})
	return record.Commit, err
}

// commitAt returns the record of a revision, perhaps without its changes. The record of emptyRev,
// the state before the first commit, is empty.
func (s *Store) commitAt(ctx context.Context, head Head, rev engine.Rev) (Record, error) {
	switch {
	case rev == emptyRev:
		return Record{}, nil
	case rev > head.Newest:
		return Record{}, engine.Errorf(engine.ErrNotYet, "no revision %d yet; the newest is %d", rev, head.Newest)
	case rev < head.First:
		return Record{}, historyGoneError(rev, head.First)
	}

	records, err := s.readLog(ctx, rev, rev, withoutChanges)
	if err != nil {
		return Record{}, err
	}
	if len(records) == 0 {
		// The log was trimmed after the head was read.
		return Record{}, historyGoneError(rev, head.First)
	}
	return records[0], nil
}

// Versions implements history.Store. It yields the versions of a key, newest first.
func (s *Store) Versions(ctx context.Context, family, key string) iter.Seq2[engine.Entry, error] {
	return s.VersionsAndCommits(ctx, family, key, func(engine.Commit) {})
}

// VersionsAndCommits is like Versions. To move on from a version to the previous one, it has to
// read the commit of that version. It gives each such commit to onCommit, which saves the caller a
// read.
func (s *Store) VersionsAndCommits(ctx context.Context, family, key string, onCommit func(engine.Commit)) iter.Seq2[engine.Entry, error] {
	return seqWithError(func(yield func(engine.Entry) bool) error {
		return s.view(ctx, func(t *tx, head Head) error {
			if err := errors.Join(engine.CheckFamily(family), engine.CheckKey(key)); err != nil {
				return err
			}
			ikey := internalKey(family, key)
			newest, err := s.backend.Newest(ctx, []string{ikey})
			if err != nil {
				return err
			}

			version := newest[0]
			for head.retains(&version) {
				rev := version.Rev
				isOldest := rev <= head.First
				if !yield(publicEntry(version, false)) || isOldest {
					break
				}

				// This leaves the commit rev in t.window, the cached part of the log.
				version, err = t.versionBefore(ikey, rev, head.First)
				if err != nil {
					return err
				}
				onCommit(t.window.commits[rev])
			}
			return nil
		})
	})
}

// retains reports whether a version belongs to the history that is still kept. If the log was
// trimmed, the version must have been written after the log's first revision, or have been live at
// the time h.Trimmed.
func (h *Head) retains(version *engine.Entry) bool {
	exists := version.Rev > 0
	isBeforeTrim := h.First > 1 && version.Rev <= h.First
	return exists && (!isBeforeTrim || version.Live(h.Trimmed))
}

// Commits yields the commits between two revisions, both included, newest first. If to is 0, it
// begins with the newest commit. It leaves out the commits that the log no longer has.
func (s *Store) Commits(ctx context.Context, from, to engine.Rev) iter.Seq2[engine.Commit, error] {
	return plainCommits(s.Log(ctx, from, to))
}

// Log is like Commits, with the versions that the commits have overwritten.
func (s *Store) Log(ctx context.Context, from, to engine.Rev) iter.Seq2[remote.Commit, error] {
	return seqWithError(func(yield func(remote.Commit) bool) error {
		return s.view(ctx, func(_ *tx, head Head) error {
			firstLogged, err := s.firstLogged(ctx, head)
			if err != nil {
				return err
			}

			oldest := max(from, firstLogged, 1)
			newest := head.Newest
			if to != 0 {
				newest = min(to, head.Newest)
			}
			return s.scanLogBackward(ctx, oldest, newest, yield)
		})
	})
}

// scanLogBackward yields the commits from newest down to oldest, which must be at least 1.
//
// A backend reads the log only forward, so this reads a page at a time and reverses it. The caller
// may want only the newest few commits, so the pages start small and double in length. For the
// revisions 1 to 10, they are 10, 8..9, 4..7 and 1..3.
func (s *Store) scanLogBackward(ctx context.Context, oldest, newest engine.Rev, yield func(remote.Commit) bool) error {
	pageLength := engine.Rev(1)
	for newest >= oldest {
		remaining := newest - oldest + 1
		beforePage := newest - min(pageLength, remaining)
		page, err := s.readLogPage(ctx, beforePage, newest)
		if err != nil {
			return err
		}

		for _, commit := range slices.Backward(page) {
			if !yield(commit) {
				return nil
			}
		}
		newest = page[0].Commit.Previous()
		pageLength = min(2*pageLength, maxLogPage)
	}
	return nil
}

// readLogPage returns the commits after one revision, up to and including another one. Each commit
// but the first has the stamp of its predecessor.
func (s *Store) readLogPage(ctx context.Context, after, upTo engine.Rev) ([]remote.Commit, error) {
	var page []remote.Commit
	var previous engine.Stamp
	err := s.scanLog(ctx, after, upTo, func(r *Record) error {
		page = append(page, r.withOldVersions(previous))
		previous = r.Stamp
		return nil
	})
	return page, err
}
