package repair

import (
	"bytes"
	"encoding/binary"
	"errors"
	"slices"

	"kvsh/engine"
	"kvsh/engine/disk/log"
	"kvsh/engine/disk/table"
	"kvsh/engine/disk/view"
	"kvsh/engine/history"
)

// This file keeps a repair from misleading the next sync with another database.
//
// Package syncer resolves conflicts by last write wins. It stores two things as ordinary keys in
// the reserved column family history.SyncFamily, so damage can destroy them like any other data:
//
//   - The sync metadata says for each synced key when it was originally written or deleted.
//   - The sync watermark, under the key history.NotedKey, is the revision up to which syncer has
//     written that metadata.

// The value of the sync watermark has three big-endian numbers:
//
//	offset  size  field
//	0       8     the revision
//	8       8     the copy ID of the database that wrote this value
//	16      8     the time of syncer's last commit
const (
	watermarkRevSize = 8
	watermarkSize    = 24
)

func watermarkKey() []byte { return table.AppendKey(nil, history.SyncFamily, history.NotedKey) }

// syncFamilyQuery selects the sync metadata and the sync watermark. Its lower bound is the prefix
// of all their internal keys.
func syncFamilyQuery() table.Query {
	return table.Query{
		Lo: table.AppendKey(nil, history.SyncFamily, ""),
		Hi: table.AppendKey(nil, history.SyncFamily, "\xff"),
	}
}

// resetSyncWatermark writes a new sync watermark if the damage may have destroyed the latest one.
// If a value was written after the watermark and has no metadata, a sync treats it as a new local
// write, and dates it by the commit that stored it. So with too low a watermark, an old value that
// came from a peer and has lost its metadata could win over a newer one.
func (b *builder) resetSyncWatermark() error {
	repaired := b.tables.viewAll()
	defer repaired.Release()
	end := b.log.end

	surviving, _, err := repaired.Get(watermarkKey(), table.Newest)
	if err != nil {
		return err
	}
	if surviving.Rev == end.Rev {
		// No later watermark can have existed.
		return nil
	}

	// A loss of transactions after the end does not count, because it leaves the database exactly
	// as it was at the end.
	losses := filterLosses(b.losses, func(l *Loss) bool { return !l.isFromEarlierRepair && l.First <= end.Rev })
	isLost, err := b.mayHaveLostWatermark(repaired, surviving.Rev, losses)
	if err != nil || !isLost {
		return err
	}

	// The new watermark is the last damaged revision. A later write without metadata was made in
	// this database, and must keep its time in order to win.
	var lastLost engine.Rev
	for _, l := range losses {
		lastLost = max(lastLost, l.Last)
	}
	return b.writeSyncWatermark(min(lastLost, end.Rev))
}

// mayHaveLostWatermark reports whether the losses may include a later sync watermark than the
// surviving one. survivingRev is the revision that wrote the surviving watermark, or 0 if none has
// survived.
func (b *builder) mayHaveLostWatermark(repaired *view.Base, survivingRev engine.Rev, losses []*Loss) (bool, error) {
	if b.db.isUnopenable && survivingRev == 0 {
		// Nothing may be left of a truncated snapshot file to show that the database was synced.
		return true, nil
	}

	key := watermarkKey()
	lossesOfKey := filterLosses(losses, func(l *Loss) bool {
		return !l.isRecovered() && l.Last > survivingRev && l.Has(key)
	})
	if len(lossesOfKey) == 0 {
		return false, nil
	}

	// A database that was never synced had no watermark to lose. So look for a key of syncer, first
	// in the bounds of the lost ranges and then in the tables.
	if slices.ContainsFunc(lossesOfKey, hasBoundInSyncFamily) {
		return true, nil
	}
	err := scan(b.ctx, repaired, syncFamilyQuery(), func(*table.Version) error { return log.ErrStop })
	if errors.Is(err, log.ErrStop) {
		return true, nil
	}
	return false, err
}

// hasBoundInSyncFamily reports whether the first or the last key of a loss is in
// history.SyncFamily.
func hasBoundInSyncFamily(l *Loss) bool {
	prefix := syncFamilyQuery().Lo
	return bytes.HasPrefix(l.lo, prefix) || bytes.HasPrefix(l.hi, prefix)
}

// writeSyncWatermark sets the sync watermark to rev, as a write of the last commit. It removes that
// key from the lost keys of the plan, because the key no longer falls back to an older value.
func (b *builder) writeSyncWatermark(rev engine.Rev) error {
	b.plan.Lost = slices.DeleteFunc(b.plan.Lost, func(lost LostKey) bool {
		return lost.Family == history.SyncFamily && lost.Key == history.NotedKey
	})

	// The copy ID and the time stay 0, so that syncer distrusts the metadata and looks at all keys.
	value := make([]byte, watermarkSize)
	binary.BigEndian.PutUint64(value, uint64(rev))

	end := b.log.end
	watermark := table.Version{Key: watermarkKey(), Rev: end.Rev, Stamp: end.Stamp, Value: value, Size: len(value)}
	return b.tables.writeNewRun(func(add func(*table.Version) error) error { return add(&watermark) })
}

// syncWatermark returns the revision up to which no write in a snapshot still needs sync metadata.
// If the database was never synced, that is the revision of the snapshot.
func (s *sourceSnapshot) syncWatermark() (engine.Rev, error) {
	var watermark table.Version
	isSynced, err := s.Get(watermarkKey(), s.rev(), &watermark)
	if !isSynced || len(watermark.Value) < watermarkRevSize {
		return s.rev(), err
	}
	// NotedUpTo decodes the revision. It returns 0 for a watermark that a repair has written.
	return view.NotedUpTo(watermark.Value), err
}

// addUpdatedSyncMetadata copies the sync metadata that was updated when the snapshot was saved.
//
// A snapshot has no tombstones. So if a key was deleted after the last sync, saving a snapshot
// writes that delete into the key's metadata, which keeps its revision and its stamp:
//
//	database  metadata at revision 5: "k was written"    tombstone of k at revision 8
//	snapshot  metadata at revision 5: "k was deleted"    no version of k
//
// If the database loses the tombstone and keeps its own metadata, a sync would bring the key back.
// So the snapshot's metadata is added as a newer version, at the revision of the snapshot.
func (r *refill) addUpdatedSyncMetadata(add func(*table.Version) error) error {
	s := r.snapshot
	return table.Each(r.ctx, s.Iter(syncFamilyQuery()), func(saved *table.Version) error {
		ours, hasOurs, err := r.gathered.Get(saved.Key, s.rev())
		if err != nil || !hasOurs {
			return err
		}

		isSameWrite := ours.Rev == saved.Rev && ours.Stamp == saved.Stamp
		wasUpdated := isSameWrite && !bytes.Equal(ours.Value, saved.Value)
		if !wasUpdated || !s.isAuthoritativeAncestor() {
			return nil
		}
		if saved.Rev == s.rev() {
			// A key cannot have two versions of one revision.
			return nil
		}
		return add(&table.Version{
			Key: saved.Key, Rev: s.rev(), Stamp: s.Info.SnapshotStamp,
			Value: saved.Value, Size: saved.Size, Expires: saved.Expires,
		})
	})
}
