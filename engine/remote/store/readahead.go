package store

import (
	"bytes"
	"context"
	"slices"

	"kvsh/engine"
)

// Sync asks for thousands of versions and commits, one at a time. On a server, each of them would
// cost a round trip. The methods in this file read them in bulk beforehand.
//
// A tx (a transaction) reads one revision, its snapshot. The server has only the newest version of
// each key, so earlier versions come from the log. The tx keeps them in three caches:
//
//	fetched            the newest versions, which may be newer than the snapshot
//	snapshotVersions   the snapshot's version of each key that was written later; catchUp fills it
//	oldVersions        versions from before the snapshot, for VersionAt
//
// A key is given as a pair of a column family and a name. An internal key (ikey) joins the two.

const (
	// pastPageKeys is how many keys ReadPast fetches in one call. Their values may be large.
	pastPageKeys = 200

	// maxOldVersionBytes is about how many bytes of values ReadPast caches. VersionAt looks up the
	// others by itself.
	maxOldVersionBytes = 2 * maxFetchedBytes

	// maxCommitDistance is how far apart two revisions may be for ReadCommits to fetch both in one
	// call, with all commits between them.
	maxCommitDistance = 10
)

// ReadAhead implements history.Reader. It caches the snapshot's versions of some keys. Unlike with
// Prefetch, the keys count as read, so a later write to one of them is a conflict.
func (t *tx) ReadAhead(keys [][2]string) error {
	_, err := t.readAhead(internalKeys(keys))
	return err
}

// readAhead returns the snapshot's versions of some keys. It suits many keys that others are
// writing meanwhile: it reads the log forward once, whereas going back from each changed key would
// read the same commits many times.
func (t *tx) readAhead(ikeys []string) ([]engine.Entry, error) {
	if err := t.fetch(ikeys, NeedAll); err != nil {
		return nil, err
	}

	newestNeeded := t.logReadTo
	for _, ikey := range ikeys {
		if _, isCached := t.snapshotVersions[ikey]; !isCached {
			newestNeeded = max(newestNeeded, t.fetched.versions[ikey].Rev)
		}
	}
	if err := t.catchUp(newestNeeded); err != nil {
		return nil, err
	}
	return t.versions(ikeys)
}

// ReadPast caches the version of keys[i] at revs[i] for VersionAt, and returns how many bytes of
// the log it has read. If it needs more than limit bytes, the error is engine.ErrHistoryGone. The
// keys count as read. Package syncer calls it.
func (t *tx) ReadPast(keys [][2]string, revs []engine.Rev, limit int) (size int, err error) {
	lastWrites, targets, err := t.writtenAfter(internalKeys(keys), revs)
	if err != nil || len(lastWrites) == 0 {
		return 0, err
	}

	t.oldVersions = make(map[keyAtRev]engine.Entry)
	cachedBytes := 0
	cacheIfAtTarget := func(i int, version engine.Entry) (wantsOlder bool, err error) {
		if version.Rev > targets[i] {
			return true, nil
		}
		if cachedBytes <= maxOldVersionBytes {
			// The original key and value would keep their whole commit in memory.
			version.Key, version.Value = lastWrites[i].ikey, bytes.Clone(version.Value)
			t.oldVersions[keyAtRev{version.Key, targets[i]}] = version
			cachedBytes += version.Size
		}
		return false, nil
	}

	// rewind follows all keys back through the log together, so that it reads no commit twice.
	bytesBefore := t.logBytesRead
	err = t.rewind(lastWrites, slices.Min(revs), limit, cacheIfAtTarget)
	return t.logBytesRead - bytesBefore, err
}

// writtenAfter selects each ikeys[i] that was written between revs[i] and the snapshot. The other
// keys need nothing from the log. For each selected key, it returns the last write and revs[i].
func (t *tx) writtenAfter(ikeys []string, revs []engine.Rev) (lastWrites []keyAtRev, targets []engine.Rev, err error) {
	for start := 0; start < len(ikeys); start += pastPageKeys {
		page := ikeys[start:min(start+pastPageKeys, len(ikeys))]
		versions, err := t.readAhead(page)
		if err != nil {
			return nil, nil, err
		}

		for i, version := range versions {
			target := revs[start+i]
			if version.Rev > target {
				lastWrites = append(lastWrites, keyAtRev{page[i], version.Rev})
				targets = append(targets, target)
			}
		}
	}
	return lastWrites, targets, nil
}

// ReadCommits is like Commit for many revisions. It returns the commits in order, and leaves out
// the revisions that the log does not have. Package syncer calls it.
func (s *Store) ReadCommits(ctx context.Context, revs []engine.Rev) (commits []engine.Commit, err error) {
	pending := slices.Compact(slices.Sorted(slices.Values(revs)))
	err = s.view(ctx, func(_ *tx, head Head) error {
		isOutsideLog := func(rev engine.Rev) bool { return rev < head.First || rev > head.Newest }
		pending = slices.DeleteFunc(pending, isOutsideLog)

		for len(pending) > 0 {
			records, err := s.readCommitRange(ctx, pending[0], endOfCluster(pending))
			if err != nil {
				return err
			}
			for _, record := range records {
				if len(pending) > 0 && record.Rev == pending[0] {
					commits = append(commits, record.Commit)
					pending = pending[1:]
				}
			}
		}
		return nil
	})
	return commits, err
}

// endOfCluster returns the last of some sorted revisions that is worth reading in one call with the
// first. For 5, 9, 15, 40 and 41, that is 15, because 40 is too far from it.
func endOfCluster(revs []engine.Rev) engine.Rev {
	end := revs[0]
	for _, rev := range revs[:min(len(revs), maxWindowCommits)] {
		if rev-end > maxCommitDistance {
			break
		}
		end = rev
	}
	return end
}
