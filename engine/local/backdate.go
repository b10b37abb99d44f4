package local

import (
	"context"
	"fmt"
	"math/rand/v2"
	"time"

	"kvsh/engine"
	"kvsh/engine/disk/manifest"
	"kvsh/engine/setting"
)

// A commit is normally dated by the clock. This file lets a caller give it an earlier date, for
// example to import old data with its history. The date goes into the commit's engine.Stamp, which
// consists of a time in milliseconds and, in the lowest 16 bits, a counter that orders the commits
// within one millisecond.

// byTheClock is the commit time of a commit that is not backdated.
var byTheClock time.Time

// A TooEarlyError means that a commit cannot have the time that the option CommitTime asks for.
type TooEarlyError struct {
	Time   time.Time
	Newest time.Time // the time of the newest revision; zero if history.keep is the obstacle
}

func (e *TooEarlyError) Error() string {
	const layout = time.DateTime + ".999"
	asked := e.Time.Local().Format(layout)
	if e.Newest.IsZero() {
		return fmt.Sprintf("%s is older than %s allows", asked, setting.Keep)
	}
	return fmt.Sprintf("%s is before the newest revision (%s)", asked, e.Newest.Local().Format(layout))
}

// CheckCommitTime returns a *TooEarlyError if the next commit could not be dated t. It is meant for dry runs, since a commit
// checks its own time under the write lock.
func (db *DB) CheckCommitTime(ctx context.Context, t time.Time) error {
	_, newest, err := db.Newest(ctx)
	if err != nil {
		return err
	}
	return db.viewCore(ctx, func(core *txCore) error {
		return checkCommitTime(core.base.Man, newest, t, core.now)
	})
}

// checkCommitTime returns a *TooEarlyError if a commit cannot be dated t. The date must not be
// before newest, the stamp of the previous commit, because a step back would count as a correction
// of the clock and make searches by time ambiguous. Nor may it be so old that retention would
// remove the commit at once.
func checkCommitTime(man *manifest.Manifest, newest engine.Stamp, t, now time.Time) error {
	if t.Before(newest.Time()) {
		return &TooEarlyError{Time: t, Newest: newest.Time()}
	}
	if trimsByAge(man) && now.Sub(t) > keepIn(man) {
		return &TooEarlyError{Time: t}
	}
	return nil
}

// nextStamp returns the stamp for the commit that follows newest. The stamp has the time t, or is
// based on now if t is byTheClock.
func nextStamp(man *manifest.Manifest, newest engine.Stamp, t, now time.Time) (engine.Stamp, error) {
	if t.IsZero() {
		return newest.Next(now), nil
	}
	if err := checkCommitTime(man, newest, t, now); err != nil {
		return 0, err
	}
	return withRandomStep(newest.Next(t)), nil
}

// withRandomStep advances the counter of a stamp by a random amount, and keeps its time.
//
// Backups and sync identify a commit by its revision and stamp. A clock rarely repeats a millisecond, but a user who restores
// a snapshot and imports a corrected file gives the same revision the same date again.
func withRandomStep(stamp engine.Stamp) engine.Stamp {
	// The counter must not overflow into the time. So a step takes only part of the remaining room, and the last quarter of
	// the counter is left for steps of 1, which is enough for 16,000 more commits with this date.
	const maxCounter = 3 << 14
	room := max(maxCounter-int(uint16(stamp)), 0)
	return stamp + engine.Stamp(rand.N(room/4+1))
}
