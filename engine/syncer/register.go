package syncer

import (
	"cmp"

	"kvsh/engine"
)

// A version orders the writes of one key. The greatest version wins in every copy.
//
// The stamp is a hybrid logical clock for that key alone: the time of the writer's clock, or one tick after the version
// that the writer had seen, whichever is later. So a write always beats the writes that it replaces, and a wrong clock
// affects only the keys that were written while it was wrong.
type version struct {
	stamp      engine.Stamp
	tieBreaker uint64 // breaks ties: the ID of the copy that made the write, or a hash of its commit
}

func (v version) compare(other version) int {
	return cmp.Or(cmp.Compare(v.stamp, other.stamp), cmp.Compare(v.tieBreaker, other.tieBreaker))
}

// unknownStamp is the stamp of a write whose note was lost. It loses to every write with a real stamp.
const unknownStamp = engine.Stamp(1)

// timeMask selects the time and the counter of an engine.Stamp. It drops the number of times that the clock was set back,
// which means nothing in another copy.
const timeMask = engine.Stamp(1)<<58 - 1

// A note is the sync metadata for the latest write of a key. The zero note means that nothing is known about the key.
// A note with a zero version and a nonzero seen means that the store has lost the write.
type metadata struct {
	version
	priorStamp engine.Stamp // the newest stamp that the writer had seen; after a loss, the stamp of the lost write
	lostStamp  engine.Stamp // the stamp of a write that this store had lost before it adopted this one; never sent
	rev        engine.Rev   // the revision that holds the write in this store
	deleted    bool         // the write is a tombstone
	expires    int64        // Unix milliseconds; 0: never
	vector     packedVector
}

// isLive reports whether the note describes a value that has not expired at now.
func (meta *metadata) isLive(now int64) bool {
	return meta.stamp != 0 && !meta.deleted && (meta.expires == 0 || meta.expires > now)
}

// hasEnded reports whether the note describes a tombstone, or a value that has expired at now.
func (meta *metadata) isDeletedOrExpired(now int64) bool { return meta.stamp != 0 && !meta.isLive(now) }

// lacksValue reports whether the files of the store hold no value for the write that the note describes. After a restore,
// the note of a tombstone can point to the revision of an expired value.
func (meta *metadata) lacksValue(latest *latestWrite) bool {
	return meta.deleted || latest.rev == 0 || latest.deleted || latest.rev != meta.rev
}

// A latestWrite is the newest write of a key in the files of a store. If the files have none, rev is 0.
type latestWrite struct {
	rev         engine.Rev
	stamp       engine.Stamp
	committerID uint64 // the ID of the copy that committed it
	commitHash  uint64 // a hash of the commit: equal in all copies of the files that contain it
	deleted     bool
	expires     int64 // Unix milliseconds; 0: never
}

// hasValue reports whether the write exists and is not a tombstone. The value may have expired.
func (w *latestWrite) hasValue() bool { return w.rev > 0 && !w.deleted }

// isLive reports whether the write has a value that has not expired at now.
func (w *latestWrite) isLive(now int64) bool {
	return w.hasValue() && (w.expires == 0 || w.expires > now)
}

// A storeState holds the facts about a whole store that the rules in this file depend on, as one transaction sees them.
type storeState struct {
	now              int64      // the store's clock, in Unix milliseconds
	watermark        engine.Rev // every write up to this revision has been given a note
	isWatermarkValid bool       // only writes after the watermark can have made a note out of date
	writer           uint32     // identifies the store in lineages; never 0

	// The writes up to restoredRev were restored from a snapshot with the stamp restoredStamp. Both are known only until the
	// store has a watermark; see setting.RestoreStampKey.
	restoredRev   engine.Rev
	restoredStamp engine.Stamp
}

// clockTolerance is how far, in milliseconds, the clocks of machines that share a store may differ.
const clockTolerance = 60_000

// clockHasReached reports whether the store's clock has reached a time in Unix milliseconds, within clockTolerance.
func (s *storeState) clockHasReached(time int64) bool { return time < s.now+clockTolerance }

