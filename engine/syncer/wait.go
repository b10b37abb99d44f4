package syncer

import (
	"context"
	"errors"
	"time"

	"kvsh/engine"
)

// Between two rounds, a continuous sync sleeps until one of its stores changes. This file
// implements that wait for a store. A watch reports new commits at once. A rollback makes no
// commit, so the store is also polled.

const pollInterval = time.Second

// wait blocks until the store may have left the position in since, which identifies its newest
// commit at the end of the last round.
func (s *storeEnd) wait(ctx context.Context, since status) error {
	if err := s.prepare(ctx); err != nil {
		return err
	}

	// One watch serves the whole sync, because starting a watch takes longer than a commit.
	if s.commits == nil {
		s.commits = make(chan error, 1)
		go s.watchCommits(since.rev, s.commits)
	}

	for {
		isPoll := false
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-time.After(pollInterval):
			isPoll = true
		case err := <-s.commits:
			if errors.Is(err, engine.ErrHistoryGone) {
				// The watch has missed some commits. The next call starts a new one.
				s.commits = nil
				return nil
			}
			if err != nil {
				return err
			}
		}

		// The watch also reports the commits of the last round, which since already covers.
		newest, err := engine.NewestRev(ctx, s.Store)
		if err != nil || newest != since.rev {
			return err
		}

		// After a rollback, the same revision can belong to another commit.
		if isPoll {
			isSameCommit, err := s.hasPosition(ctx, since.position)
			if err != nil || !isSameCommit {
				return err
			}
		}
	}
}

// watchCommits sends nil after each commit, and finally the error that ends the watch.
func (s *storeEnd) watchCommits(after engine.Rev, commits chan<- error) {
	for _, err := range s.Watch(s.lifetime, after) {
		if err != nil {
			select {
			case commits <- err:
			case <-s.lifetime.Done():
			}
			return
		}

		select {
		case commits <- nil:
		default:
			// A wake-up is already pending.
		}
	}
}
