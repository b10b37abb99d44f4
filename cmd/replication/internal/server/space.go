package server

import (
	"errors"
	"fmt"
	"time"

	"kvsh/engine"
	"kvsh/format/redis"
	"kvsh/format/secret"
)

// familyName returns the column family of a database.
func (s *Server) familyName(db int) string {
	if db > 0 {
		return fmt.Sprint("db", db)
	}
	return s.Family
}

// family returns the transaction in the column family of a database.
func (c *conn) family(db int) (engine.Tx, error) {
	if c.tx == nil {
		return nil, c.storeErr
	}
	if name := c.familyName(db); name != "" {
		return c.tx.In(name), nil
	}
	return c.tx, nil
}

// Get implements redis.Space.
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

// entry returns the entry of a key, or one without a key if there is none.
func (c *conn) entry(db int, key []byte) (engine.Entry, error) {
	tx, err := c.family(db)
	if err != nil || len(key) == 0 { // Redis knows the empty key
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

func (c *conn) set(db int, key []byte, v redis.Value) error {
	if known := c.knownSecrets(db); known != nil && secret.Is(v.Bytes) {
		known.keys[string(key)] = true
	}
	tx, err := c.family(db)
	switch {
	case err != nil:
		return err
	case v.Expires == 0:
		return tx.Set(string(key), v.Bytes)
	}
	return tx.SetExpiring(string(key), v.Bytes, time.UnixMilli(v.Expires))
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
