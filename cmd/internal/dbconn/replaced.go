package dbconn

import (
	"context"
	"errors"
	"io/fs"
	"time"

	"kvsh/cmd/internal/dbpath"
	"kvsh/engine"
	"kvsh/engine/disk/manifest"
	"kvsh/engine/local"
	"kvsh/engine/remote"
)

// Commands such as forget and restore --replace put a new database at the path of the old one, and a store that is still
// open then returns engine.ErrReplaced. A Conn reopens the path itself instead of using local.Options.Reopen,
// because the database may also have been removed. In that case a read must report that there is no database, and a
// write must create one. A server that is back with older data counts as replaced too.

// isReplaced reports whether the open store is known to have been replaced.
func (c *Conn) isReplaced() bool {
	return c.store != nil && c.store.Replaced()
}

// Refresh makes the next Open reopen the database if it has been replaced. It does nothing in a
// group of writes (see WithGroup), which made that check when it took the write lock, or after
// KeepToHistory.
func (c *Conn) Refresh() {
	if c.group == nil && c.endStandIn == nil && c.isReplaced() {
		// The zero key matches no key that a command can ask for.
		c.openedAs = OpenKey{}
	}
}

// RefreshIfReplaced reports whether err means that the database was replaced. If so, it calls Refresh, so that the
// caller can open the store again and continue. It reports false if the command HasLostHistory.
func (c *Conn) RefreshIfReplaced(err error) bool {
	if !errors.Is(err, engine.ErrReplaced) || c.HasLostHistory() {
		return false
	}
	c.Refresh()
	return true
}

// Reopen is like OpenDirect(ToRead), but closes and reopens a store that is already open.
func (c *Conn) Reopen() (Store, error) {
	c.openedAs = OpenKey{}
	return c.OpenDirect(ToRead)
}

// OpenCurrent is like Open(ToRead), but first runs an empty View, which reopens the store if its
// database has been replaced.
func (c *Conn) OpenCurrent(ctx context.Context) (Reader, error) {
	if err := c.View(ctx, func(engine.Tx) error { return nil }); err != nil {
		return nil, err
	}
	return c.Open(ToRead)
}

// KeepToHistory binds the running command to the history of its database, until ReleaseHistory. Its
// reads and writes then outlast an erasure, even through a Reader that it already has; see
// local.KeepToHistory. If a database with another history takes the place, as after a restore,
// they return engine.ErrReplaced.
//
// It is for a command that cannot start over: it prints while it reads, or its meaning depends on
// revisions. It does nothing in a transaction or a group, or if the database is not a directory.
func (c *Conn) KeepToHistory(ctx context.Context) {
	if c.endStandIn != nil || c.tx != nil || c.group != nil || !dbpath.IsDatabase(c.path()) {
		return
	}
	for {
		// The command reports any error when it meets it again.
		store, _ := c.Open(ToRead)
		db, isLocal := store.(*local.DB)
		if !isLocal {
			return
		}
		_, err := engine.NewestRev(ctx, db)
		if err == nil {
			c.store, c.endStandIn = local.KeepToHistory(db)
		}
		if !c.RefreshIfReplaced(err) {
			return
		}
	}
}

// HasLostHistory reports whether KeepToHistory is in effect, and something other than an erasure
// has replaced the database.
func (c *Conn) HasLostHistory() bool { return c.endStandIn != nil && c.isReplaced() }

// ReleaseHistory undoes KeepToHistory, if that is in effect.
func (c *Conn) ReleaseHistory() {
	if c.endStandIn != nil {
		c.store, c.endStandIn = c.endStandIn(), nil
	}
}

// HasLost reports whether url is the last database on a server that was found to have lost data.
func (c *Conn) HasLost(url string) bool { return url != "" && url == c.lostURL }

// transact opens the store and runs fn in a read-only or read-write transaction. If the database was replaced before
// fn started, transact tries again on the new database. It does not retry once fn has started, because fn may already
// have printed results from the old database.
func (c *Conn) transact(ctx context.Context, want Access, fn func(engine.Tx) error) error {
	for retries := 0; ; retries++ {
		store, err := c.OpenDirect(want)
		if err != nil {
			return err
		}
		run := store.Update
		if want == ToRead {
			c.WarnIfEndUnknown(ctx)
			run = store.View
		}

		started := false
		err = run(ctx, func(tx engine.Tx) error {
			started = true
			return fn(tx)
		})
		// A server begins a write only at its first operation, so fn may have started without seeing any data.
		if err != nil && errors.As(err, new(remote.BeginError)) {
			started = false
		}

		if started || !c.RefreshIfReplaced(err) {
			return err
		}
		if err := backOff(ctx, retries); err != nil {
			return err
		}
	}
}

