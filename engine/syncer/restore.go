package syncer

import (
	"context"
	"errors"
	"strings"
	"time"

	"kvsh/engine"
	"kvsh/engine/history"
)

// IsSynced reports whether a store was ever synced.
func IsSynced(ctx context.Context, s engine.Store) (is bool, err error) {
	err = s.View(ctx, func(tx engine.Tx) error {
		n, err := tx.In(family).Count(engine.Range{Limit: 1})
		is = n > 0
		return err
	})
	return is, err
}

// Settle notes what was written to a store since its last sync. Before a store forgets that a key was deleted, it must call
// Settle. If the store was never synced, Settle does nothing.
func Settle(ctx context.Context, s Store) error {
	if is, err := IsSynced(ctx, s); !is || err != nil {
		return err
	}
	_, err := (&storeEnd{Store: s}).call(ctx, opNews, make([]item, 1))
	return err
}

// Restored makes a restored store count as written now, by somebody who had seen everything in the old one that it replaces. So
// the next sync gives its state to the other copies, and does not bring back what the restore has removed. Restored returns the
// number of keys that differ.
func Restored(ctx context.Context, restored, old Store) (n int, err error) {
	to := storeEnd{Store: restored, keep: keepOf(ctx, restored)}
	if to.id, err = restored.ID(ctx); err != nil {
		return 0, err
	}
	to.writer = writerOf(restored, to.id)
	var changed []item
	err = old.View(ctx, func(was engine.Tx) error {
		return restored.View(ctx, func(is engine.Tx) (err error) {
			changed, n, err = differences(was, is, to.id, to.writer)
			return err
		})
	})
	if err != nil || len(changed) == 0 {
		return n, err
	}
	return n, to.inParts(changed, func(part []item) error {
		_, err := to.commit(ctx, "sync", len(part), func(tx engine.Tx, _ *place, yield func(engine.Write) bool) error {
			for i := range part {
				if !yield(part[i].write(tx.Now(), to.keep)) {
					break
				}
			}
			return nil
		})
		return err
	})
}

// differences returns the notes that a restored store needs, and how many keys it has changed. id and writer identify the store.
func differences(was, is engine.Tx, id uint64, writer uint32) (notes []item, n int, err error) {
	now := engine.Stamp(0).Next(time.Now())
	p, err := (&storeEnd{writer: writer}).placeIn(was)
	if err != nil {
		return nil, 0, err
	}
	compare := func(old *state) bool {
		f, key := old.split()
		e, readErr := history.LastVersion(is, f, key)
		if err = readErr; err != nil || e.Rev > 0 && e.Rev == old.newest.rev && e.Stamp == old.newest.stamp {
			return err == nil // the same write
		}
		next := item{id: strings.Clone(old.id), name: old.name, note: old.note}
		next.of = e.Rev
		isLive := e.Live(is.Now())
		if isLive || old.isLive(p.now) {
			next.note = note{version: version{max(now, old.stamp+1), id}, base: max(old.stamp, old.base), of: e.Rev, deleted: !isLive}
			next.descendFrom(&old.note, writer)
			if isLive && !e.Expires.IsZero() {
				next.expires = e.Expires.UnixMilli()
			}
			n++
		}
		if next.stamp != 0 {
			notes = append(notes, next)
		}
		return true
	}
	if eachErr := p.each(was, compare); err != nil || eachErr != nil {
		return nil, 0, errors.Join(err, eachErr)
	}
	eachErr := p.each(is, func(x *state) bool {
		var old state
		if old, err = p.read(was, x.item); err == nil && old.note == (note{}) && old.newest.rev == 0 {
			return compare(&old)
		}
		return err == nil
	})
	return notes, n, errors.Join(err, eachErr)
}
