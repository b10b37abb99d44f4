package server

import (
	"errors"
	"fmt"
	"time"

	"kvsh/engine"
	"kvsh/engine/history"
	"kvsh/format/redis"
	"kvsh/format/secret"
)

// Package redis implements the string commands on top of a small interface, redis.Space. A conn
// implements that interface with its current transaction, in the column family of the Redis
// database that the client has selected.

// familyName returns the column family of a database.
func (s *Server) familyName(db int) string {
	if db > 0 {
		return fmt.Sprint("db", db)
	}
	return s.Family
}

// family returns the current transaction, scoped to the column family of database db. If the store
// has failed and there is no transaction, it returns that failure.
func (c *conn) family(db int) (engine.Tx, error) {
	if c.tx == nil {
		return nil, c.storeErr
	}
	if name := c.familyName(db); name != "" {
		return c.tx.In(name), nil
	}
	return c.tx, nil
}

// Get returns the value of key, or the zero Value if there is none. It returns errLong if the value
// and the replies that are already buffered would exceed maxAnswer.
func (c *conn) Get(key []byte) (redis.Value, error) {
	e, err := c.entry(c.db, key)
	if e.Key == "" || err != nil {
		return redis.Value{}, err
	}
	v := redis.Value{Exists: true, Bytes: e.Value}
	if !e.Expires.IsZero() {
		v.Expires = e.Expires.UnixMilli()
	}
	if len(c.out.Buf)+len(v.Bytes) > maxAnswer {
		return v, errLong
	}
	return v, nil
}

// entry returns the entry of key in database db, or the zero Entry if the key does not exist.
// Before it reads a large value, it may wait for other readers; see acquireSlotForValue.
func (c *conn) entry(db int, key []byte) (engine.Entry, error) {
	tx, err := c.family(db)
	// Redis allows the empty key. The store does not, so that key reads as missing.
	if err != nil || len(key) == 0 {
		return engine.Entry{}, err
	}
	if err := c.acquireSlotForValue(tx, string(key)); err != nil {
		return engine.Entry{}, err
	}
	e, err := tx.Get(string(key))
	if errors.Is(err, engine.ErrNotFound) {
		return engine.Entry{}, nil
	}
	return e, err
}

const errLong redis.Error = "ERR the answer is too long"

// Set implements redis.Space.
func (c *conn) Set(key []byte, v redis.Value) error { return c.set(c.db, key, v) }

// set writes the value and expiry of key in database db. It does not check whether it replaces a
// secret (an encrypted value), but it records a new secret in the secretIndex.
func (c *conn) set(db int, key []byte, v redis.Value) error {
	if known := c.knownSecrets(db); known != nil && secret.Is(v.Bytes) {
		known.keys[string(key)] = true
	}

	tx, err := c.family(db)
	if err != nil {
		return err
	}
	w := engine.Write{Key: string(key), Value: v.Bytes}
	if v.Expires != 0 {
		w.Expires = time.UnixMilli(v.Expires)
	}

	switch v.Cause {
	case redis.Incremented:
		err = history.MarkIncrement(tx, c.familyName(db), w.Key, w.Expires)
	case redis.Retimed:
		err = history.RetimeIncrement(tx, c.familyName(db), w.Key, w.Expires)
	}
	if err != nil {
		return err
	}
	return w.Apply(tx)
}

// Delete implements redis.Space.
func (c *conn) Delete(key []byte) (existed bool, err error) {
	e, err := c.entry(c.db, key)
	if e.Key == "" || err != nil {
		return false, err
	}
	tx, err := c.family(c.db)
	if err != nil {
		return false, err
	}
	return true, tx.Delete(string(key))
}
