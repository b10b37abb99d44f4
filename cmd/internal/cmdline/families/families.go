// Package families refuses --cf where it cannot limit a command, which works on all column families.
//
// A column family is a separate key space within a database, and the flag --cf selects one. A user
// who passes it to a command such as rekey may expect the other families to be left alone. That
// matters only if the database has keys in another family, so this package checks that. A database
// that cannot be read may have such keys.
package families

import (
	"context"
	"slices"

	"github.com/spf13/cobra"

	"kvsh/cmd/internal/dbconn"
	"kvsh/cmd/internal/dbpath"
	"kvsh/cmd/internal/message/exit"
	"kvsh/cmd/internal/message/notice"
	"kvsh/cmd/internal/query"
	"kvsh/cmd/internal/session"
	"kvsh/engine"
	"kvsh/engine/local"
)

// Check returns an error if a column family is selected for a command that copies or changes all of
// them, and the database has other families. effect begins the message, as in "a snapshot has".
// instead has the commands that do keep to the family, each with its label.
func Check(c *cobra.Command, s *session.Session, effect string, instead ...notice.Command) error {
	if !IsSelected(c, s) || !affectsOthers(c, s) {
		return nil
	}
	return Refusal(c, effect, instead...)
}

// CheckFlag is Check for a command that neither copies nor removes data, such as hash. It accepts the
// family of a whole script or shell, because that was not chosen for this command.
func CheckFlag(c *cobra.Command, s *session.Session, effect string) error {
	if !c.Flags().Changed("cf") {
		return nil
	}
	return Check(c, s, effect)
}

// IsSelected reports whether the line has --cf, or its script or shell has selected a column family.
func IsSelected(c *cobra.Command, s *session.Session) bool {
	return c.Flags().Changed("cf") || s.Settings.Family != ""
}

// Refusal returns the error of Check. Its hint does not offer the line without --cf as a command,
// because that line may leak or remove the data that the user meant to spare.
func Refusal(c *cobra.Command, effect string, instead ...notice.Command) *exit.Error {
	err := exit.Usagef("%s all column families, not just the selected one", effect)
	err.Hint = notice.Note("to cover all families, leave out --cf", instead...)
	if !c.Flags().Changed("cf") {
		deselect := []notice.Command{notice.Written(".set cf ''")}
		err.Hint = notice.Note("to cover all families, run this first", append(deselect, instead...)...)
	}
	return err
}

// affectsOthers reports whether the database has other column families than the selected one.
func affectsOthers(c *cobra.Command, s *session.Session) (found bool) {
	if dbpath.IsDatabase(s.Path()) {
		return HasOthers(c.Context(), s.Path(), s.Settings.Family)
	}
	err := s.DB.View(c.Context(), func(tx engine.Tx) (err error) {
		found, err = hasKeysOutside(tx, s.Settings.Family)
		return err
	})
	s.DB.FailCheck(err)
	return found || dbconn.IsReadFailure(err)
}

// HasOthers reports whether the local database at path has keys outside the given column family, or
// cannot be read.
func HasOthers(ctx context.Context, path, family string) (has bool) {
	db, err := local.Open(path, local.Options{MustExist: true, ReadOnly: true})
	if err != nil {
		return dbconn.IsReadFailure(err)
	}
	defer db.Close()
	err = db.View(ctx, func(tx engine.Tx) (err error) {
		has, err = hasKeysOutside(tx, family)
		return err
	})
	return has || dbconn.IsReadFailure(err)
}

func hasKeysOutside(tx engine.Tx, family string) (bool, error) {
	families, err := query.FamiliesWithKeys(tx)
	return slices.ContainsFunc(families, func(name string) bool { return name != family }), err
}
