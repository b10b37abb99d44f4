package store

import (
	"context"
	"errors"

	"kvsh/engine"
)

// A database whose keys were all deleted still has its history, so a restore into it uses ordinary
// transactions:
//
//	1. begin writes the marker UnfinishedKey, which keeps other clients out (guard.go).
//	2. deleteLeftovers deletes the keys of an earlier restore that was interrupted.
//	3. put and flush commit the keys of the backup in batches.
//	4. A last commit deletes the marker.
//
// Each of these commits must directly follow the previous one. Otherwise another process has
// written meanwhile, or a failover has lost a batch, and the restore fails with ErrInterleaved.

// Refill restores into a database whose keys were all deleted, or starts an unfinished Refill
// again. fill calls put with the newest version of each key, as transfer.Image.Newest does. The
// database keeps its history, so the keys are committed as new writes. Their stamps are later than
// after, even if the clock is behind.
func (s *Store) Refill(ctx context.Context, after engine.Stamp, fill func(put func(engine.Entry) error) error) error {
	if err := s.beginCall(ctx); err != nil {
		return err
	}
	defer s.activeCalls.Done()

	r := &refill{store: s, ctx: asRestore(ctx)}
	if err := r.begin(after); err != nil {
		return err
	}

	err := r.deleteLeftovers()
	if err == nil {
		err = fill(r.put)
	}
	if err == nil {
		err = r.flush()
	}
	if err == nil {
		err = r.commit([]engine.Entry{{Key: UnfinishedKey, Deleted: true}})
	}
	return unfinishedError(err)
}

// A refill is the state of Store.Refill.
type refill struct {
	store *Store
	ctx   context.Context
	rev   engine.Rev // the revision of its latest commit

	batch []engine.Entry // the writes that have not been committed yet
	size  int            // of batch, in bytes
}

// begin marks the database as unfinished. Another restore that is still running fails at its next transaction.
//
// Its commit gets a later stamp than after. Stamps only grow, so the following commits do too.
func (r *refill) begin(after engine.Stamp) (err error) {
	r.rev, err = r.store.tryOnce(r.ctx, func(t *tx) error {
		mode, err := t.chooseRestoreMode()
		if err != nil {
			return err
		}
		if mode != intoEmptied {
			return ErrInterleaved
		}
		// With all keys counted as read, a concurrent write to any key is a conflict.
		t.reads.add(allKeys, nil)
		t.writes[UnfinishedKey] = mode.marker()
		t.stampAfter = after
		return nil
	})
	return err
}

// deleteLeftovers deletes the keys that an unfinished restore has written, which may be from another backup.
func (r *refill) deleteLeftovers() error {
	for rest := allKeys; ; {
		p, err := r.store.backend.Scan(r.ctx, Scan{Span: rest, KeysOnly: true, Limit: pageKeys})
		if err != nil {
			return err
		}
		for _, e := range p.Entries {
			rest.From = e.Key + "\x00"
			// The internal key begins with its column family. Reserved families stay, and with them
			// the marker.
			if engine.IsReserved(e.Key) {
				continue
			}
			if err := r.put(engine.Entry{Key: e.Key, Deleted: true}); err != nil {
				return err
			}
		}
		if p.Left == 0 {
			return r.flush()
		}
	}
}

// put adds a write to the batch. If the batch is full, put commits it first.
func (r *refill) put(e engine.Entry) error {
	size := len(e.Key) + e.Size + writeCost
	if len(r.batch) == batchKeys || r.size+size > batchBytes {
		if err := r.flush(); err != nil {
			return err
		}
	}

	// The commit gives the entry a new revision and stamp.
	e.Rev, e.Stamp = 0, 0
	r.batch, r.size = append(r.batch, e), r.size+size
	return nil
}

func (r *refill) flush() error {
	batch := r.batch
	r.batch, r.size = nil, 0
	return sendInParts(batch, r.commit, keyTooLarge)
}

// commit writes a batch as one transaction. It returns ErrInterleaved if the database is no longer
// at revision r.rev, or if another write gets in before the commit.
func (r *refill) commit(batch []engine.Entry) error {
	rev, err := r.store.tryOnce(r.ctx, func(t *tx) error {
		if t.Rev() != r.rev {
			return ErrInterleaved
		}
		t.reads.add(allKeys, nil)
		for _, e := range batch {
			t.writes[e.Key] = e
		}
		return nil
	})
	if errors.Is(err, engine.ErrConflict) {
		return ErrInterleaved
	}
	if err == nil {
		r.rev = rev
	}
	return err
}
