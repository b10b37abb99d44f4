package session

import (
	"kvsh/cmd/internal/process/locks"
	"kvsh/engine/remote"
)

// Locks returns the named locks of the database. Open the store first, because the locks of a server are taken through it.
func (s *Session) Locks() locks.Set {
	server, _ := s.DB.Reader().(remote.Locker)
	return locks.Set{Path: s.Path(), Server: server, Note: s.warnOfNetwork}
}

// RealLocks is like Locks, except in a program that the command try runs on a temporary copy of the
// database. There it returns the locks of the original database, because the actions that a lock
// protects are real even under try.
func (s *Session) RealLocks() locks.Set {
	set := s.Locks()
	if s.TriedCopy() != "" {
		set.Path = s.OriginalOf(s.absolutePath())
	}
	return set
}
