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
	needed := t.seen
	for _, ikey := range ikeys {
		if _, isKnown := t.past[ikey]; !isKnown {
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
	waiting, err := t.changedAfter(internalKeys(keys), revs)
	if err != nil || len(waiting) == 0 {
		return 0, err
	}
	t.known = make(map[moment]engine.Entry)
	floor, start, knownBytes := slices.Min(revs), t.windowedBytes, 0
	for rev := t.rev; len(waiting) > 0 && rev > floor; rev-- {
		if size > limit {
			return size, engine.ErrHistoryGone
		}
		for _, wanted := range waiting[rev] {
			e, err := t.before(wanted.ikey, rev, floor)
			size = t.windowedBytes - start
			switch {
			case err != nil:
				return size, err
			case e.Rev > wanted.rev:
				waiting[e.Rev] = append(waiting[e.Rev], wanted)
			case knownBytes <= maxKnownBytes:
				e.Key, e.Value = wanted.ikey, bytes.Clone(e.Value) // The originals would keep the whole transaction in memory.
				t.known[wanted] = e
				knownBytes += e.Size
			}
		}
		delete(waiting, rev)
	}
	return size, nil
}

// changedAfter finds each ikeys[i] that was written after revs[i]. It groups these pairs by the revision of the key's last write.
func (t *tx) changedAfter(ikeys []string, revs []engine.Rev) (map[engine.Rev][]moment, error) {
	changed := make(map[engine.Rev][]moment)
	for part := range slices.Chunk(ikeys, pastPageKeys) {
		versions, err := t.readAhead(part)
		if err != nil {
			return nil, err
		}
		for i, e := range versions {
			if e.Rev > revs[i] {
				changed[e.Rev] = append(changed[e.Rev], moment{part[i], revs[i]})
			}
		}
		revs = revs[len(part):]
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
			records, err := s.b.Log(ctx, revs[0], revs[last], false)
			if err != nil {
				return err
			}
			if len(records) == 0 || records[0].Rev != revs[0] {
				return gone(revs[0], revs[0]+1)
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
