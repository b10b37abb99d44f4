package store

import (
	"bytes"
	"errors"
	"time"

	"kvsh/engine"
)

// writeCost is the overhead in bytes that a write counts toward size limits, besides its key and
// value.
const writeCost = 32

// write buffers a value or a tombstone for a key of the transaction's column family. The server
// sees it only at the commit. It replaces an earlier write of the same key, which then no longer
// counts toward the size of the transaction.
func (t *tx) write(key string, e engine.Entry) error {
	if err := errors.Join(t.usable(), engine.CheckKey(key)); err != nil {
		return err
	}
	if err := t.begin(); err != nil {
		return err
	}
	if t.readOnly {
		return engine.ErrReadOnly
	}
	if err := t.checkFirstWrite(); err != nil {
		return err
	}

	e.Key = internalKey(t.family, key)
	size := t.writeBytes + len(e.Key) + e.Size + writeCost
	old, isRewrite := t.writes[e.Key]
	if isRewrite {
		size -= len(e.Key) + old.Size + writeCost
	}
	if size > engine.MaxTxSize {
		return engine.Errorf(engine.ErrTxTooLarge, "the transaction is too large (the limit is %d MiB)", engine.MaxTxSize>>20)
	}
	if !isRewrite && len(t.writes) >= maxKeys {
		return errTooLargeForServer
	}

	t.writeBytes, t.writes[e.Key] = size, e
	return nil
}

// checkFirstWrite returns an error if the write that the transaction is about to buffer would
// create a database on an unfit server. The check cannot wait for the commit, which a dry run never
// reaches.
func (t *tx) checkFirstWrite() error {
	if t.rev != emptyRev || len(t.writes) > 0 {
		return nil
	}
	return t.store.CheckCreate(t.ctx)
}

func (t *tx) Set(key string, value []byte) error { return t.set(key, value, time.Time{}) }

func (t *tx) SetExpiring(key string, value []byte, at time.Time) error {
	if at.IsZero() {
		return t.Set(key, value)
	}
	return t.set(key, value, time.UnixMilli(engine.ExpiryMillis(at)))
}

// set buffers a copy of a value. If expires is the zero time, the value never expires.
func (t *tx) set(key string, value []byte, expires time.Time) error {
	if err := engine.CheckValue(value); err != nil {
		return err
	}
	return t.write(key, engine.Entry{Value: bytes.Clone(value), Size: len(value), Expires: expires})
}

func (t *tx) Delete(key string) error { return t.write(key, engine.Entry{Deleted: true}) }
