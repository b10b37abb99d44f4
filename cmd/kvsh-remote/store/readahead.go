package store

import (
	"bytes"
	"context"
	"slices"

	"kvsh/engine"
)

// ReadAhead implements history.Reader. Unlike with Prefetch, the keys count as read.
func (t *tx) ReadAhead(keys [][2]string) error {
	_, err := t.readAhead(internalKeys(keys))
	return err
}

func internalKeys(keys [][2]string) []string {
	ikeys := make([]string, len(keys))
	for i, k := range keys {
		ikeys[i] = k[0] + "\x00" + k[1]
	}
	return ikeys
}

// readAhead is like versions, for a transaction that reads many keys while others write them. It follows the log as a scan does,
// because going back from each changed key would read the same transactions many times.
func (t *tx) readAhead(ikeys []string) ([]engine.Entry, error) {
	if err := t.fetch(ikeys, NeedAll); err != nil {
		return nil, err
	}
	needed := t.logReadTo
	for _, ikey := range ikeys {
		if _, isKnown := t.snapshotVersions[ikey]; !isKnown {
			needed = max(needed, t.fetched.versions[ikey].Rev)
		}
	}
	if err := t.catchUp(needed); err != nil {
		return nil, err
	}
	return t.versions(ikeys)
}

const (
	pastPageKeys  = 200                 // keys that ReadPast fetches in one call; their values may be large
	maxKnownBytes = 2 * maxFetchedBytes // of old values that ReadPast keeps; VersionAt looks up the others by itself
)

// ReadPast fetches the version of keys[i] at revs[i] for VersionAt. It follows all keys back through the log together, so that it
// reads no transaction twice, and returns how many bytes of the log it has read. If it needs more than limit, the error is
// engine.ErrHistoryGone. The keys count as read. Package syncer calls it.
func (t *tx) ReadPast(keys [][2]string, revs []engine.Rev, limit int) (size int, err error) {
	starts, err := t.changedAfter(internalKeys(keys), revs)
	if err != nil || !slices.ContainsFunc(starts, func(m keyAtRev) bool { return m.rev > 0 }) {
		return 0, err
	}
	t.oldVersions = make(map[keyAtRev]engine.Entry)
	start, knownBytes := t.windowedBytes, 0
	err = t.rewind(starts, slices.Min(revs), limit, func(i int, e engine.Entry) (bool, error) {
		if e.Rev <= revs[i] && knownBytes <= maxKnownBytes {
			e.Key, e.Value = starts[i].ikey, bytes.Clone(e.Value) // The originals would keep the whole transaction in memory.
			t.oldVersions[keyAtRev{e.Key, revs[i]}] = e
			knownBytes += e.Size
		}
		return e.Rev > revs[i], nil
	})
	return t.windowedBytes - start, err
}

// changedAfter returns the last write of each ikeys[i] that was written after revs[i], and a zero keyAtRev for each other key.
func (t *tx) changedAfter(ikeys []string, revs []engine.Rev) ([]keyAtRev, error) {
	changed := make([]keyAtRev, len(ikeys))
	i := 0
	for part := range slices.Chunk(ikeys, pastPageKeys) {
		versions, err := t.readAhead(part)
		if err != nil {
			return nil, err
		}
		for _, e := range versions {
			if e.Rev > revs[i] {
				changed[i] = keyAtRev{ikeys[i], e.Rev}
			}
			i++
		}
	}
	return changed, nil
}

// maxCommitGap is how far apart two revisions may be for ReadCommits to fetch both in one call, with all that lies between them.
const maxCommitGap = 10

// ReadCommits is like Commit for many revisions. It leaves out the revisions that the log does not have. Package syncer calls it.
func (s *Store) ReadCommits(ctx context.Context, revs []engine.Rev) (commits []engine.Commit, err error) {
	revs = slices.Compact(slices.Sorted(slices.Values(revs)))
	err = s.view(ctx, func(_ *tx, head Head) error {
		revs = slices.DeleteFunc(revs, func(rev engine.Rev) bool { return rev < head.First || rev > head.Newest })
		for len(revs) > 0 {
			last := 0
			for last+1 < min(len(revs), maxWindowRevs) && revs[last+1]-revs[last] <= maxCommitGap {
				last++
			}
			records, err := s.backend.Log(ctx, revs[0], revs[last], false)
			if err != nil {
				return err
			}
			if len(records) == 0 || records[0].Rev != revs[0] {
				return historyGoneError(revs[0], revs[0]+1)
			}
			for _, r := range records {
				if len(revs) > 0 && r.Rev == revs[0] {
					commits, revs = append(commits, r.Commit), revs[1:]
				}
			}
		}
		return nil
	})
	return commits, err
}
