package store

import (
	"cmp"
	"errors"
	"slices"
	"time"

	"kvsh/engine"
	"kvsh/engine/remote"
)

// This file reads keys by name. A transaction (tx) must see one revision, its snapshot, but the
// server has only the newest version of each key. So a read takes up to three steps:
//
//	1. begin chooses the snapshot, if this is the first read.
//	2. fetch gets the newest versions from the server, and caches them.
//	3. rewindKey replaces a version that is too new with an earlier one from the server's log.
//
// For example, a transaction at revision 10 fetches a key that was written at 4, 12 and 15. Commit
// 15 in the log has the version of 12 as its old version, and commit 12 has the version of 4, which
// is the result.

// maxFetchedBytes is about how much memory a transaction spends on versions that it may read again.
const maxFetchedBytes = 32 << 20

// A versionCache holds the newest versions of keys, as the server had them at some time after the
// transaction began. So a version may be newer than the snapshot, the revision that the transaction
// reads. The maps are indexed by internal key (ikey): the column family, NUL, and the key.
type versionCache struct {
	versions map[string]engine.Entry
	size     int // in bytes

	// first and keysEndedBy are Head.First and Head.Trimmed as of the latest fetch: the oldest
	// revision in the log, and the time up to which deleted and expired keys have been removed.
	first       engine.Rev
	keysEndedBy time.Time

	// tooNew lists the versions that are newer than the snapshot. rewindFetched takes them from
	// there, follows them back through the log, and puts the snapshot's versions in rewound.
	tooNew  []keyAtRev
	rewound map[string]engine.Entry
}

// add caches versions for a transaction that reads revision rev.
func (c *versionCache) add(head Head, versions []engine.Entry, rev engine.Rev) {
	if c.versions == nil {
		c.versions = make(map[string]engine.Entry, len(versions))
		c.rewound = make(map[string]engine.Entry)
	}

	for _, e := range versions {
		c.versions[e.Key] = e
		c.size += cacheCost(&e)
		if e.Rev > rev {
			c.tooNew = append(c.tooNew, keyAtRev{e.Key, e.Rev})
		}
	}
	c.first, c.keysEndedBy = head.First, head.Trimmed
}

// cacheCost returns about how many bytes a cached version takes.
func cacheCost(e *engine.Entry) int { return len(e.Key) + e.Size + entryCost }

func (c *versionCache) isFull() bool { return c.size > maxFetchedBytes }

func (c *versionCache) reset() { *c = versionCache{} }

func (c *versionCache) has(ikey string) bool {
	_, ok := c.versions[ikey]
	return ok
}

// begin chooses the revision that the transaction reads, unless it has one already. An Update puts
// this off until its first operation, so that the keys of its first read arrive in the same round
// trip.
func (t *tx) begin() error { return t.beginWith(nil, NeedAll) }

// beginWith is like begin, but also tries to cache the keys of the first read.
func (t *tx) beginWith(ikeys []string, need Need) error {
	if t.hasBegun || t.beginErr != nil {
		return t.beginErr
	}

	if len(ikeys) > 0 {
		if single := t.prefetch.single; single != "" && !slices.Contains(ikeys, single) {
			ikeys = append(slices.Clip(ikeys), single)
		}
		head, versions, err := t.store.backend.Read(t.ctx, ikeys, need)
		if err == nil && head.First <= head.Newest {
			t.beginAt(head)
			t.fetched.add(head, versions, t.rev)
			return nil
		}
		if isAboutServer(err) && !errors.Is(err, ErrAgain) {
			t.beginErr = remote.BeginError{Err: err}
			return t.beginErr
		}
	}

	// Read the head alone. This is also the fallback if the keys were unreadable, if the log was
	// trimmed past the head during the read, or if the server has lost unacknowledged commits.
	head, err := t.store.backend.Head(t.ctx)
	if err != nil {
		t.beginErr = remote.BeginError{Err: err}
		return t.beginErr
	}
	t.beginAt(head)
	return nil
}

