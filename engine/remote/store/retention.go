package store

import (
	"context"
	"errors"
	"fmt"
	"time"

	"kvsh/engine"
	"kvsh/engine/history"
	"kvsh/engine/setting"
	"kvsh/engine/syncer"
)

// As in a local database, the first commit of each day removes the history that is older than
// the setting history.keep. A trim cannot be undone and a clock may be wrong, so the age is taken
// from the proven time: the time of a commit that another commit has followed by a day or more.
// After commits on Monday at 9:00 and on Tuesday at 10:00, the proven time is Monday at 9:00.
//
// A server has little memory and no limit on the size of history. So if history.keep is less than a
// day, every 100th commit trims as well, by the client's clock, which the server checks against its
// own.
const (
	oneDay    = 24 * time.Hour
	trimEvery = 100

	// minKeep lets a commit whose answer was lost find itself in the log.
	minKeep = time.Minute

	// provenTimeSetting is a setting that users do not see. It holds the state of provenTime.
	provenTimeSetting = "passed"
)

// A cutoff says how much history a trim removes.
type cutoff struct {
	// The states from before statesBefore are removed from the log.
	statesBefore time.Time

	// The keys that were deleted or had expired by keysEndedBy are removed.
	keysEndedBy time.Time

	// claimedNow is the time that the cutoff was measured from. If the server has not reached it,
	// the client's clock is wrong, and nothing is removed. The zero time skips this check.
	claimedNow time.Time

	// sparesRestored means that the history does not age between a backup and its restore, as in
	// manifest.Manifest.TrimBefore.
	sparesRestored bool
}

// cutoffKeeping returns the cutoff that keeps the period keep before now. The server checks now.
func cutoffKeeping(keep time.Duration, now time.Time) cutoff {
	oldest := now.Add(-keep)
	return cutoff{statesBefore: oldest, keysEndedBy: oldest, claimedNow: now, sparesRestored: true}
}

// trimIfDue runs after t has committed the revision rev. If that is the first commit of a day or a
// 100th one, it checks the server's free space, and trims as described above. It ignores errors,
// because a later commit does the work then.
func (t *tx) trimIfDue(ctx context.Context, rev engine.Rev) {
	s := t.store
	now := s.options.Now()
	previous, stamp := t.stamp, t.stamp.Next(now)
	isNewDay := previous != 0 && !isSameDay(previous, stamp)
	isHundredth := rev%trimEvery == 0
	if !isNewDay && !isHundredth {
		return
	}
	s.warnIfNearlyFull(ctx)

	keep, err := setting.KeepOf(ctx, s)
	if err != nil || keep == setting.Forever {
		return
	}
	keep = max(keep, minKeep)

	if isNewDay {
		proven, err := s.provenTime(ctx, previous, stamp)
		if err == nil && proven.UnixMilli() > 0 {
			_ = s.trim(ctx, cutoffKeeping(keep, proven))
		}
	}
	if isHundredth && keep < oneDay {
		_ = s.trim(ctx, cutoffKeeping(keep, now))
	}
}

func isSameDay(a, b engine.Stamp) bool {
	return a.Time().Truncate(oneDay).Equal(b.Time().Truncate(oneDay))
}

// provenTime returns the proven time, or the start of 1970 if there is none. It first adds the
// stamps of some new commits to the stored evidence, an engine.Passed. That has three times, in
// Unix milliseconds:
//
//	Until   the proven time, or 0
//	Seen    the time of a commit, which becomes Until once another commit is a day later
//	Doubt   0, unless the latest commits are dated before Until; then the earliest of their times
//
// No time counts as proven while there is such a doubt, or while the clock is before Until.
func (s *Store) provenTime(ctx context.Context, stamps ...engine.Stamp) (time.Time, error) {
	text, err := s.backend.Setting(ctx, provenTimeSetting)
	if err != nil {
		return time.Time{}, err
	}

	// If the setting is missing, the evidence stays zero, and no time is proven.
	var evidence engine.Passed
	_, _ = fmt.Sscan(text, &evidence.Until, &evidence.Seen, &evidence.Doubt)

	for _, stamp := range stamps {
		evidence.Add(stamp)
	}
	if len(stamps) > 0 {
		err = s.backend.SetSetting(ctx, provenTimeSetting, fmt.Sprint(evidence.Until, evidence.Seen, evidence.Doubt))
	}
	return evidence.Proven(s.options.Now()), err
}