// begin starts a transaction on the store that open returns. If that store has been replaced, begin
// calls open again, until it succeeds, fails for another reason, or ctx ends.
func (c *Conn) begin(ctx context.Context, open func() (Store, error)) (engine.OpenTx, error) {
	for retries := 0; ; retries++ {
		store, err := open()
		if err != nil {
			return nil, err
		}
		tx, err := store.Begin(ctx)
		if !c.RefreshIfReplaced(err) {
			return tx, err
		}
		if err := backOff(ctx, retries); err != nil {
			return nil, err
		}
	}
}

// RepeatIfReplaced calls write, and calls it again as long as it fails because the database was
// replaced. Unlike StartOverIfReplaced, it goes on with whatever is at the path, even nothing.
func (c *Conn) RepeatIfReplaced(ctx context.Context, write func() error) error {
	for retries := 0; ; retries++ {
		err := write()
		if !c.MayRepeat(err) {
			return err
		}
		c.Refresh()
		if err := backOff(ctx, retries); err != nil {
			return err
		}
	}
}

// StartOverIfReplaced runs job, and runs it again as long as it fails because a database that it
// uses was replaced. job must open its databases itself, and must wrap its error in a FinalError
// once it has done something that a second run would do twice.
//
// The job fails if the database of the Conn was removed, if its server has lost data, or if the
// command HasLostHistory. It also fails inside a transaction or a group, which cannot move to
// another store.
//
// Session.RunCommand does this for every command that has had no effect. So a command needs it only
// to resume a job that has already committed, or started a program.
func (c *Conn) StartOverIfReplaced(ctx context.Context, job func() error) error {
	wasInTx := c.tx != nil // A commit ends its transaction, also if it fails.
	for retries := 0; ; retries++ {
		err := job()
		isBoundToStore := wasInTx || c.tx != nil || c.group != nil
		if isBoundToStore || !c.MayRepeat(err) {
			return err
		}
		_, isServer := c.store.(remote.Store)
		if (isServer && c.isReplaced()) || c.HasLostHistory() {
			return err
		}
		if err := backOff(ctx, retries); err != nil {
			return err
		}

		// Reopen creates no database, whereas a job that writes would.
		if c.isReplaced() {
			if _, err := c.Reopen(); err != nil {
				return err
			}
		}
	}
}

// WithFewAttempts returns a job for StartOverIfReplaced whose tenth error is final. It is for a job
// that must end, and that runs a program of the user, which may cause the replacement each time.
func WithFewAttempts(job func() error) func() error {
	attempts := 0
	return func() error {
		attempts++
		err := job()
		if err != nil && attempts >= 10 {
			return FinalError{err}
		}
		return err
	}
}

// A FinalError is an error after which StartOverIfReplaced does not run its job again.
type FinalError struct{ Err error }

func (e FinalError) Error() string { return e.Err.Error() }
func (e FinalError) Unwrap() error { return e.Err }

// MayRepeat reports whether err is only due to a replacement, so that another attempt is safe.
func (c *Conn) MayRepeat(err error) bool {
	if err == nil || errors.Is(err, engine.ErrUnknownOutcome) || errors.As(err, new(FinalError)) {
		return false
	}
	return errors.Is(PreferReplaced(c.store, err), engine.ErrReplaced)
}

// PreferReplaced returns engine.ErrReplaced if store, which may be nil, has been replaced, and err
// may follow from that. Otherwise it returns err. forget deletes the files of the old database,
// which looks like damage or a trimmed history to a call that is still using them.
func PreferReplaced(store Store, err error) error {
	isSymptom := errors.Is(err, fs.ErrNotExist) || errors.Is(err, engine.ErrDamaged) ||
		errors.Is(err, engine.ErrHistoryGone) || errors.Is(err, manifest.ErrManifestReplaced)
	if isSymptom && store != nil && store.Replaced() {
		return engine.ErrReplaced
	}
	return err
}

// backOff waits before a database that was replaced is opened again. The first retry does not wait.
func backOff(ctx context.Context, retries int) error {
	const step, longest = 50 * time.Millisecond, time.Second
	select {
	case <-time.After(min(time.Duration(retries)*step, longest)):
	case <-ctx.Done():
	}
	return ctx.Err()
}