// currentNote returns the note that a key should have, given its stored note and its latest write. The result depends only
// on what is in the files, so a store that is rolled back assigns the same versions again.
func (s *storeState) currentMetadata(stored metadata, latest latestWrite) metadata {
	current := s.currentVersion(stored, latest)
	if current != stored {
		current.setParent(&stored, s.writer)
	}
	return current
}

// currentVersion is currentNote, except that it leaves the lineage of a new note empty.
func (s *storeState) currentVersion(stored metadata, latest latestWrite) metadata {
	priorStamp := max(stored.stamp, stored.priorStamp, stored.lostStamp)
	switch {
	case latest.deleted && latest.committerID == 0 && stored.isDeletedOrExpired(s.now):
		// A repair has made up the tombstone, and has dated it by its snapshot. The note knows when the key really ended.
		return stored
	case latest.rev > stored.rev:
		// The key was written here after the note was stored.
		v := s.versionOf(&latest, &stored, priorStamp)
		return metadata{version: v, priorStamp: priorStamp, rev: latest.rev, deleted: latest.deleted, expires: latest.expires}
	case stored.isDeletedOrExpired(s.now):
		// The note outlives the tombstone or the expired value, which compaction may have dropped.
		return stored
	case latest.rev == stored.rev && !latest.deleted:
		return stored
	case latest.hasValue():
		// Damage has destroyed the write and exposed an older value, which must not win anywhere.
		return metadata{version: version{unknownStamp, latest.commitHash}, priorStamp: priorStamp, rev: latest.rev, expires: latest.expires}
	case stored.stamp == 0:
		return stored
	}
	// The value is missing without a tombstone: it was lost, or a wrong clock expired it early. Without a version, the key
	// accepts whatever another copy still has.
	return metadata{priorStamp: priorStamp, rev: latest.rev}
}

// versionOf assigns a version to a write that has no note yet. seen is the newest stamp that the store knew for the key.
func (s *storeState) versionOf(latest *latestWrite, stored *metadata, priorStamp engine.Stamp) version {
	if stored.stamp == 0 && latest.rev <= s.watermark {
		// The write had a note, which was lost. It may have come from another copy long after it was made, so the time of
		// its commit here would let it beat newer writes.
		return version{unknownStamp, latest.commitHash}
	}
	stamp := latest.stamp & timeMask
	if latest.rev <= s.restoredRev {
		stamp = min(stamp, s.restoredStamp&timeMask) // an old backup must not beat the writes that were made since
	}
	if stamp <= priorStamp {
		return version{priorStamp + 1, latest.commitHash} // the clock is behind, but the write must beat what it replaces
	}
	return version{stamp, latest.committerID}
}

// showsStale reports whether readers see an older value of a key that n says was deleted or has expired. Damage can cause
// that. Sync then deletes the value.
func (s *storeState) isResurrectedBy(meta *metadata, latest *latestWrite) bool {
	isVisible := latest.hasValue() && (latest.expires == 0 || latest.expires > s.now)
	return isVisible && latest.rev != meta.rev && meta.isDeletedOrExpired(s.now)
}

// wins reports whether an incoming write replaces the local one. The greater version wins, with one exception. If the sender
// has no value for a write that is still live by the clock here, the sender's clock has expired it early. Adopting the write
// would delete the key, so it has to come from a copy that still has the value.
func (s *storeState) wins(incoming *item, local *metadata) bool {
	expiredEarly := incoming.noValue && incoming.isLive(s.now)
	return incoming.compare(local.version) > 0 && !expiredEarly
}

// adopt turns n, the note of a winning write from another copy, into the note that this store keeps in place of local.
// sameValue says that both writes have the same value.
func (meta *metadata) adopt(local *metadata, sameValue bool) {
	meta.clearLocalKnowledge()

	// The next write here has seen everything that this copy knew. A first write of the same value is left out, so that two
	// copies that imported the same data keep small notes.
	if local.priorStamp != 0 || local.vector != "" || (local.stamp != 0 && !sameValue) {
		meta.addLoser(local)
	}

	// The next write here must also beat a write that this store has lost, which may be newer than n.
	meta.lostStamp = local.lostStamp
	if local.stamp <= unknownStamp {
		meta.lostStamp = local.priorStamp
	}
}
