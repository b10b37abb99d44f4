package local

import (
	"context"
	"errors"
	"syscall"

	"kvsh/engine"
	"kvsh/engine/history"
)

// dropLosingValues deletes the values that lost a sync conflict, so that a compaction without history removes them like all
// other replaced values. The records of the conflicts stay. A replica keeps the values until its source deletes them.
func (db *DB) dropLosingValues(ctx context.Context) error {
	var keys []string
	err := db.View(ctx, func(tx engine.Tx) error {
		for e, err := range tx.In(history.ConflictFamily).Scan(engine.Range{Prefix: history.ConflictValuePrefix, KeysOnly: true}) {
			if err != nil {
				return err
			}
			keys = append(keys, e.Key)
		}
		return nil
	})
	if len(keys) == 0 { // the compaction itself reports damage
		return nil
	}
	if err != nil {
		return err
	}
	err = db.Update(engine.WithMessage(ctx, "compact: remove the losing values of conflicts"), func(tx engine.Tx) error {
		for _, key := range keys {
			if err := tx.In(history.ConflictFamily).Delete(key); err != nil {
				return err
			}
		}
		return nil
	})
	switch {
	case errors.Is(err, engine.ErrReplica):
		db.opts.notice("the losing values of sync conflicts stay in this replica until its source removes them")
		return nil
	case errors.Is(err, syscall.ENOSPC), errors.Is(err, syscall.EDQUOT): // the compaction may free the space
		db.opts.notice("the disk is too full to remove the losing values of sync conflicts: compact again afterwards")
		return nil
	}
	return err
}
