package session

import "kvsh/cmd/internal/locks"

// Locks returns the named locks of the database. Open the store first, because the locks of a server are taken through it.
func (s *Session) Locks() locks.Set {
	server, _ := s.DB.Reader().(locks.Server)
	return locks.Set{Path: s.Path(), Server: server, Note: s.warnOfNetwork}
}

// RealLocks is like Locks, but under try it returns the locks of the real database, because a program's actions are real there too.
func (s *Session) RealLocks() locks.Set {
	set := s.Locks()
	if s.TriedCopy() != "" {
		set.Path = s.OriginalOf(s.absolutePath())
	}
	return set
}
