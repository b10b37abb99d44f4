package store

import (
	"context"
	"fmt"
	"strings"

	"kvsh/engine"
)

// A restored database skips revisions with a fork; see engine.ForkAfter. In the log of a server, a
// fork is a record without changes, whose ID says how many revisions it skips, as in "skips-999999".

const forkIDPrefix = "skips-"

// restoredID returns the ID for the record of a commit in a backup, which has no transaction IDs.
func restoredID(c *engine.Commit) string {
	if c.Skipped == 0 {
		return "-"
	}
	return fmt.Sprint(forkIDPrefix, c.Skipped)
}

// readLog is like Backend.Log, but knows forks. If the whole range lies among the revisions that a
// fork has skipped, it returns that fork.
func (s *Store) readLog(ctx context.Context, from, to engine.Rev, changes bool) ([]Record, error) {
	records, err := s.backend.Log(ctx, from, to, changes)
	mayBeSkipped := err == nil && len(records) == 0 && to != engine.Newest
	if mayBeSkipped {
		records, err = s.backend.Log(ctx, from, engine.Newest, withoutChanges)
		records = records[:min(len(records), 1)]
	}

	for i := range records {
		if count, isFork := strings.CutPrefix(records[i].ID, forkIDPrefix); isFork {
			records[i].Skipped = min(engine.Rev(Number(count)), records[i].Rev-1)
		}
	}
	if mayBeSkipped && len(records) > 0 && !records[0].Skips(to) {
		return nil, err
	}
	return records, err
}

// Forks implements history.ForkLister.
func (t *tx) Forks(after, upTo engine.Rev) ([]engine.Commit, error) {
	return t.store.forks(t.ctx, after, upTo)
}

// forks returns the forks that have or skip a revision in (after, upTo], oldest first. A fork spans
// at least engine.MinFork revisions, so it is enough to read the log at that distance.
func (s *Store) forks(ctx context.Context, after, upTo engine.Rev) (forks []engine.Commit, err error) {
	for after < upTo {
		records, err := s.readLog(ctx, after+1, upTo, withoutChanges)
		if err != nil || len(records) == 0 {
			return forks, err
		}
		for _, r := range records {
			if r.Skipped > 0 {
				forks = append(forks, r.Commit)
			}
			after = r.Rev
		}
		if after < upTo {
			after = min(after+engine.MinFork, upTo) - 1
		}
	}
	return forks, nil
}
