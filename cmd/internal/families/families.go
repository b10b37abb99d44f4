// Package families warns that --cf does not limit a command which works on all column families.
//
// A column family is a separate key space within a database, and the flag --cf selects one. A user
// who passes it to a command such as rekey may expect the other families to be left alone. The
// warning matters only if the database has keys in another family, so this package checks that.
package families

import (
	"context"
	"maps"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"kvsh/cmd/internal/cmdline"
	"kvsh/cmd/internal/dbpath"
	"kvsh/cmd/internal/query"
	"kvsh/cmd/internal/quote"
	"kvsh/cmd/internal/session"
	"kvsh/engine"
	"kvsh/engine/local"
	"kvsh/format"
)

// Ignored declares that a command ignores --cf and works on all column families. instead is the
// part of the warning that says what the command does. The warning appears only if AffectsOthers is
// true.
func Ignored(instead string) cmdline.Ignored {
	return cmdline.Ignored{Flag: "cf", Instead: instead, Matters: AffectsOthers}
}

// WarnIfCopied prints the warning of Ignored for a command that has just copied a database to path.
// It warns afterwards, because only the result shows whether there are other families.
func WarnIfCopied(c *cobra.Command, s *session.Session, path, instead string) {
	if s.Settings.Family != "" && HasOthers(c.Context(), path, s.Settings.Family) {
		s.Tell(Ignored(instead).Warning())
	}
}

// AffectsOthers reports whether the database has other column families than the one given with --cf.
func AffectsOthers(c *cobra.Command, s *session.Session) (found bool) {
	if !dbpath.IsURL(s.Path()) {
		return HasOthers(c.Context(), s.Path(), s.Settings.Family)
	}
	err := s.DB.View(c.Context(), func(tx engine.Tx) error {
		found = hasKeysOutside(tx, s.Settings.Family)
		return nil
	})
	return found && err == nil
}

// HasOthers reports whether the local database at path has keys outside the given column family. A
// command that changes every family then warns about --cf, or refuses it. HasOthers returns false
// if the database cannot be read, so that a damaged database can still be restored.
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

// OutsideKeys collects the keys that a command changes outside the column family of --cf, by
// family, so that it can warn about them.
type OutsideKeys map[string]*familyKeys

// familyKeys summarizes the changed keys of one column family.
type familyKeys struct {
	first []string // at most maxNamedKeys, quoted
	last  string   // the key that was added last
	count int64
}

// maxNamedKeys is how many keys a warning names. It only counts the rest.
const maxNamedKeys = 5

// Add counts a changed key if it is outside --cf. The keys of a family must come in ascending
// order. A key that breaks the order means that the transaction is being retried, so the count of
// its family starts again.
func (outside OutsideKeys) Add(s *session.Session, family, key string) {
	if s.Settings.Family == "" || s.Settings.Family == family {
		return
	}
	keys := outside[family]
	if keys == nil || key <= keys.last {
		keys = &familyKeys{}
		outside[family] = keys
	}
	keys.last = strings.Clone(key)
	keys.count++
	if len(keys.first) < maxNamedKeys {
		keys.first = append(keys.first, quote.Word(key))
	}
}

// Warn prints a warning for each family. The names of its keys follow intro.
func (outside OutsideKeys) Warn(s *session.Session, intro string) {
	for _, family := range slices.Sorted(maps.Keys(outside)) {
		keys := outside[family]
		name := "the default family"
		if family != "" {
			name = "the family " + quote.Word(family)
		}
		text := intro + " " + strings.Join(keys.first, ", ")
		if more := keys.count - int64(len(keys.first)); more > 0 {
			text += " and " + format.HumanPlural(more, "more key")
		}
		s.Tell(Ignored(text + " in " + name).Warning())
	}
}
