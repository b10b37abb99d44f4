package history

import (
	"context"
	"fmt"

	"kvsh/engine"
)

// A ForkLister is a Tx whose store can skip revisions after a restore; see engine.ForkAfter.
type ForkLister interface {
	// Forks returns the forks that have or skip a revision in (after, upTo], oldest first.
	Forks(after, upTo engine.Rev) ([]engine.Commit, error)
}

// ForkCommit returns the fork with the revision rev, which follows the revision previous.
func ForkCommit(previous, rev engine.Rev, stamp engine.Stamp) engine.Commit {
	return engine.Commit{
		Rev: rev, Skipped: rev - previous - 1, Stamp: stamp,
		Author: engine.ForkAuthor, Message: fmt.Sprintf("continues from revision %d", previous),
	}
}

// forksIn calls ForkLister.Forks, if the store may have a fork.
func forksIn(tx engine.Tx, after, upTo engine.Rev) ([]engine.Commit, error) {
	lister, ok := tx.(ForkLister)
	if !ok || tx.Rev() < engine.MinFork {
		return nil, nil
	}
	return lister.Forks(after, upTo)
}

// A Viewer is the part of a store that reads its newest state.
type Viewer interface {
	View(ctx context.Context, fn func(engine.Tx) error) error
}

// CountCommits returns the number of commits in (after, upTo], including forks. Neither revision may
// be a skipped one.
func CountCommits(ctx context.Context, store Viewer, after, upTo engine.Rev) (int64, error) {
	count := upTo - after
	if count < engine.MinFork {
		return int64(count), nil
	}
	err := store.View(ctx, func(tx engine.Tx) error {
		forks, err := forksIn(tx, after, upTo)
		for _, fork := range forks {
			count -= fork.Skipped
		}
		return err
	})
	return int64(count), err
}

// checkNotSkipped returns an *engine.SkippedError if a fork has skipped one of the revisions. The
// caller would otherwise take a commit of the lost database for one of this database.
func checkNotSkipped(tx Tx, revs ...engine.Rev) error {
	for _, rev := range revs {
		if rev == 0 || rev > tx.Rev() {
			continue
		}
		forks, err := forksIn(tx, rev-1, rev)
		if err != nil {
			return err
		}
		for _, fork := range forks {
			if err := fork.CheckState(rev); err != nil {
				return err
			}
		}
	}
	return nil
}