// Compact removes old history now, even if the server is full. If keep is nil, it removes what the
// first commit of a day would. Otherwise it trusts the clock, and keeps only that much of the log,
// but removes deleted and expired keys only up to the proven time. A keep of 0 has no such limit:
// no overwritten, deleted or expired value stays.
func (s *Store) Compact(ctx context.Context, keep *time.Duration) error {
	if err := s.beginCall(ctx); err != nil {
		return err
	}
	defer s.activeCalls.Done()
	if s.options.ReadOnly {
		return engine.ErrReadOnly
	}

	switch {
	case keep == nil:
		return s.trimAsConfigured(ctx)
	case *keep != 0:
		return s.trimByClock(ctx, *keep)
	}

	err := s.purge(ctx)
	if errors.Is(err, engine.ErrRestoring) {
		return s.purgeUnfinished(ctx)
	}
	return err
}

// trimAsConfigured removes the history that is older than history.keep at the proven time.
func (s *Store) trimAsConfigured(ctx context.Context) error {
	proven, err := s.provenTime(ctx)
	if err != nil {
		return err
	}
	keep, err := setting.KeepOf(ctx, s)
	if err != nil || keep == setting.Forever {
		return err
	}
	return s.trim(ctx, cutoffKeeping(max(keep, minKeep), proven))
}

// trimByClock removes the states that are older than keep by the client's clock. It removes keys
// only up to the proven time, so that a clock that is ahead cannot expire a key early.
func (s *Store) trimByClock(ctx context.Context, keep time.Duration) error {
	proven, err := s.provenTime(ctx)
	if err != nil {
		return err
	}

	oldest := s.options.Now().Add(-keep)
	c := cutoff{statesBefore: oldest, keysEndedBy: oldest}
	if proven.Before(oldest) {
		c.keysEndedBy = proven
	}
	return s.trim(ctx, c)
}

// purge removes all history.
func (s *Store) purge(ctx context.Context) error {
	// A full server may refuse these commits. It then needs the trim all the more, so trim anyway,
	// and report the error afterwards.
	commitErr := s.commitBeforePurge(ctx)

	head, err := s.backend.Head(ctx)
	if err != nil || head.Newest == emptyRev {
		return err
	}
	if err := s.trimTo(ctx, head, head.Newest, cutoff{keysEndedBy: s.options.Now()}); err != nil {
		return err
	}
	if commitErr != nil {
		return fmt.Errorf("the history was removed except for its newest transaction, because %w", commitErr)
	}

	// Redis keeps the bytes of small trimmed entries in its memory until the log is rewritten.
	return s.backend.Rewrite(ctx, nil)
}

// commitBeforePurge puts all old values within the reach of a trim. The log must keep its newest
// transaction, which holds the values that it has overwritten. So the last commit has no changes.
func (s *Store) commitBeforePurge(ctx context.Context) error {
	if err := s.dropLosingValues(ctx); err != nil {
		return err
	}
	return s.update(engine.WithMessage(ctx, "compact"), func(t *tx) error {
		t.commitsIfEmpty = t.Rev() != emptyRev
		return nil
	})
}

// dropLosingValues deletes the values that lost a sync conflict. The descriptions of the conflicts
// stay.
func (s *Store) dropLosingValues(ctx context.Context) error {
	head, err := s.backend.Head(ctx)
	if err != nil {
		return err
	}
	var values []engine.Entry
	conflicts := s.tx(ctx, head).In(history.ConflictFamily)
	for e, err := range conflicts.Scan(engine.Range{Prefix: history.ConflictValuePrefix, KeysOnly: true}) {
		if err != nil {
			return err
		}
		values = append(values, e)
	}

	ctx = engine.WithMessage(ctx, "compact: remove the losing values of conflicts")
	drop := func(part []engine.Entry) error {
		return s.Update(ctx, func(tx engine.Tx) error {
			for _, e := range part {
				if err := tx.In(history.ConflictFamily).Delete(e.Key); err != nil {
					return err
				}
			}
			return nil
		})
	}
	return sendInParts(values, drop, func(engine.Entry) error { return engine.ErrServerTxTooLarge })
}

