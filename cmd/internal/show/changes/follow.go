package changes

import (
	"context"
	"errors"
	"iter"
	"time"

	"kvsh/cmd/internal/dbconn"
	"kvsh/cmd/internal/message/exit"
	"kvsh/cmd/internal/query"
	"kvsh/cmd/internal/session"
	"kvsh/engine"
	"kvsh/engine/local"
	"kvsh/engine/remote"
)

// A follower, such as log -f or watch, reads each transaction as it is committed. It may run for
// days, so follow outlasts two kinds of interruption, and resumes after the last transaction that
// it has handled:
//
//   - A server is unavailable. follow tries again every second.
//   - A local database is replaced by a new directory, as by forget or restore. follow continues
//     there if the new database has the last commit that it saw, with the same stamp (commit
//     timestamp). Otherwise the histories may differ, and it returns the error.

// FollowCommits calls f with each transaction after a revision, and waits for more. It returns nil
// when f returns query.ErrEnough. Any other error ends it too, except for the two interruptions
// above.
func FollowCommits(ctx context.Context, s *session.Session, store dbconn.Reader, after engine.Rev, f func(*engine.Commit) error) error {
	return follow(ctx, s, store, after, local.WatchOptions{}, func(_ dbconn.Reader, c *remote.Commit) error { return f(&c.Commit) })
}

// FollowUnerased is FollowCommits for a caller that prints the values or passes them on. It
// withholds the values that forget has erased meanwhile; see erasureGuard. If a forget interrupts
// the writes of a transaction, f must return their error, and is then called again with the
// remaining writes.
func FollowUnerased(ctx context.Context, s *session.Session, store dbconn.Reader, after engine.Rev, f func(*engine.Commit) error) error {
	guard := erasureGuard{path: s.Path()}
	return follow(ctx, s, store, after, local.WatchOptions{}, func(store dbconn.Reader, c *remote.Commit) error {
		return guard.handle(ctx, store, c, func() error { return f(&c.Commit) })
	})
}

// follow implements FollowCommits. It also passes f the current store, which changes if the
// database is replaced. The Replaced function of a commit is nil unless the commit is from a
// server, which ignores o.
func follow(
	ctx context.Context, s *session.Session, store dbconn.Reader, after engine.Rev, o local.WatchOptions,
	f func(dbconn.Reader, *remote.Commit) error,
) error {
	isWaitAnnounced := false

	// seen is the last commit that f was given, and after is the last one that f has finished. A
	// replacement must have the former, and the follower resumes after the latter.
	seen := after
	stamp, err := stampOf(ctx, store, after)
	if errors.Is(err, engine.ErrReplaced) {
		return err
	}
	watch := func() error {
		for change, err := range commitsAfter(ctx, store, after, o) {
			if err == nil {
				seen, stamp = change.Rev, change.Stamp
				err = f(store, &change)
			}
			if err != nil {
				return err
			}
			after = change.Rev
			isWaitAnnounced = false
		}
		return nil
	}

	for {
		err := watch()
		if errors.Is(err, query.ErrEnough) {
			return nil
		}

		if errors.Is(err, engine.ErrReplaced) || s.DB.MayRepeat(err) {
			s.DB.Refresh()
			openErr := s.DB.StartOverIfReplaced(ctx, func() error {
				db, err := s.Files()
				if err != nil {
					return err
				}
				store = db
				return db.Follows(ctx, seen, stamp)
			})
			if openErr != nil {
				// Starting over would hide that changes may be missing.
				return dbconn.FinalError{Err: err}
			}
			continue
		}

		if !errors.Is(err, engine.ErrUnavailable) {
			return err
		}
		if !isWaitAnnounced {
			s.Note("waiting: " + exit.Message(err))
			isWaitAnnounced = true
		}
		select {
		case <-time.After(time.Second):
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

// commitsAfter yields the commits after a revision, oldest first, and waits for new ones.
func commitsAfter(ctx context.Context, store dbconn.Reader, after engine.Rev, o local.WatchOptions) iter.Seq2[remote.Commit, error] {
	if server, ok := store.(remote.Store); ok {
		return server.Follow(ctx, after)
	}
	return func(yield func(remote.Commit, error) bool) {
		for c, err := range store.(*local.DB).WatchWith(ctx, after, o) {
			if !yield(remote.Commit{Commit: c}, err) {
				return
			}
		}
	}
}

// stampOf returns the stamp of a revision, or 0 if it is not known.
func stampOf(ctx context.Context, store dbconn.Reader, rev engine.Rev) (engine.Stamp, error) {
	db, ok := store.(*local.DB)
	if !ok {
		return 0, nil
	}
	c, err := db.Commit(ctx, rev)
	return c.Stamp, err
}
