package session

import (
	"context"
	"errors"

	"kvsh/cmd/internal/dbpath"
	"kvsh/engine"
	"kvsh/engine/local"
)

// An Updater runs the transactions of Update and View in place of the store, as a *local.Group does.
type Updater interface {
	Update(ctx context.Context, fn func(engine.Tx) error) (engine.Rev, error)
}

// WithUpdater calls run, during which Update and View pass their transactions to u and the store stays open.
func (s *Session) WithUpdater(u Updater, run func()) {
	s.updater = u
	defer func() { s.updater = nil }()
	run()
}

// ErrLeavesGroup ends a read that has joined a group. The script discards its output, commits the group, and runs it again.
var ErrLeavesGroup = errors.New("the command cannot run in a group")

// LeaveGroup returns ErrLeavesGroup if the command runs in a group. A read calls it before it does anything that may wait, or
// that would not see the group's writes.
func (s *Session) LeaveGroup() error {
	if s.updater != nil {
		return ErrLeavesGroup
	}
	return nil
}

// CanGroup reports whether the settings let commands share a commit. A time limit or a timer would be about the wrong thing,
// since each command returns before its write is committed.
func (s *Session) CanGroup() bool {
	set := &s.Settings
	return s.Tx == nil && !set.DryRun && !set.Timer && set.Timeout == 0 && s.CheckWritable() == nil
}

// GroupStore returns the store for a group of writes. It returns nil if the database is on a server, does not exist yet or
// cannot be opened. A single write can deal with each of those.
func (s *Session) GroupStore() *local.DB {
	if s.Store == nil && !dbpath.IsDatabase(s.Path()) {
		return nil
	}
	store, _ := s.Open(ToRead)
	db, _ := store.(*local.DB)
	return db
}
