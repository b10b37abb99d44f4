package syncer

import (
	"context"
	"errors"
	"time"

	"kvsh/engine"
	"kvsh/engine/history"
)

// IsSynced reports whether a store has ever been synced.
func IsSynced(ctx context.Context, s engine.Store) (is bool, err error) {
	err = s.View(ctx, func(tx engine.Tx) error {
		n, err := tx.In(syncFamily).Count(engine.Range{Limit: 1})
		is = n > 0
		return err
	})
	return is, err
}

// Settle records sync metadata for the writes made to a store since its last sync. A store must call Settle before it drops
// tombstones, or other copies would bring the deleted keys back. If the store was never synced, Settle does nothing.
func Settle(ctx context.Context, s Store) error {
	isSynced, err := IsSynced(ctx, s)
	if err != nil || !isSynced {
		return err
	}
	_, err = (&storeEnd{Store: s}).news(ctx, status{})
	return err
}

// Restored is called when the store restored replaces the store old. It turns every difference between them into a new write,
// made by an author who had seen everything in old. The next sync then spreads the restored state to the other copies instead
// of undoing the restore. Restored returns the number of keys that differ.
func Restored(ctx context.Context, restored, old Store) (n int, err error) {
	s := storeEnd{Store: restored}
	if err := s.prepare(ctx); err != nil {
		return 0, err
	}
	n, err = s.noteRestore(ctx, old, false)
	if errors.Is(err, errSort) {
		// The temporary directory may be full. The old store is already replaced, so giving up would let the next sync undo the
		// restore.
		return s.noteRestore(ctx, old, true)
	}
	return n, err
}

// noteRestore does the work of Restored. It can be repeated after an error. With inMemory, it uses no temporary files.
func (s *storeEnd) noteRestore(ctx context.Context, old Store, inMemory bool) (changedKeys int, err error) {
	var diff restoreDiff
	defer diff.notes.reset()
	err = old.View(ctx, func(oldTx engine.Tx) error {
		return s.View(ctx, func(restoredTx engine.Tx) error {
			diff.notes.reset()
			diff = restoreDiff{old: oldTx, restored: restoredTx, storeID: s.id, writer: s.writer, notes: wantQueue{inMemory: inMemory}}
			return diff.run()
		})
	})
	if err != nil {
		return 0, err
	}
	diff.notes.sort()
	for {
		notes, err := diff.notes.peek()
		if err != nil || len(notes) == 0 {
			return diff.changedKeys, err
		}
		notes = notes[:min(len(notes), maxKeys)]
		if err := s.writeNotes(ctx, notes); err != nil {
			return diff.changedKeys, err
		}
		diff.notes.drop(len(notes))
	}
}

// writeNotes stores the notes that the wants carry.
func (s *storeEnd) writeNotes(ctx context.Context, notes []want) error {
	return s.inBatches(len(notes), func(from, to int) error {
		return s.commit(ctx, anonymousMerge, txSize{keys: to - from}, func(tx engine.Tx, _ *storeState, yield func(engine.Write) bool) error {
			for _, w := range notes[from:to] {
				n := w.keyNote()
				if !yield(n.asWrite(tx.Now(), s.keep)) {
					break
				}
			}
			return nil
		})
	})
}

// A restoreDiff compares a restored store with the one that it replaces, and collects the notes that the restored store needs.
type restoreDiff struct {
	old, restored engine.Tx
	storeID       uint64 // of the restored store
	writer        uint32 // of the restored store

	stamp    engine.Stamp // the time of the restore
	oldState storeState

	notes       wantQueue
	changedKeys int
}

func (d *restoreDiff) run() (err error) {
	d.stamp = engine.Stamp(0).Next(time.Now())
	d.oldState, err = (&storeEnd{writer: d.writer}).stateIn(d.old)
	if err != nil {
		return err
	}
	scanErr := d.oldState.forEachKey(d.old, func(old *keyState) bool {
		err = d.compareKey(old)
		return err == nil
	})
	if err != nil || scanErr != nil {
		return errors.Join(err, scanErr)
	}
	// The keys that only the restored store has remain.
	scanErr = d.oldState.forEachKey(d.restored, func(k *keyState) bool {
		var old keyState
		old, err = d.oldState.readKey(d.old, k.keyRef)
		if err == nil && old.note == (note{}) && old.latest.rev == 0 {
			err = d.compareKey(&old)
		}
		return err == nil
	})
	return errors.Join(err, scanErr)
}

// compareKey adds a note for a key, unless the restored store has the same write as the old one.
func (d *restoreDiff) compareKey(old *keyState) error {
	family, key := old.split()
	e, err := history.LastVersion(d.restored, family, key)
	if err != nil {
		return err
	}
	if e.Rev > 0 && e.Rev == old.latest.rev && e.Stamp == old.latest.stamp {
		return nil
	}
	next := old.note // if the key exists in neither store, the old tombstone stays
	exists := e.Live(d.restored.Now())
	if exists || old.isLive(d.oldState.now) {
		next = note{version: version{max(d.stamp, old.stamp+1), d.storeID}, seen: max(old.stamp, old.seen), deleted: !exists}
		next.descendFrom(&old.note, d.writer)
		if exists && !e.Expires.IsZero() {
			next.expires = e.Expires.UnixMilli()
		}
		d.changedKeys++
	}
	next.rev = e.Rev
	if next.stamp != 0 {
		d.notes.add(wantOf(&keyNote{keyRef: old.keyRef, note: next}))
	}
	return nil
}
