// Package families refuses --cf where it cannot limit a command, which works on all column families.
//
// A column family is a separate key space within a database, and the flag --cf selects one. A user
// who passes it to a command such as rekey may expect the other families to be left alone. That
// matters only if the database has keys in another family, so this package checks that.
package families

import (
	"context"
	"slices"

	"github.com/spf13/cobra"

	"kvsh/cmd/internal/dbpath"
	"kvsh/cmd/internal/message/exit"
	"kvsh/cmd/internal/query"
	"kvsh/cmd/internal/session"
	"kvsh/engine"
	"kvsh/engine/local"
)

// CheckFlag returns an error if the line of a command that works on all column families has --cf,
// and the database has other families. effect begins the message, as in "hash covers". The family
// of a whole script or shell is accepted, because it was not chosen for this command.
func CheckFlag(c *cobra.Command, s *session.Session, effect string) error {
	if !c.Flags().Changed("cf") || !affectsOthers(c, s) {
		return nil
	}
	return exit.Usagef("%s all column families, not just the one given with --cf", effect).
		WithHint("if that is what you want, leave out --cf")
}

// affectsOthers reports whether the database has other column families than the one given with --cf.
func affectsOthers(c *cobra.Command, s *session.Session) (found bool) {
	if !dbpath.IsURL(s.Path()) {
		return HasOthers(c.Context(), s.Path(), s.Settings.Family)
	}
	err := s.DB.View(c.Context(), func(tx engine.Tx) error {
		found = hasKeysOutside(tx, s.Settings.Family)
		return nil
	})
	return found && err == nil
}

// HasOthers reports whether the local database at path has keys outside the given column family. It
// returns false if the database cannot be read, so that a damaged database can still be restored.
func HasOthers(ctx context.Context, path, family string) (has bool) {
	db, err := local.Open(path, local.Options{MustExist: true, ReadOnly: true})
	if err != nil {
		return false
	}
	defer db.Close()
	err = db.View(ctx, func(tx engine.Tx) error {
		has = hasKeysOutside(tx, family)
		return nil
	})
	return has && err == nil
}

// hasKeysOutside is HasOthers for a transaction. It returns false if a read fails.
func hasKeysOutside(tx engine.Tx, family string) bool {
	families, err := query.FamiliesWithKeys(tx)
	return err == nil && slices.ContainsFunc(families, func(name string) bool { return name != family })
}
