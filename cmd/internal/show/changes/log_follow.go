package changes

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"kvsh/cmd/internal/dbconn"
	"kvsh/cmd/internal/query"
	"kvsh/engine"
	"kvsh/engine/disk/log"
	"kvsh/engine/disk/view"
	"kvsh/engine/local"
	"kvsh/engine/remote"
	"kvsh/engine/repair"
)

// Like tail -f, log -f prints a backlog of past transactions, oldest first, and then each new one.
//
// With a filter and --limit, the transactions of the backlog may lie far apart, and reading
// everything between them again would be slow. So backlog first searches backward and plans a list
// of ranges, which followRanges then reads forward. If -n 3 finds matches at revisions 12, 40 and
// 5000 of 9000, the ranges are 12..40, 5000..5000, and an open range that begins near 9000.

const (
	// defaultBacklog is how many past transactions a follower looks at without a limit, as in tail -f.
	defaultBacklog = 10

	// maxBacklogGap is how many unselected transactions a follower reads instead of skipping them,
	// because each new start costs a seek or several round trips.
	maxBacklogGap = 100
)

// FollowFrom writes the selected transactions from a revision on, as they are committed, up to the
// end of the requested span.
func (w *CommitWriter) FollowFrom(ctx context.Context, store dbconn.Reader, from engine.Rev) error {
	return w.followRanges(ctx, store, []revRange{{from, w.request.To}})
}

// FollowLast is like FollowFrom, but begins with the last transactions up to newest.
func (w *CommitWriter) FollowLast(ctx context.Context, store dbconn.Reader, newest engine.Rev) error {
	ranges, err := w.backlog(ctx, newest)
	if err != nil {
		return err
	}
	return w.followRanges(ctx, store, ranges)
}

// backlog returns the ranges that a follower reads, the oldest first. The last range extends into
// the future. A limit counts selected transactions, however old they are. Without a limit, the
// follower does not search the history, so that it starts at once.
//
// The last range reaches back over the latest transactions only. That matters because damage ends
// the follower in this range, while it is merely reported in the others.
func (w *CommitWriter) backlog(ctx context.Context, newest engine.Rev) ([]revRange, error) {
	// The search runs backwards, so ranges[0] is the open range until the slice is reversed.
	ranges := []revRange{{newest + 1, w.request.To}}
	includeOlder := func(rev engine.Rev) {
		oldest := &ranges[len(ranges)-1]
		isOpenRange := len(ranges) == 1
		isNear := rev+maxBacklogGap >= oldest.from
		if isNear && !isOpenRange {
			oldest.from = rev
		} else if rev < oldest.from {
			ranges = append(ranges, revRange{rev, rev})
		}
	}

	limit, searchFrom := w.request.Limit, engine.Rev(0)
	if limit == 0 || newest == 0 {
		return ranges, nil
	}
	if limit < 0 {
		start, err := w.startOfDefaultBacklog(ctx, newest)
		if err != nil {
			return nil, err
		}
		limit, searchFrom = defaultBacklog, start
	}

	shown := 0
	err := eachRecord(ctx, w.s, searchFrom, newest, w.filter.prefilter(ctx), func(r record) error {
		// If r is among the last limit revisions, extend the open range to it, even if it is not
		// selected.
		isAmongLatest := r.Rev+engine.Rev(limit) > newest
		if isAmongLatest {
			ranges[0].from = min(ranges[0].from, r.Rev)
		}
		switch {
		case r.isUnreadable() && isAmongLatest:
			return nil
		case r.isUnreadable():
			w.s.Warn(fmt.Sprintf("rev %d cannot be read, so earlier transactions are left out", r.Rev))
			return query.ErrEnough
		}

		isShown, err := w.wouldShow(ctx, r)
		if errors.Is(err, engine.ErrDamaged) {
			includeOlder(r.Rev) // writeRecord reports the damage.
			return nil
		}
		if !isShown {
			return err
		}
		includeOlder(r.Rev)
		shown++
		if shown == limit {
			return query.ErrEnough
		}
		return nil
	})
	slices.Reverse(ranges)
	return ranges, err
}

// startOfDefaultBacklog returns the revision at which the last defaultBacklog visible transactions
// begin, whether they are selected or not.
func (w *CommitWriter) startOfDefaultBacklog(ctx context.Context, newest engine.Rev) (engine.Rev, error) {
	start, found := newest, 0
	err := EachVisibleCommit(ctx, w.s, 1, newest, func(r *repair.Record) error {
		start = r.Rev
		found++
		if found == defaultBacklog {
			return query.ErrEnough
		}
		return nil
	})
	return start, err
}

// followRanges follows each range in turn, and finishes the output.
func (w *CommitWriter) followRanges(ctx context.Context, store dbconn.Reader, ranges []revRange) error {
	w.remaining = NoLimit // As in tail -f, the limit applies only to the backlog.
	w.WarnOfGaps(ctx, store, ranges[0].from, cmp.Or(w.request.To, engine.Newest))
	for i, span := range ranges {
		err := w.followRange(ctx, store, span)
		isOld := i < len(ranges)-1
		if isOld && errors.Is(err, engine.ErrDamaged) {
			w.reportDamage(err)
		} else if err != nil {
			return w.End(err)
		}
		store = w.s.DB.Reader() // The database may have been replaced and reopened.
	}
	return w.End(nil)
}

// followRange writes the selected transactions of a range as they are committed. A range that ends
// at 0 has no end.
func (w *CommitWriter) followRange(ctx context.Context, store dbconn.Reader, span revRange) error {
	guard := erasureGuard{path: w.s.Path()}
	var (
		decoder  view.Decoder
		localTx  view.Transaction // the current commit, unless it is from a server
		lookedUp time.Time        // when the history was last found to have the current commit
	)

	// An engine.Commit lacks details that log prints, such as the position for --raw. So decode
	// each local record into localTx as the engine reads it, just before the callback below runs.
	o := local.WatchOptions{Keys: w.filter.keys, Observe: func(p *log.Piece) {
		decoder.Reset()
		decoder.Decode(&localTx, p)
	}}

	return follow(ctx, w.s, store, span.from-1, o, func(store dbconn.Reader, c *remote.Commit) (err error) {
		w.store = store
		r := record{Transaction: &localTx}
		if c.Replaced != nil {
			if r, err = serverRecord(c); err != nil {
				return err
			}
		}

		// A follower that lags can still read a log file that compact --keep 0s has deleted, and
		// must not print its values. So check that the history still has the commit. Once a
		// millisecond is enough, because compact takes longer than that.
		if db, isLocal := store.(*local.DB); isLocal && time.Since(lookedUp) > time.Millisecond {
			if _, err := db.Commit(ctx, c.Rev); errors.Is(err, engine.ErrHistoryGone) {
				return err
			}
			lookedUp = time.Now()
		}

		err = guard.handle(ctx, store, c, func() error {
			r.unerased = c.Writes
			return cmp.Or(w.writeRecord(ctx, r), w.Flush())
		})
		if err == nil && c.Rev == span.to {
			return query.ErrEnough
		}
		return err
	})
}
