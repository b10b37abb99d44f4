package session

import (
	"kvsh/cmd/internal/dbconn"
	"kvsh/cmd/internal/dbpath"
	"kvsh/engine/local"
)

// CanGroup reports whether the settings let commands share a commit. A time limit or a timer would be about the wrong thing,
// since each command returns before its write is committed.
func (s *Session) CanGroup() bool {
	set := &s.Settings
	return !s.DB.InTx() && !set.DryRun && !set.Timer && set.Timeout == 0 && s.DB.CheckWritable() == nil
}

// GroupStore returns the store for a group of writes. It returns nil if the database is on a server, does not exist yet or
// cannot be opened. A single write can deal with each of those.
func (s *Session) GroupStore() *local.DB {
	if s.DB.Store() == nil && !dbpath.IsDatabase(s.Path()) {
		return nil
	}
	store, _ := s.DB.Open(dbconn.ToRead)
	db, _ := store.(*local.DB)
	return db
}
