package session

import (
	"context"
	"errors"

	"kvsh/engine"
	"kvsh/engine/local"
)

// Commands such as forget and restore --replace put a new database at the path of the old one, and a store that is still
// open then returns engine.ErrReplaced. The session reopens the path itself instead of using local.Options.Reopen,
// because the database may also have been removed. In that case a read must report that there is no database, and a
// write must create one.

// Refresh makes the next Open reopen the database if it has been replaced.
func (c *connection) Refresh() {
	if db, ok := c.Store.(*local.DB); ok && db.Replaced() {
		c.OpenedAs = OpenKey{}
	}
}

// RefreshIfReplaced reports whether err means that the database was replaced. If so, it calls Refresh, so that the
// caller can open the store again and continue.
func (c *connection) RefreshIfReplaced(err error) bool {
	if !errors.Is(err, engine.ErrReplaced) {
		return false
	}
	c.Refresh()
	return true
}

// transact opens the store and runs fn in a read-only or read-write transaction. If the database was replaced before
// fn started, transact tries again on the new database. It does not retry once fn has started, because fn may already
// have printed results from the old database.
func (s *Session) transact(ctx context.Context, want Access, fn func(engine.Tx) error) error {
	for {
		store, err := s.Open(want)
		if err != nil {
			return err
		}
		run := store.Update
		if want == ToRead {
			s.WarnIfEndUnknown(ctx)
			run = store.View
		}
		started := false
		err = run(ctx, func(tx engine.Tx) error {
			started = true
			return fn(tx)
		})
		if started || !s.RefreshIfReplaced(err) {
			return err
		}
	}
}
