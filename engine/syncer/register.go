package syncer

import (
	"cmp"

	"kvsh/engine"
	"kvsh/engine/history"
)

// Each key is a last-write-wins register. This file has its rules: which version a write gets, and
// which of two writes wins. They compare two things that a store has for a key: its latestWrite,
// and the sync metadata that an earlier sync has stored.

// A version orders the writes of one key. The greatest version wins in every copy.
//
// The stamp is a hybrid logical clock for that key alone: the time of the writer's clock, or one
// tick after the version that the writer had seen, whichever is later. So a write always beats the
// writes that it replaces, and a wrong clock affects only the keys that were written while it was
// wrong.
type version struct {
	stamp      engine.Stamp
	tieBreaker uint64 // the ID of the copy that made the write, or a hash of its commit
}

func (v version) compare(other version) int {
	return cmp.Or(cmp.Compare(v.stamp, other.stamp), cmp.Compare(v.tieBreaker, other.tieBreaker))
}

const (
	// noStamp means that there is no write.
	noStamp = engine.Stamp(0)

	// unknownStamp is the stamp of a write whose metadata was destroyed. It loses to every real
	// stamp.
	unknownStamp = engine.Stamp(1)

	// timeMask selects the time and the counter of an engine.Stamp. It drops the number of times
	// that the clock was set back, which means nothing in another copy.
	timeMask = engine.Stamp(1)<<58 - 1

	// noExpiry is the expiry of a value without a TTL.
	noExpiry = 0

	// noStoreID is the committer of the tombstones that a repair infers from a snapshot, and of the
	// writes to a server before its first sync.
	noStoreID = 0
)

// metadata is the sync metadata for the latest write of a key. It is in one of four states:
//
//	stamp         priorStamp    meaning
//	a real stamp  any           the write is known
//	unknownStamp  any           the key has a write whose real version was destroyed
//	noStamp       a stamp       the write was destroyed, and the store has no value for the key
//	noStamp       noStamp       nothing is known about the key
type metadata struct {
	version

	// priorStamp is the newest stamp that the writer had seen for the key, or noStamp for a first
	// write. If the write was destroyed, it is the stamp of that write.
	priorStamp engine.Stamp

	// destroyedStamp is the stamp of a write that was destroyed in this store before it adopted
	// this one from another copy. It is never sent.
	destroyedStamp engine.Stamp

	// increment is the latest increment of the key that the write builds on, or 0 if there is none.
	// It may be the write itself. Later writes inherit it, so they cannot hide that it was lost.
	increment history.IncrementID

	rev     engine.Rev   // the revision that holds the write in this store
	deleted bool         // the write is a tombstone
	expires int64        // Unix milliseconds, or noExpiry
	vector  packedVector // the version vector, which tells which writes the writer had seen
}

// hasVersion reports whether the metadata describes a write at all.
func (meta *metadata) hasVersion() bool { return meta.stamp != noStamp }

func (meta *metadata) hasExpiry() bool { return meta.expires != noExpiry }

// isLive reports whether the metadata describes a value that has not expired at now.
func (meta *metadata) isLive(now int64) bool {
	return meta.hasVersion() && !meta.deleted && !hasExpired(meta.expires, now)
}

// isDeletedOrExpired reports whether the metadata describes a tombstone, or a value that has
// expired at now.
func (meta *metadata) isDeletedOrExpired(now int64) bool {
	return meta.hasVersion() && !meta.isLive(now)
}

func hasExpired(expires, now int64) bool { return expires != noExpiry && expires <= now }

// lacksValue reports whether the store holds no value for the write that the metadata
// describes. After a restore, the metadata of a tombstone can point to an expired value.
func (meta *metadata) lacksValue(latest *latestWrite) bool {
	return meta.deleted || !latest.hasValue() || latest.rev != meta.rev
}

// A latestWrite is the newest write of a key that a store holds. If it holds none, it is
// the zero latestWrite.
type latestWrite struct {
	rev         engine.Rev
	stamp       engine.Stamp
	committerID uint64 // the ID of the copy that committed it, or noStoreID
	commitHash  uint64 // equal in all copies that contain the commit
	deleted     bool
	expires     int64 // Unix milliseconds, or noExpiry
}

// hasValue reports whether the write exists and is not a tombstone. The value may have expired.
func (w *latestWrite) hasValue() bool { return w.rev > 0 && !w.deleted }

// isLive reports whether the write has a value that has not expired at now.
func (w *latestWrite) isLive(now int64) bool { return w.hasValue() && !hasExpired(w.expires, now) }

// isRepairTombstone reports whether the write is a tombstone that a repair has added because its
// snapshot lacks the key.
func (w *latestWrite) isRepairTombstone() bool { return w.deleted && w.committerID == noStoreID }

// isSourceOf reports whether v was derived from this write, rather than merged from another copy.
func (w *latestWrite) isSourceOf(v version) bool {
	return v == version{w.stamp & timeMask, w.committerID} || v.tieBreaker == w.commitHash
}

