package session

import (
	"kvsh/cmd/internal/locks"
)

// Locks returns the named locks of the database. Open the store first, because the locks of a server are taken through it.
func (s *Session) Locks() locks.Set {
	return locks.Set{Path: s.Path(), Store: s.Store, Note: s.Note}
}
