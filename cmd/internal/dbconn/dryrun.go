package dbconn

import (
	"context"
	"errors"
	"time"

	"kvsh/engine"
	"kvsh/engine/history"
	"kvsh/engine/remote/prefetch"
)

// In a dry run, Update executes a write in a real transaction, and then rolls it back. For the
// preview, a recordingTx notes which keys the command writes, and CompareKeys compares their
// entries in the transaction with the committed ones. So a write that leaves a key as it was is not
// shown.

// Changes calls f with each change that a write would make, sorted by family and key.
type Changes func(f func(family string, d history.Difference) error) error

// updateDry runs fn as Update does, shows the preview, and then discards the writes. It does not create a database.
func (c *Conn) updateDry(ctx context.Context, fn writeFunc) (WriteResult, error) {
	var store Store
	tx, err := c.begin(ctx, func() (_ Store, err error) {
		store, err = c.OpenOrEmpty()
		return store, err
	})
	if err != nil {
		return WriteResult{}, err
	}
	defer tx.Rollback()

	w := WriteResult{Rev: tx.Rev(), Dry: true}
	show := c.host.Previewer(ctx)
	if show == nil {
		return w, c.attempt(ctx, fn, c.Family(tx))
	}

	recorded := recordingTx{Tx: tx, written: new(keySet)}
	if err := c.attempt(ctx, fn, c.Family(recorded)); err != nil {
		return w, err
	}
	return w, show(changesOf(ctx, store, tx, recorded.written.sorted()))
}

// PreviewTx shows what the commit of the open transaction would change, if a person is watching. It
// returns an error if that commit would refuse to create the database.
func (c *Conn) PreviewTx(ctx context.Context) error {
	if c.tx.Writes() == 0 {
		return nil
	}
	if err := c.checkWriteMayCreate(); err != nil {
		return err
	}
	show := c.host.Previewer(ctx)
	if show == nil {
		return nil
	}
	return show(changesOf(ctx, c.store, c.tx.open, c.tx.Keys()))
}

func changesOf(ctx context.Context, store Reader, tx engine.Tx, keys []QueuedKey) Changes {
	return func(f func(string, history.Difference) error) error { return CompareKeys(ctx, store, tx, keys, f) }
}

// CompareKeys calls f for each of the keys whose value or expiry differs between the newest state
// of the store (Old) and tx (New). It stops at the first error.
func CompareKeys(ctx context.Context, store Reader, tx engine.Tx, keys []QueuedKey, f func(family string, d history.Difference) error) error {
	return store.View(ctx, func(newest engine.Tx) error {
		for _, k := range Prefetched(keys, newest, tx.WithContext(ctx)) {
			old, oldErr := EntryOrNil(newest.In(k.Family), k.Key)
			written, err := EntryOrNil(tx.WithContext(ctx).In(k.Family), k.Key)
			if err := errors.Join(oldErr, err); err != nil {
				return err
			}
			if SameEntry(old, written) {
				continue
			}
			if err := f(k.Family, history.Difference{Key: k.Key, Old: old, New: written}); err != nil {
				return err
			}
		}
		return nil
	})
}

// A recordingTx remembers which keys are written through it.
type recordingTx struct {
	engine.Tx
	family  string
	written *keySet // shared with the views that In and WithContext return
}

func (tx recordingTx) In(family string) engine.Tx {
	return recordingTx{tx.Tx.In(family), family, tx.written}
}

func (tx recordingTx) WithContext(ctx context.Context) engine.Tx {
	return recordingTx{tx.Tx.WithContext(ctx), tx.family, tx.written}
}

func (tx recordingTx) Prefetch(keys []string) { prefetch.Keys(tx.Tx, keys) }

func (tx recordingTx) Set(key string, value []byte) error {
	tx.record(key)
	return tx.Tx.Set(key, value)
}

func (tx recordingTx) SetExpiring(key string, value []byte, at time.Time) error {
	tx.record(key)
	return tx.Tx.SetExpiring(key, value, at)
}

func (tx recordingTx) Delete(key string) error {
	tx.record(key)
	return tx.Tx.Delete(key)
}

func (tx recordingTx) record(key string) { tx.written.add(tx.family, key) }