// beginAt makes the newest revision of head the snapshot.
func (t *txCore) beginAt(head Head) {
	t.id = cmp.Or(head.ID, t.store.placeholderID)
	t.rev, t.stamp = head.Newest, head.Stamp
	t.logReadTo = head.Newest
	t.hasBegun = true
	if t.now.IsZero() {
		t.now = t.store.options.Now()
	}
}

// isAboutServer reports whether a read has failed for a reason that reading fewer keys would not
// cure. It is false for a damaged version, for an answer that is too long, and for nil.
func isAboutServer(err error) bool {
	return err != nil && !errors.Is(err, engine.ErrDamaged) && !errors.Is(err, ErrLongAnswer)
}

// fetch makes sure that t.fetched has some keys, and may evict all other keys to make room. With
// NeedFirst, it may leave out all but the first key.
func (t *tx) fetch(ikeys []string, need Need) error {
	if err := t.prefetch.takeError(); err != nil {
		return err
	}
	if err := t.beginWith(ikeys, need); err != nil {
		return err
	}

	missing := slices.DeleteFunc(slices.Clone(ikeys), t.fetched.has)
	if len(missing) == 0 {
		return nil
	}
	if t.fetched.isFull() {
		t.fetched.reset()
		missing = ikeys
	}

	head, versions, err := t.store.backend.Read(t.ctx, missing, need)
	if err != nil {
		return err
	}
	// A server that is behind the snapshot has lost commits.
	if head.Newest < t.rev {
		return ErrReadsLost
	}
	t.fetched.add(head, versions, t.rev)
	return nil
}

// versions returns the versions of some keys at the revision of the transaction.
func (t *tx) versions(ikeys []string) ([]engine.Entry, error) {
	if err := t.beginWith(ikeys, NeedAll); err != nil {
		return nil, err
	}
	return t.versionsAt(t.rev, ikeys)
}

// versionsAt returns the versions of some keys at a revision up to the snapshot. The keys count as
// read.
func (t *tx) versionsAt(rev engine.Rev, ikeys []string) ([]engine.Entry, error) {
	if len(ikeys) == 1 {
		t.resumePrefetch(ikeys[0])
	}
	if err := t.fetch(ikeys, NeedAll); err != nil {
		return nil, err
	}

	versions := make([]engine.Entry, len(ikeys))
	for i, ikey := range ikeys {
		e, err := t.rewindKey(ikey, rev)
		if err != nil {
			return nil, err
		}
		// Record the read, and when the version expires, for the checks of the commit.
		t.reads.keys[ikey] = earlier(t.reads.keys[ikey], expiryOf(&e, t.now))
		versions[i] = e
	}
	return versions, nil
}

// rewindKey follows a fetched key back through the log, and returns its version at revision target.
func (t *tx) rewindKey(ikey string, target engine.Rev) (e engine.Entry, err error) {
	if target == emptyRev {
		// The empty state needs no history.
		return engine.Entry{Key: ikey, Deleted: true}, nil
	}

	// If the snapshot lies on the way, try to jump there.
	e = t.fetched.versions[ikey]
	if target <= t.rev && t.rev < e.Rev {
		e, err = t.skipLaterWrites(e)
		if err != nil {
			return engine.Entry{}, err
		}
	}

	// Go the rest of the way one write at a time.
	for e.Rev > target {
		e, err = t.versionBefore(ikey, e.Rev, target)
		if err != nil {
			return engine.Entry{}, err
		}
	}

	// A key without a version may have been deleted after target, and trimmed with the log.
	hasVersion := e.Rev != 0
	isBeforeLog := target < t.fetched.first
	if !hasVersion && isBeforeLog {
		return engine.Entry{}, historyGoneError(target, t.fetched.first)
	}
	return e, nil
}

// skipLaterWrites returns the snapshot's version of a key in place of a newer version, if it is
// known already or can be found together with the other fetched keys. Otherwise it returns newer.
func (t *tx) skipLaterWrites(newer engine.Entry) (engine.Entry, error) {
	if old, ok := t.snapshotVersions[newer.Key]; ok {
		return old, nil
	}

	if err := t.rewindFetched(); err != nil {
		return engine.Entry{}, err
	}
	if old, ok := t.fetched.rewound[newer.Key]; ok {
		return old, nil
	}
	return newer, nil
}
