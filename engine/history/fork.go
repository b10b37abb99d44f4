package history

import (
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
		Author: "kvsh restore", Message: fmt.Sprintf("continues from revision %d", previous),
	}
}

// Forks calls ForkLister.Forks, if the store may have a fork.
func Forks(tx engine.Tx, after, upTo engine.Rev) ([]engine.Commit, error) {
	lister, ok := tx.(ForkLister)
	if !ok || tx.Rev() < engine.MinFork {
		return nil, nil
	}
	return lister.Forks(after, upTo)
}

// checkNotSkipped returns an *engine.SkippedError if a fork has skipped one of the revisions. The
// caller would otherwise take a commit of the lost database for one of this database.
func checkNotSkipped(tx Tx, revs ...engine.Rev) error {
	for _, rev := range revs {
		if rev == 0 || rev > tx.Rev() {
			continue
		}
		forks, err := Forks(tx, rev-1, rev)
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
