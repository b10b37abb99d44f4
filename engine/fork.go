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

// ForkAuthor is the author of every fork.
const ForkAuthor = "kvsh restore"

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
		return &SkippedError{Rev: rev, Previous: c.Previous(), Fork: c.Rev, mayBeLost: c.isPlaceholder()}
	}
	return nil
}

// StateOf returns the revision whose state rev stands for, or the error of CheckState.
func (c *Commit) StateOf(rev Rev) (Rev, error) {
	if err := c.CheckState(rev); err != nil {
		return 0, err
	}
	if c.Skips(rev) && !c.isPlaceholder() {
		return c.Previous(), nil
	}
	return rev, nil
}

// isPlaceholder reports whether c skips revisions without being a fork. A repair writes such a commit
// for a lost part of the log that had a fork somewhere, so keys may be written at those revisions.
func (c *Commit) isPlaceholder() bool { return c.Skipped > 0 && c.Author != ForkAuthor }

// A SkippedError means that a fork has skipped a revision. It is an ErrHistoryGone.
type SkippedError struct {
	Rev      Rev // the revision that was asked for
	Previous Rev // the last revision before the fork
	Fork     Rev

	mayBeLost bool // Fork is a placeholder
}

func (e *SkippedError) Error() string {
	if e.mayBeLost {
		return fmt.Sprintf("revision %d cannot be read: a repair has lost the log of revisions %d to %d, some of which a restore has skipped",
			e.Rev, e.Previous+1, e.Fork)
	}
	return fmt.Sprintf("no revision %d: the database was restored to revision %d, and continues at %d", e.Rev, e.Previous, e.Fork)
}

func (e *SkippedError) Unwrap() error { return ErrHistoryGone }
