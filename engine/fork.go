package engine

import (
	"fmt"
	"time"
)

// A restore takes a database back to a backup. The lost database may have made more commits, and
// callers may remember their revisions, as for watch --after or --if-rev. So the restored database
// must not use these numbers again. It skips them with a fork: a commit without writes whose
// revision is far above the previous one.
//
//	lost database      1  2  3  4  5
//	backup             1  2  3
//	restored database  1  2  3        1000412  1000413 ...
//	                                  the fork
//
// Code that steps from a commit to the one before it must use Commit.Previous. Versions need no
// such care, because no key is written at a skipped revision: reading at rev-1 gives the state
// before the commit rev, even if that is a fork.

// MinFork is the smallest distance between a fork and the commit before it.
const MinFork Rev = 1_000_000

// ForkAfter returns the revision of the fork for a backup that ends with the given revision and
// stamp, and is restored at the time now. It allows for MinFork lost commits, as etcd's
// --bump-revision does, and for one more in each millisecond since the stamp. The time also makes
// two restores of one backup differ. Rounding the result would undo that.
func ForkAfter(rev Rev, stamp Stamp, now time.Time) Rev {
	if stamp == 0 {
		return rev + MinFork // A database without commits has no time to count from.
	}
	return rev + MinFork + Rev(max(now.UnixMilli()-stamp.millis(), 0))
}

// Previous returns the revision of the commit before c, or 0 if there is none.
func (c *Commit) Previous() Rev { return c.Rev - 1 - c.Skipped }

// Skips reports whether c is a fork that has skipped the revision rev.
func (c *Commit) Skips(rev Rev) bool { return c.Previous() < rev && rev < c.Rev }

// CheckState returns a *SkippedError if c has skipped rev, because the caller then means a state of
// the lost database. The exception is the revision just below c, which stands for the state before c.
func (c *Commit) CheckState(rev Rev) error {
	if c.Skips(rev) && rev != c.Rev-1 {
		return &SkippedError{Rev: rev, Previous: c.Previous(), Fork: c.Rev}
	}
	return nil
}

// A SkippedError means that a fork has skipped a revision. It is an ErrHistoryGone.
type SkippedError struct {
	Rev      Rev // the revision that was asked for
	Previous Rev // the last revision before the fork
	Fork     Rev
}

func (e *SkippedError) Error() string {
	return fmt.Sprintf("no revision %d: the database was restored to revision %d, and continues at %d", e.Rev, e.Previous, e.Fork)
}

func (e *SkippedError) Unwrap() error { return ErrHistoryGone }
