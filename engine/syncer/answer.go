package syncer

import (
	"context"
	"errors"
	"slices"

	"kvsh/engine"
)

// An answer is the result of a read while it is being prepared. Its items always show one state of the store, so that the writes
// of a transaction arrive together.
type answer struct {
	items   []item
	rev     engine.Rev // the revision that the items were read at
	unnoted []keyRef   // the keys whose notes were not stored yet
}

// errNeedsReread means that the notes of an answer have to be stored separately, and its keys read again afterwards.
var errNeedsReread = errors.New("the keys must be read again")

// storeNotes stores the missing notes of an answer, and returns its items as that transaction saw them. A later read would not
// do, because a counter would have another write without a note by then.
//
// On a server, the transaction must be short to win against other writers. It reads only the keys that lack a note or have
// changed, and gives up if there are more than limit.
func (s *storeEnd) storeNotes(ctx context.Context, a answer, limit int) ([]item, error) {
	outdated := outdatedKeys{ids: make(map[string]bool), upTo: a.rev}
	for _, ref := range a.unnoted {
		outdated.ids[ref.id] = true
	}
	var items []item
	err := s.commit(ctx, anonymousMerge, txSize{keys: len(a.unnoted)}, func(tx engine.Tx, state *storeState, yield func(engine.Write) bool) error {
		readsAll := !isOnServer(tx)
		if !readsAll {
			if err := outdated.catchUp(ctx, s.Store, tx.Rev()); err != nil {
				return err
			}
		}
		items = slices.Clone(a.items)
		var refs []keyRef
		var indexes []int // of refs in items
		for i := range items {
			if readsAll || outdated.ids[items[i].id] {
				refs, indexes = append(refs, items[i].keyRef), append(indexes, i)
			}
		}
		if !readsAll && len(refs) > limit {
			return errNeedsReread
		}
		size, hasStale := 0, false
		err := state.readKeys(tx, refs, func(i int, k *keyState) bool {
			hasStale = hasStale || k.stale
			items[indexes[i]] = s.itemOf(tx, k)
			size += k.size()
			wantsMore := !k.dirty || k.yieldUpdates(tx.Now(), s.keep, yield)
			return wantsMore && size < maxBytes // firstAnswer drops the items after this one.
		})
		if err == nil && hasStale { // The transaction would delete the value that it has read.
			return errNeedsReread
		}
		return err
	})
	switch {
	case errors.Is(err, engine.ErrTooLarge), errors.Is(err, errLogUnusable), errors.Is(err, engine.ErrConflict):
		return nil, errNeedsReread
	case err != nil:
		return nil, err
	}
	return firstAnswer(items), nil
}

// size returns how much an item counts against maxBytes.
func (x *item) size() int { return len(x.value) + len(x.id) + len(x.name) }

// firstAnswer returns as many of the first items as fit in one answer.
func firstAnswer(items []item) []item {
	size := 0
	for i := range items {
		size += items[i].size()
		if size >= maxBytes {
			return items[:i+1]
		}
	}
	return items
}

// outdatedKeys is the set of keys whose items have to be read again. It outlives the attempts of a transaction, so that each
// attempt reads only the newest part of the log.
type outdatedKeys struct {
	ids  map[string]bool
	upTo engine.Rev
}

// catchUp adds the keys whose values or notes were written up to a revision.
func (o *outdatedKeys) catchUp(ctx context.Context, s Store, rev engine.Rev) error {
	scan := logScan{writesAfter: o.upTo, notesAfter: o.upTo}
	if err := scan.run(ctx, s, rev); err != nil {
		return err
	}
	for id := range scan.unnoted {
		o.ids[id] = true
	}
	for id := range scan.changedNotes {
		o.ids[id] = true
	}
	o.upTo = rev
	return nil
}