// trim removes the history before a cutoff.
func (s *Store) trim(ctx context.Context, c cutoff) error {
	head, err := s.backend.Head(ctx)
	if err != nil || head.Newest == emptyRev {
		return err
	}
	if c.sparesRestored {
		pause, err := s.longestPause(ctx, head, c.statesBefore)
		if err != nil {
			return err
		}
		c.statesBefore, c.keysEndedBy = c.statesBefore.Add(-pause), c.keysEndedBy.Add(-pause)
	}

	lastOld, err := s.lastOldRevision(ctx, head, c.statesBefore)
	if err != nil {
		return err
	}
	return s.trimTo(ctx, head, max(lastOld, head.First), c)
}

// longestPause returns the longest time that the history has spent in a backup, among the restores
// after limit. That is the time between a fork and the commit before it.
func (s *Store) longestPause(ctx context.Context, head Head, limit time.Time) (time.Duration, error) {
	if head.Newest < head.First+engine.MinFork {
		return 0, nil
	}
	forks, err := s.forks(ctx, head.First, head.Newest)
	if err != nil {
		return 0, err
	}

	var longest time.Duration
	for _, fork := range forks {
		if !fork.Stamp.Time().After(limit) {
			continue
		}
		saved, err := s.readLog(ctx, fork.Previous(), fork.Previous(), withoutChanges)
		if err != nil {
			return 0, err
		}
		// Another trim may have removed that commit since the head was read.
		if len(saved) > 0 {
			longest = max(longest, fork.Stamp.Time().Sub(saved[0].Stamp.Time()))
		}
	}
	return longest, nil
}

// lastOldRevision reads the log until a commit is dated after limit, and returns the last dated
// revision before that commit, or 0. It skips dates in the future and dates that are out of order,
// so that a wrong clock makes no other commit count as old.
func (s *Store) lastOldRevision(ctx context.Context, head Head, limit time.Time) (engine.Rev, error) {
	var lastOld engine.Commit
	now := s.options.Now()
	for next := head.First; next <= head.Newest; {
		records, err := s.readLog(ctx, next, head.Newest, withoutChanges)
		if err != nil || len(records) == 0 {
			return lastOld.Rev, err
		}

		for _, r := range records {
			if !r.Stamp.Plausible(lastOld.Stamp, now) {
				continue
			}
			if r.Stamp.Time().After(limit) {
				return lastOld.Rev, nil
			}
			lastOld = r.Commit
		}
		next = records[len(records)-1].Rev + 1
	}
	return lastOld.Rev, nil
}

// trimTo is like trim, but makes the log begin at the revision first, regardless of c.statesBefore.
func (s *Store) trimTo(ctx context.Context, head Head, first engine.Rev, c cutoff) error {
	// The keys that an earlier trim has removed are gone already. So do not move Head.Trimmed back,
	// unless it lies in the future.
	if c.keysEndedBy.Before(head.Trimmed) && !head.Trimmed.After(s.options.Now()) {
		c.keysEndedBy = head.Trimmed
	}

	// Settle first writes sync metadata for the unsynced deletes. Otherwise another copy could
	// bring the deleted keys back.
	err := syncer.Settle(ctx, s)
	if errors.Is(err, ErrFull) {
		// Make room by trimming only the log. Sync can also work from the keys, which still include
		// the deleted ones.
		if err := s.backend.Trim(ctx, first, head.Trimmed, c.claimedNow); err != nil {
			return err
		}
		err = syncer.Settle(ctx, s)
	}
	if err != nil {
		return err
	}

	if err := s.backend.Trim(ctx, first, c.keysEndedBy, c.claimedNow); err != nil {
		return err
	}
	return s.trimErasures(ctx)
}
