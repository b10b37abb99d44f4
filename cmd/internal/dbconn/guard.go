package dbconn

import (
	"context"
	"errors"
	"slices"
	"time"

	"kvsh/engine"
	"kvsh/engine/history"
	"kvsh/engine/remote/prefetch"
	"kvsh/format/secret"
)

// A secret is an encrypted value (see package secret). Update and bulk loads refuse to replace one
// with plain text, unless a command opts out with Unguarded, as undo, restore and sync do. Update
// gives the command a guardedTx, and the engine checks a bulk load. Undo and ConcurrentUpdate make
// no such check. serve has a guard of its own, because its clients do not write through a Conn.
//
// To check a write, a guardedTx needs the old value of the key. The first of these rules applies:
//
//	the new value is a secret                 no check is needed
//	the write is the mark of an increment     no check is needed
//	Get has just found no secret there        no second read is needed
//	no transaction is open across commands    read the key in the command's transaction
//	the open transaction has written the key  read the key in that transaction
//	otherwise                                 read the newest committed state (checkCommitted)

type unguardedKey struct{}

// GuardLoads returns a context in which bulk loads refuse to replace a secret with plain text.
func GuardLoads(ctx context.Context) context.Context {
	return engine.WithReplaceCheck(ctx, secret.CheckReplace)
}

// Unguarded returns a context in which both Update and bulk loads may replace a secret with plain text.
func Unguarded(ctx context.Context) context.Context {
	return engine.WithReplaceCheck(context.WithValue(ctx, unguardedKey{}, true), nil)
}

// An OverwriteError is secret.ErrPlainOverSecret for one key. The message leaves it to the command to name the key.
type OverwriteError struct{ Key string }

func (e *OverwriteError) Error() string { return secret.ErrPlainOverSecret.Error() }

func (e *OverwriteError) Unwrap() error { return secret.ErrPlainOverSecret }

// guard returns the transaction that Update passes to a command. tx is in the current column family.
func (c *Conn) guard(ctx context.Context, tx engine.Tx) engine.Tx {
	if ctx.Value(unguardedKey{}) != nil {
		return tx
	}
	return &guardedTx{Tx: tx, conn: c, ctx: ctx, family: c.options.Family}
}

// A guardedTx refuses to replace a secret with plain text.
type guardedTx struct {
	engine.Tx
	conn   *Conn
	ctx    context.Context
	family string

	// plainKey is the last key in which Get found no secret. The next Set or SetExpiring clears it.
	plainKey string

	// These fields are used only inside an open transaction, see checkCommitted.
	announced []string         // the keys of the last Prefetch, if they have not been checked yet
	verdicts  map[string]error // the results of refuseSecret for the last batch of announced keys
}

func (tx *guardedTx) In(family string) engine.Tx {
	return &guardedTx{Tx: tx.Tx.In(family), conn: tx.conn, ctx: tx.ctx, family: family}
}

func (tx *guardedTx) WithContext(ctx context.Context) engine.Tx {
	return &guardedTx{Tx: tx.Tx.WithContext(ctx), conn: tx.conn, ctx: ctx, family: tx.family}
}

func (tx *guardedTx) Prefetch(keys []string) {
	tx.announced = keys
	prefetch.Keys(tx.Tx, keys)
}

func (tx *guardedTx) Get(key string) (engine.Entry, error) {
	e, err := tx.Tx.Get(key)
	if (err == nil && !secret.Is(e.Value)) || errors.Is(err, engine.ErrNotFound) {
		tx.plainKey = key
	}
	return e, err
}

func (tx *guardedTx) Set(key string, value []byte) error {
	if err := tx.check(key, value); err != nil {
		return err
	}
	return tx.Tx.Set(key, value)
}

func (tx *guardedTx) SetExpiring(key string, value []byte, at time.Time) error {
	if err := tx.check(key, value); err != nil {
		return err
	}
	return tx.Tx.SetExpiring(key, value, at)
}

// check returns an *OverwriteError if writing value to key would replace a secret with plain text.
func (tx *guardedTx) check(key string, value []byte) error {
	isKnownPlain := key == tx.plainKey
	tx.plainKey = ""
	if isKnownPlain || secret.Is(value) || tx.family == history.IncrementFamily {
		return nil
	}
	if tx.conn.tx == nil || tx.conn.tx.queued.has(tx.family, key) {
		return refuseSecret(tx.Tx, key)
	}
	return tx.checkCommitted(key)
}

// checkCommitted is refuseSecret on the newest committed state. Reading the key through the open
// transaction instead would make its commit conflict with any other write of that key.
//
// If key was announced by Prefetch, all the announced keys are checked at once and the results are
// cached, which saves round trips to a server.
func (tx *guardedTx) checkCommitted(key string) error {
	if verdict, ok := tx.verdicts[key]; ok {
		return verdict
	}
	if !slices.Contains(tx.announced, key) {
		tx.announced = nil
		return tx.conn.ViewCommitted(tx.ctx, func(committed engine.Tx) error { return refuseSecret(committed.In(tx.family), key) })
	}

	keys := tx.announced
	tx.announced, tx.verdicts = nil, make(map[string]error, len(keys))
	return tx.conn.ViewCommitted(tx.ctx, func(committed engine.Tx) error {
		committed = committed.In(tx.family)
		for _, k := range prefetch.All(committed, keys) {
			err := refuseSecret(committed, k)
			// Give up if the server is down, or each further key would wait for it again.
			if errors.Is(err, engine.ErrUnavailable) {
				return err
			}
			tx.verdicts[k] = err
		}
		return tx.verdicts[key]
	})
}

// refuseSecret returns an *OverwriteError if key holds a secret in tx. A missing key may be
// written, and so may a key whose value is damaged.
func refuseSecret(tx engine.Tx, key string) error {
	old, err := tx.Get(key)
	switch {
	case err == nil && secret.Is(old.Value):
		return &OverwriteError{Key: key}
	case errors.Is(err, engine.ErrNotFound), errors.Is(err, engine.ErrDamaged):
		return nil
	}
	return err
}

// ValueToReplace returns the value that a write of key in tx would replace, or nil if the key is
// missing or damaged. tx must come from Update. As with checkCommitted, the read cannot make an open
// transaction conflict.
func (c *Conn) ValueToReplace(ctx context.Context, tx engine.Tx, key string) (value []byte, err error) {
	read := func(tx engine.Tx) error {
		e, err := tx.Get(key)
		if errors.Is(err, engine.ErrNotFound) || errors.Is(err, engine.ErrDamaged) {
			return nil
		}
		value = e.Value
		return err
	}
	if c.tx == nil || c.tx.queued.has(c.options.Family, key) {
		err = read(tx)
	} else {
		err = c.ViewCommitted(ctx, read)
	}
	return value, err
}

// HasSecret reports whether one of the keys holds a secret, taking the writes of the open
// transaction into account. A key that cannot be read may hold one, and so counts.
func (c *Conn) HasSecret(ctx context.Context, keys []string) (found bool) {
	err := c.ViewCommitted(ctx, func(tx engine.Tx) error {
		for _, key := range prefetch.All(tx, keys) {
			view := tx
			if c.tx != nil && c.tx.queued.has(c.options.Family, key) {
				view = c.Family(c.tx.WithContext(ctx))
			}
			e, err := view.Get(key)
			found = found || secret.Is(e.Value) || IsReadFailure(err)
		}
		return nil
	})
	return found || IsReadFailure(err)
}
