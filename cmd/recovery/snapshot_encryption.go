package recovery

import (
	"context"
	"fmt"
	"os"
	"slices"
	"strings"

	"kvsh/cmd/internal/backups"
	"kvsh/cmd/internal/dbpath"
	"kvsh/cmd/internal/message/exit"
	"kvsh/cmd/internal/message/quote"
	"kvsh/cmd/internal/session"
	"kvsh/cmd/internal/userfile"
	"kvsh/engine/ospath"
	"kvsh/format/secret"
)

// A directory of encrypted backups is often mirrored to a place that the user does not trust. This
// file keeps snapshot save from putting anything there that others can read: a plain snapshot, or
// one that is encrypted to a key that may have leaked.

// checkMayBePlain returns an error if a snapshot of db without encryption would join encrypted
// ones, in the target directory or beside the target file. It does not encrypt unasked, because the
// private key may be lost along with the database.
func checkMayBePlain(ctx context.Context, s *session.Session, db backups.DB, target string, isDir bool) error {
	if userfile.IsStdout(target) {
		return nil
	}
	dir := target
	if !isDir {
		dir = ospath.Dir(target)
		if dbpath.IsDatabase(s.Path()) && holdsDatabase(dir, s.Path()) {
			return nil // Anyone who can read the file can read the database too.
		}
	}

	// The check that follows reports a log that cannot be read.
	database := backups.Identify(s.Path())
	database.Source = db.Source() // Identify finds none for a snapshot.
	database, _ = database.WithLog(ctx, db)
	last, ok, err := database.EncryptedBackupIn(dir)
	if err != nil {
		return err
	}
	if !ok {
		return nil
	}
	return exit.Refusedf("this snapshot would not be encrypted, unlike %s", quote.Word(last.Path)).
		WithHint("add --encrypt-to with the key of your backups; to stop encrypting, save to another directory")
}

// holdsDatabase reports whether dir is the parent directory of the database at path.
func holdsDatabase(dir, path string) bool {
	here, _ := os.Stat(dir) // After an error, SameFile returns false.
	parent, _ := os.Stat(ospath.Parent(path))
	return os.SameFile(here, parent)
}

// withoutReplacedKeys returns the recipients, with the user's current key in place of any key that
// rekey --new-key has replaced. A backup job may still name the old key, which may have leaked.
func withoutReplacedKeys(ctx context.Context, s *session.Session, recipients backups.Recipients) (backups.Recipients, error) {
	source, err := s.Keys.Source()
	if err != nil {
		return recipients, nil
	}
	replaced, err := source.Replaced()
	if err != nil {
		return nil, err
	}
	if !slices.ContainsFunc(recipients, replaced.Has) {
		return recipients, nil
	}

	current, err := ownRecipients(ctx, s)
	if err != nil {
		return nil, err
	}
	s.Note("--encrypt-to names a key that rekey --new-key has replaced, so your current key is used instead")
	return append(slices.DeleteFunc(recipients, replaced.Has), current...), nil
}

// checkSameKind returns an error if some recipients are post-quantum and others classic. age refuses
// such a mix, because the classic key would undo the protection of the others. names has the
// recipientName of each recipient.
func checkSameKind(recipients backups.Recipients, names []string) error {
	var classic, postQuantum []string
	for i, recipient := range recipients {
		if secret.IsPostQuantum(recipient) {
			postQuantum = append(postQuantum, names[i])
		} else {
			classic = append(classic, names[i])
		}
	}
	if len(classic) == 0 || len(postQuantum) == 0 {
		return nil
	}
	return exit.Usagef("--encrypt-to: age cannot mix classic keys (%s) with post-quantum keys (%s)",
		strings.Join(classic, ", "), strings.Join(postQuantum, ", ")).
		WithHint("use keys of one kind: age-keygen -pq=false makes a classic key, and age-keygen -pq a post-quantum one")
}

// recipientName returns a short name for a recipient that came from a value of --encrypt-to.
func recipientName(value string, recipient any) string {
	if value == backups.OwnKey {
		return value
	}
	return fmt.Sprintf("%.16s…", recipient)
}
