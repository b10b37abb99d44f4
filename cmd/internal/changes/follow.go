package changes

import (
	"context"
	"errors"
	"iter"
	"time"

	"kvsh/cmd/internal/dbconn"
	"kvsh/cmd/internal/exit"
	"kvsh/cmd/internal/query"
	"kvsh/cmd/internal/remote"
	"kvsh/cmd/internal/session"
	"kvsh/engine"
	"kvsh/engine/local"
)

// FollowCommits calls f with each transaction after a revision, and waits for more, until f returns query.ErrEnough. If a
// server does not answer, it waits for the server too. If the database was replaced by one with the same history, as by
// forget, it goes on there.
func FollowCommits(ctx context.Context, s *session.Session, store dbconn.Reader, after engine.Rev, f func(*engine.Commit) error) error {
	return follow(ctx, s, store, after, func(_ dbconn.Reader, c *remote.Commit) error { return f(&c.Commit) })
}

// FollowUnerased is FollowCommits for a caller that hands out the values, see erasureGuard. If a forget interrupts the writes of
// a transaction, f must return their error, and is then called again with the remaining writes.
func FollowUnerased(ctx context.Context, s *session.Session, store dbconn.Reader, after engine.Rev, f func(*engine.Commit) error) error {
	guard := erasureGuard{path: s.Path()}
	return follow(ctx, s, store, after, func(store dbconn.Reader, c *remote.Commit) error {
		return guard.handle(ctx, store, c, func() error { return f(&c.Commit) })
	})
}

// follow is FollowCommits with the current store, and all that a server has sent. The commits of other stores have no Replaced.
func follow(
	ctx context.Context, s *session.Session, store dbconn.Reader, after engine.Rev, f func(dbconn.Reader, *remote.Commit) error,
) error {
	isWaitAnnounced := false
	seen, stamp := after, stampOf(ctx, store, after) // a replacement must have this commit
	watch := func() error {
		for change, err := range commitsAfter(ctx, store, after) {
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

		if s.DB.RefreshIfReplaced(err) {
			db, openErr := s.Files()
			if openErr != nil || db.Follows(ctx, seen, stamp) != nil {
				return err
			}
			store = db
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

func commitsAfter(ctx context.Context, store dbconn.Reader, after engine.Rev) iter.Seq2[remote.Commit, error] {
	if server, ok := store.(remote.Store); ok {
		return server.Follow(ctx, after)
	}
	return func(yield func(remote.Commit, error) bool) {
		for c, err := range store.Watch(ctx, after) {
			if !yield(remote.Commit{Commit: c}, err) {
				return
			}
		}
	}
}

// stampOf returns the stamp of a revision, or 0 if it is not known.
func stampOf(ctx context.Context, store dbconn.Reader, rev engine.Rev) engine.Stamp {
	if db, ok := store.(*local.DB); ok {
		if c, err := db.Commit(ctx, rev); err == nil {
			return c.Stamp
		}
	}
	return 0
}
