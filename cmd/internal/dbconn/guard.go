package dbconn

import (
	"context"
	"errors"
	"slices"
	"time"

	"kvsh/cmd/internal/prefetch"
	"kvsh/engine"
	"kvsh/format/secret"
)

// Plain text never replaces a secret unless a command opts out. Update checks each write of a transaction, and the engine
// checks a bulk load. Only serve has its own guard, because its clients do not write through a Conn.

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

	plainKey string // the command has just read this key and found no secret, so a write needs no second read

	// These fields are used only inside an open transaction, see checkCommitted.
	announced []string         // by Prefetch, and not checked yet
	verdicts  map[string]error // the results of refuseSecret for the keys that were checked last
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

func (tx *guardedTx) check(key string, value []byte) error {
	isKnownPlain := key == tx.plainKey
	tx.plainKey = ""
	if isKnownPlain || secret.Is(value) {
		return nil
	}
	if tx.conn.tx == nil || tx.conn.tx.queued[QueuedKey{tx.family, key}] {
		return refuseSecret(tx.Tx, key)
	}
	return tx.checkCommitted(key)
}

// checkCommitted looks for a secret in the newest state. If the open transaction read the key instead, its commit would conflict
// with any other write of that key. The announced keys are checked in the same view, to save round trips.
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
			if errors.Is(err, engine.ErrUnavailable) { // Each further key would wait for the server again.
				return err
			}
			tx.verdicts[k] = err
		}
		return tx.verdicts[key]
	})
}

func refuseSecret(tx engine.Tx, key string) error {
	old, err := tx.Get(key)
	switch {
	case err == nil && secret.Is(old.Value):
		return &OverwriteError{Key: key}
	case errors.Is(err, engine.ErrNotFound), errors.Is(err, engine.ErrDamaged): // a damaged value can be overwritten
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
	if c.tx == nil || c.tx.queued[QueuedKey{c.options.Family, key}] {
		err = read(tx)
	} else {
		err = c.ViewCommitted(ctx, read)
	}
	return value, err
}

// HasSecret reports whether one of the keys is known to hold a secret.
func (c *Conn) HasSecret(ctx context.Context, keys []string) (found bool) {
	_ = c.ViewCommitted(ctx, func(tx engine.Tx) error {
		for _, key := range prefetch.All(tx, keys) {
			view := tx
			if c.tx != nil && c.tx.queued[QueuedKey{c.options.Family, key}] {
				view = c.Family(c.tx.WithContext(ctx))
			}
			e, _ := view.Get(key)
			found = found || secret.Is(e.Value)
		}
		return nil
	})
	return found
}
