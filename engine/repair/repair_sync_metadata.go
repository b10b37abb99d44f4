package repair

import (
	"bytes"
	"encoding/binary"
	"slices"

	"kvsh/engine"
	"kvsh/engine/history"
	"kvsh/engine/log"
	"kvsh/engine/table"
	"kvsh/engine/view"
)

// addUpdatedSyncMetadata takes the sync notes that the snapshot has brought up to date. Such a note records a delete that was not synced yet,
// and has the revision of the note that it replaces. The delete itself may be lost, and then a sync would bring the key back.
func (r *refill) addUpdatedSyncMetadata(add func(*table.Version) error) error {
	s, rev := r.snapshot, r.snapshot.Info.SnapshotRev
	first, last := syncKeys()
	return table.Each(r.ctx, s.Iter(table.Query{Lo: first, Hi: last}), func(v *table.Version) error {
		survivor, ok, err := r.survived.Get(v.Key, rev)
		isUpdated := ok && survivor.Rev == v.Rev && survivor.Stamp == v.Stamp && !bytes.Equal(survivor.Value, v.Value)
		if err != nil || !isUpdated || v.Rev == rev || !s.isCompleteAncestor() {
			return err
		}
		return add(&table.Version{Key: v.Key, Rev: rev, Stamp: s.Info.SnapshotStamp, Value: v.Value, Size: v.Size, Expires: v.Expires})
	})
}

// syncWatermark returns the revision up to which no write in a snapshot waits for a sync note.
func (s *sourceSnapshot) syncWatermark() (engine.Rev, error) {
	var v table.Version
	isSynced, err := s.Get(table.AppendKey(nil, history.SyncFamily, history.NotedKey), s.Info.SnapshotRev, &v)
	if !isSynced || len(v.Value) < 8 {
		return s.Info.SnapshotRev, err
	}
	return view.NotedUpTo(v.Value), err
}

// syncKeys returns the bounds of the internal keys of the sync metadata.
func syncKeys() (first, last []byte) {
	return table.AppendKey(nil, history.SyncFamily, ""), table.AppendKey(nil, history.SyncFamily, "\xff")
}

// resetSyncWatermark rewrites the sync watermark if the damage may have destroyed it. The watermark tells package
// syncer up to which revision its metadata may be missing. Without it, a sync would date a value that has no metadata
// by the time it arrived, and an old value could win over a newer one.
//
// The watermark ends with the damage. A later write without metadata was made here, and must keep its time to win.
func (b *builder) resetSyncWatermark() error {
	base, end := b.tables.viewAll(), b.log.end
	defer base.Release()
	key := table.AppendKey(nil, history.SyncFamily, history.NotedKey)
	noted, _, err := base.Get(key, table.Newest)
	if err != nil || noted.Rev == end.Rev {
		return err
	}

	first, last := syncKeys()
	isLost, isSynced, lastLost := false, false, engine.Rev(0)
	for _, l := range b.losses {
		if l.isFromEarlierRepair || l.First > end.Rev { // Without any transactions after the end, the database is as it was then.
			continue
		}
		lastLost = max(lastLost, l.Last)
		if !l.isRecovered() && l.Last > noted.Rev && l.Has(key) {
			isLost = true
			isSynced = isSynced || bytes.HasPrefix(l.lo, first) || bytes.HasPrefix(l.hi, first)
		}
	}

	if b.db.isUnopenable && noted.Rev == 0 { // Nothing may be left to show that the database was synced.
		isLost, isSynced = true, true
	}
	if isLost && !isSynced {
		err = scan(b.ctx, base, table.Query{Lo: first, Hi: last}, func(*table.Version) error { isSynced = true; return log.ErrStop })
		if err != nil && err != log.ErrStop {
			return err
		}
	}
	if !isLost || !isSynced {
		return nil
	}

	isWatermark := func(k LostKey) bool { return k.Family == history.SyncFamily && k.Key == history.NotedKey }
	b.plan.Lost = slices.DeleteFunc(b.plan.Lost, isWatermark)
	value := make([]byte, 24) // the other fields are 0: syncer looks at all keys
	binary.BigEndian.PutUint64(value, uint64(min(lastLost, end.Rev)))
	noted = table.Version{Key: key, Rev: end.Rev, Stamp: end.Stamp, Value: value, Size: len(value)}
	return b.tables.writeNewRun(func(add func(*table.Version) error) error { return add(&noted) })
}
