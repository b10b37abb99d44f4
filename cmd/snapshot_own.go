package cmd

import (
	"context"
	"errors"

	"kvsh/cmd/internal/session"
	"kvsh/engine"
	"kvsh/engine/backup"
)

// How a snapshot relates to the database that the user has named.
const (
	ofThisDatabase  = "this database"
	ofOtherHistory  = "other history"
	ofOtherCopy     = "other copy"
	ofOtherDatabase = "other database"
)

// originFinder returns a function that says how a snapshot relates to the database of the session. It returns nil if the
// command line does not name a database, or if its identity cannot be read.
func originFinder(ctx context.Context, s *session.Session) func(*session.Backup) string {
	if s.Settings.DB == "" {
		return nil
	}
	identity := session.Identify(s.Path())
	if identity.Source == "" {
		return nil
	}
	db, openErr := s.Files()
	return func(b *session.Backup) string {
		switch {
		case b.DatabaseID() != identity.ID():
			return ofOtherDatabase
		case !identity.Made(*b):
			return ofOtherCopy
		case openErr != nil:
			return ofThisDatabase
		}
		// Any other error means that the history is expired or damaged, which leaves nothing to compare.
		err := db.Follows(ctx, b.Rev, b.Stamp)
		if errors.Is(err, backup.ErrOtherHistory) || errors.Is(err, engine.ErrNotYet) && !db.EndUnknown() {
			return ofOtherHistory
		}
		return ofThisDatabase
	}
}

// originNotes returns a note for a snapshot that is not the database's own, for output that has no column for the origin.
func originNotes(name, origin, database string) []string {
	if origin == ofThisDatabase {
		return nil
	}
	return []string{name + " is not a backup of " + database + ": " + origin}
}
