package dbconn

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"iter"
	"time"

	"kvsh/cmd/internal/message/quote"
	"kvsh/engine"
	"kvsh/engine/history"
	"kvsh/engine/local"
	"kvsh/engine/remote"
	"kvsh/format/secret"
)

// This file has the writes that may be too large for Update, which keeps a transaction in memory.
// Like Update, a load joins the open transaction if there is one. It differs in these ways:
//
//   - It cannot join a group, in which the lines of a script share one fsync (group.go).
//   - A dry run only counts the changes.
//   - Its context must come from GuardLoads or Unguarded, which decide whether plain text may
//     replace a secret.
//   - A command must raise its doubts (doubts.go) before the load begins.

// BulkWrites and BulkBytes limit the number and the size of the writes that mv and cp make with
// Update. Past either limit, they write to a database in a directory with a bulk load, which needs
// only bounded memory.
const (
	BulkWrites = 100_000
	BulkBytes  = engine.MaxTxSize / 2
)

// Writes is a sequence of writes, each of which names its column family.
type Writes = iter.Seq2[engine.Write, error]

// CanStream reports whether a bulk write needs only bounded memory, because the store is local and
// no transaction is open. The store must be open.
func (c *Conn) CanStream() bool {
	_, isLocal := c.store.(*local.DB)
	return isLocal && c.tx == nil
}

// LoadOptions are the fields of engine.LoadOptions that a command chooses.
type LoadOptions struct {
	OnConflict engine.OnConflict
	CommitTime time.Time // needs a local store, and no open transaction
}

// Load is like Update, for any number of writes that do not depend on the database.
func (c *Conn) Load(ctx context.Context, writes Writes, o LoadOptions) (engine.LoadResult, WriteResult, error) {
	switch {
	case c.tx != nil:
		return c.loadInTx(ctx, writes, o.OnConflict)
	case c.options.DryRun:
		// Unlike a dry Update, a dry load is allowed with --readonly.
		return c.loadDry(ctx, writes, o.OnConflict)
	}

	store, err := c.OpenDirect(ToWrite)
	if err != nil {
		return engine.LoadResult{}, WriteResult{}, err
	}
	writes = c.thenStartArchive(ctx, writes)
	return c.loadNow(func() (engine.LoadResult, error) {
		return store.LoadWith(ctx, writes, engine.LoadOptions{OnConflict: o.OnConflict, CommitTime: o.CommitTime})
	})
}

// LargeOptions are the options of UpdateLarge. It ignores them in an open transaction or a dry run.
type LargeOptions struct {
	Local     local.LargeOptions // for a local store
	Overwrite *remote.Overwrite  // for a server; may be nil
}

// UpdateLarge is like Load with engine.Replace, for writes that depend on the database. compute
// returns the writes for a given state, and read is the transaction of a running View. compute may
// be called again if another writer interferes. isInvolved must report true for every key that
// compute writes or depends on; see local.DB.UpdateLarge.
func (c *Conn) UpdateLarge(
	ctx context.Context, read engine.Tx,
	compute func(engine.Tx) Writes, isInvolved func(family, key string) bool, o LargeOptions,
) (engine.LoadResult, WriteResult, error) {
	if c.tx != nil || c.options.DryRun {
		return c.Load(ctx, compute(read), LoadOptions{OnConflict: engine.Replace})
	}
	return c.loadNow(func() (engine.LoadResult, error) {
		if server, ok := c.store.(remote.Store); ok {
			return server.LoadComputed(ctx, func(tx engine.Tx) Writes {
				if onServer, ok := tx.(remote.OverwriteTx); ok {
					onServer.MeanToOverwrite(o.Overwrite, secret.Is)
				}
				return compute(tx)
			})
		}
		if err := c.StartArchive(ctx, c.openedAs.Archive); err != nil {
			return engine.LoadResult{}, err
		}
		return c.store.(*local.DB).UpdateLargeWith(ctx, read, compute, isInvolved, o.Local)
	})
}

// LoadSparing is like Load with engine.Replace, but leaves an existing key alone if spares returns
// true for its entry; see engine.LoadOptions. It returns engine.ErrUnsupported in a dry run, or
// if CanStream is false.
func (c *Conn) LoadSparing(ctx context.Context, writes Writes, spares func(engine.Entry) (bool, error)) (engine.LoadResult, WriteResult, error) {
	if !c.CanStream() || c.options.DryRun {
		return engine.LoadResult{}, WriteResult{}, engine.ErrUnsupported
	}
	o := engine.LoadOptions{Spares: spares}
	return c.loadNow(func() (engine.LoadResult, error) { return c.store.LoadWith(ctx, writes, o) })
}

// Undo is history.Undo on the open store, with the column family and the dry run of the options. It
// cannot be part of a transaction or a group.
func (c *Conn) Undo(ctx context.Context, o history.UndoOptions) (history.UndoResult, WriteResult, error) {
	switch {
	case c.options.ReadOnly:
		return history.UndoResult{}, WriteResult{}, engine.ErrReadOnly
	case c.tx != nil, c.group != nil:
		return history.UndoResult{}, WriteResult{}, engine.ErrUnsupported
	}
	if err := cmp.Or(c.checkEarlierLines(), c.Refusal()); err != nil {
		return history.UndoResult{}, WriteResult{}, err
	}

	o.Family, o.DryRun = c.options.Family, c.options.DryRun
	result, err := history.Undo(ctx, c.store, o)
	hasWritten := result.Keys > 0 && !o.DryRun
	if err == nil && hasWritten {
		c.commits.Add(1)
	}
	w := WriteResult{Rev: result.Rev, Dry: o.DryRun}
	if err == nil {
		c.release(w)
	}
	return result, w, err
}

// loadNow checks that the command may write, and calls load, which commits. After a success, it
// counts the commit if a key has changed, and prints the held notices.
func (c *Conn) loadNow(load func() (engine.LoadResult, error)) (engine.LoadResult, WriteResult, error) {
	if err := cmp.Or(c.CheckWritable(), c.LeaveGroup(), c.CheckStrict()); err != nil {
		return engine.LoadResult{}, WriteResult{}, err
	}

	counts, err := load()
	if err == nil && counts.Added+counts.Changed+counts.Deleted > 0 {
		c.commits.Add(1)
	}
	w := WriteResult{Rev: counts.Rev}
	if err == nil {
		c.release(w)
	}
	return counts, w, err
}

func (c *Conn) loadInTx(ctx context.Context, writes Writes, on engine.OnConflict) (counts engine.LoadResult, w WriteResult, err error) {
	w, err = c.Update(ctx, func(tx engine.Tx) (err error) {
		counts, err = engine.LoadTx(tx.In(""), writes, on)
		return err
	})
	if refused, ok := errors.AsType[*OverwriteError](err); ok {
		err = fmt.Errorf("key %s: %w", quote.Word(refused.Key), err)
	}
	return counts, w, err
}

func (c *Conn) loadDry(ctx context.Context, writes Writes, on engine.OnConflict) (counts engine.LoadResult, w WriteResult, err error) {
	w = WriteResult{Dry: true}
	if err := c.Refusal(); err != nil {
		return counts, w, err
	}
	store, err := c.OpenOrEmpty()
	if err != nil {
		return counts, w, err
	}
	counts, err = store.LoadWith(ctx, writes, engine.LoadOptions{OnConflict: on, DryRun: true})
	if err == nil {
		c.release(w)
	}
	return counts, w, err
}