// A storeState holds the facts about a whole store that the rules in this file depend on, as one
// transaction sees them.
type storeState struct {
	now    int64  // the store's clock, in Unix milliseconds
	writer uint32 // identifies the store in version vectors; never 0

	// watermark is the sync watermark: every write up to this revision has been given metadata. If
	// it is valid, only later writes can have made any metadata out of date.
	watermark        engine.Rev
	isWatermarkValid bool

	// The writes up to restoredRev were restored from a snapshot with the stamp restoredStamp.
	// Releases up to 1.2.0 gave such writes new stamps on a server, and saved the old one under
	// setting.RestoreStampKey. Both fields are set only until the store has a watermark.
	restoredRev   engine.Rev
	restoredStamp engine.Stamp
}

// clockTolerance is how far, in milliseconds, the clocks of machines that share a store may differ.
const clockTolerance = 60_000

// clockHasReached reports whether the store's clock has reached a time in Unix milliseconds, within
// clockTolerance.
func (s *storeState) clockHasReached(time int64) bool { return time < s.now+clockTolerance }

// currentMetadata returns the metadata that a key should have, given its stored metadata and its
// latest write. A new version is derived only from what the store holds, so a store that is rolled
// back assigns the same versions again.
func (s *storeState) currentMetadata(stored metadata, latest latestWrite) metadata {
	if s.isUpToDate(&stored, &latest) {
		return stored
	}

	current := metadata{priorStamp: max(stored.stamp, stored.priorStamp, stored.destroyedStamp), rev: latest.rev}
	switch {
	case latest.rev > stored.rev:
		// The key was written here after the metadata was stored.
		current.version = s.versionOf(&latest, &stored, current.priorStamp)
		current.deleted = latest.deleted
		current.expires = latest.expires
	case latest.hasValue():
		// Damage has destroyed the write and exposed an older value, which must not win anywhere.
		current.version = version{unknownStamp, latest.commitHash}
		current.expires = latest.expires
	default:
		// The value is missing without a tombstone: it was destroyed, or a wrong clock expired it
		// early. Without a version, the key accepts whatever another copy still has.
		current.version = version{stamp: noStamp}
	}
	current.setParent(&stored, s.writer)
	return current
}

// isUpToDate reports whether the stored metadata of a key still holds.
func (s *storeState) isUpToDate(stored *metadata, latest *latestWrite) bool {
	hasNewerWrite := latest.rev > stored.rev
	if stored.isDeletedOrExpired(s.now) {
		// The metadata outlives the tombstone or the expired value, which compaction may have
		// dropped. It also outranks the tombstone of a repair, which has the revision and time of
		// the repair's snapshot, and not of the real delete.
		return !hasNewerWrite || latest.isRepairTombstone()
	}
	if hasNewerWrite {
		return false
	}

	isWriteIntact := latest.rev == stored.rev && !latest.deleted
	agreeOnNoValue := !stored.hasVersion() && !latest.hasValue()
	return isWriteIntact || agreeOnNoValue
}

// versionOf assigns a version to a write that has no metadata yet. priorStamp is the newest stamp
// that the store knew for the key.
func (s *storeState) versionOf(latest *latestWrite, stored *metadata, priorStamp engine.Stamp) version {
	isMetadataDestroyed := !stored.hasVersion() && latest.rev <= s.watermark
	if isMetadataDestroyed {
		// The write may have come from another copy long after it was made, so the time of its
		// commit here would let it beat newer writes.
		return version{unknownStamp, latest.commitHash}
	}

	stamp := latest.stamp & timeMask
	if latest.rev <= s.restoredRev {
		// An old backup must not beat the writes that were made since.
		stamp = min(stamp, s.restoredStamp&timeMask)
	}
	if stamp <= priorStamp {
		// The clock is behind, but the write must beat what it replaces.
		return version{priorStamp + 1, latest.commitHash}
	}
	return version{stamp, latest.committerID}
}

// isResurrected reports whether readers see an older value of a key that meta says was deleted or
// has expired. Damage can cause that. Sync then deletes the value.
func (s *storeState) isResurrected(meta *metadata, latest *latestWrite) bool {
	showsOtherWrite := latest.isLive(s.now) && latest.rev != meta.rev
	return showsOtherWrite && meta.isDeletedOrExpired(s.now)
}

// wins reports whether an incoming write replaces the local one. The greater version wins, with one
// exception. If the sender has no value for a write that is still live by the clock here, the
// sender's clock has expired it early. Adopting the write would delete the key, so it has to come
// from a copy that still has the value.
func (s *storeState) wins(incoming *item, local *metadata) bool {
	expiredEarly := incoming.noValue && incoming.isLive(s.now)
	return incoming.compare(local.version) > 0 && !expiredEarly
}

// adopt turns meta, the metadata of a winning write from another copy, into the metadata that this
// store keeps in place of local. sameValue says that both writes have the same value.
func (meta *metadata) adopt(local *metadata, sameValue bool) {
	meta.clearLocalKnowledge()

	// The next write here has seen everything that this copy knew. A first write of the same value
	// is left out, so that two copies that imported the same data keep their metadata small.
	knowsOtherWrites := !local.isFirstWrite() || local.vector != ""
	replacesValue := local.hasVersion() && !sameValue
	if knowsOtherWrites || replacesValue {
		meta.addLoser(local)
	}

	// The next write here must also beat a write that was destroyed in this store, which may be
	// newer than the adopted one.
	meta.destroyedStamp = local.destroyedStamp
	if !local.hasKnownStamp() {
		meta.destroyedStamp = local.priorStamp
	}
}
