package recovery

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"time"

	"kvsh/cmd/internal/backups"
	"kvsh/cmd/internal/cmdline"
	"kvsh/cmd/internal/message/exit"
	"kvsh/cmd/internal/message/notice"
	"kvsh/cmd/internal/message/quote"
	"kvsh/cmd/internal/session"
	"kvsh/cmd/internal/times"
	"kvsh/format"
	"kvsh/format/secret"

	"github.com/spf13/cobra"
)

// snapshot verify answers two questions for a monitoring job: are the backups intact, and with
// --max-age, is there a recent one? verifyBackups collects the files (backupsAt), decrypts their
// metadata (unlockForVerify), reads them (verifyAndList), and finally checks their age (checkAge).
//
// How far an encrypted snapshot can be verified depends on the private key:
//
//	encrypted by      with the key   without the key
//	--encrypt-to      read in full   compared with its .sha256 file
//	another program   read in full   left out, unless no file at that path is readable

var snapshotVerifySpec = cmdline.Spec{
	Name:     "verify",
	Aliases:  []string{"check"},
	Operands: []cmdline.Operand{{Name: "FILE|DIR", Kind: cmdline.Snapshot, Repeats: true}},
	Exits: cmdline.Exits{
		exit.Yes:     "success",
		exit.No:      "no backup within --max-age",
		exit.IO:      "cannot read FILE or DIR",
		exit.Damaged: "a snapshot is corrupt",
		exit.Refused: "DIR has no snapshots",
	},
	Build: newSnapshotVerify,
}

func newSnapshotVerify(s *session.Session) *cobra.Command {
	var maxAge time.Duration
	c := &cobra.Command{
		Short: "Check snapshots for corruption and staleness",
		Long: `Reads every byte of each snapshot and verifies its checksums. Intact files are
listed on stdout. An encrypted snapshot is compared with its .sha256 file, and
also decrypted in memory if the private key is available.

For monitoring, --max-age also requires a recent backup. A run of snapshot save
that found nothing new counts as one. If you name a database, only backups of
that database count. Otherwise, every database that has automatically named
snapshots in DIR needs a recent one.`,
		Example: "kvsh snapshot verify backup.kvs\nkvsh -q snapshot verify backups --max-age 26h >/dev/null",
		RunE: func(c *cobra.Command, args []string) error {
			if c.Flags().Changed("max-age") && maxAge <= 0 {
				return exit.CommandUsagef(c, "--max-age must be positive")
			}
			return verifyBackups(c, s, backups.WithoutChecksums(args), maxAge)
		},
	}

	c.Flags().Func("max-age", "fail if the last backup is older than `AGE`, such as 26h",
		session.FlagParser(&maxAge, times.ParseDuration))
	return c
}

// verifyBackups verifies the backups at paths, each of which is a file or a directory. Unless
// maxAge is 0, it also checks that each path has a recent backup.
func verifyBackups(c *cobra.Command, s *session.Session, paths []string, maxAge time.Duration) error {
	ctx := c.Context()
	checksAge := maxAge > 0

	// found and toVerify have one list for each path.
	var found, toVerify [][]backups.Backup
	for _, path := range paths {
		list, err := backupsAt(s, path, checksAge)
		if err != nil {
			return err
		}
		found = append(found, list)
	}
	keys := s.Keys.ForSnapshots(ctx)
	for _, list := range found {
		toVerify = append(toVerify, unlockForVerify(ctx, s, list, keys))
	}

	// The same pass tests whether the user can decrypt the secret values in the newest snapshots.
	secrets := newNewestSecrets(s, toVerify)
	fullyRead, firstErr := verifyAndList(c, s, slices.Concat(toVerify...), keys, secrets)

	// Every path gets its notices about secrets, even after a failure.
	for i, list := range toVerify {
		secrets.tell(s, list)
		if checksAge && firstErr == nil {
			firstErr = checkAge(ctx, s, paths[i], list, maxAge)
		}
	}
	if firstErr != nil {
		return firstErr
	}

	// Call the backups intact only if none was left out, or verified by its checksum alone.
	if fullyRead == len(slices.Concat(found...)) {
		s.Tell(notice.Tip(intactText(fullyRead)))
	}
	return nil
}

// backupsAt returns the file at path, or the backups in the directory at path. The list is never
// empty.
func backupsAt(s *session.Session, path string, checksAge bool) ([]backups.Backup, error) {
	if info, err := os.Stat(path); err != nil || !info.IsDir() {
		return []backups.Backup{backups.Read(path)}, nil
	}

	list, err := backups.List(path)
	s.Tell(backups.NoteUnlisted(path, list)...)
	switch {
	case err != nil:
		return nil, err
	case len(list) == 0:
		return nil, exit.Refusedf("%s holds no snapshot", quote.Word(path))
	case checksAge && isDatabaseNamed(s):
		// In a shared directory, the unreadable files of other users' databases do not count.
		return backups.WithoutOthers(list, backups.NameOf(s.Path())), nil
	}
	return list, nil
}

// unlockForVerify decrypts the metadata of encrypted backups. It leaves out the files whose
// metadata cannot be read without a missing key. If no file is readable, it keeps them all, so that
// they are reported as errors instead of nothing being verified. list must not be empty.
func unlockForVerify(ctx context.Context, s *session.Session, list []backups.Backup, keys *backups.Keys) []backups.Backup {
	// UnlockAll sorts the readable files first.
	backups.UnlockAll(ctx, list, keys)
	if list[0].Err != nil {
		return list
	}

	unlocked, notices := backups.WithoutLocked(list)
	s.Tell(notices...)
	return unlocked
}

// verifyAndList verifies each backup, and lists the intact ones. If all are intact, fullyRead is
// how many were verified by their content, and not just by a checksum file.
func verifyAndList(
	c *cobra.Command, s *session.Session, list []backups.Backup, keys *backups.Keys, secrets newestSecrets,
) (fullyRead int, err error) {
	var decryptErrs []error
	err = listBackups(c, s, list, func(b *backups.Backup) (string, error) {
		if b.Err != nil {
			return b.Path, b.Err
		}
		ctx, end := s.WithProgress(c.Context(), "snapshot verify")
		defer end()
		err := secrets.verify(ctx, b, keys)
		if err == nil && b.HasDamagedParity(ctx) {
			s.Warn(damagedParityText(b.Path, true))
		}
		// Locked says why only the file's checksum could be compared.
		if err == nil && b.Locked != nil {
			decryptErrs = append(decryptErrs, errors.Unwrap(b.Locked))
		}
		return b.Path, err
	})

	noteChecksumOnly(s, decryptErrs)
	return len(list) - len(decryptErrs), err
}

func intactText(count int) string {
	if count == 1 {
		return "the backup is intact"
	}
	return fmt.Sprintf("the %d backups are intact", count)
}

// isDatabaseNamed reports whether the user has chosen a database, instead of using the default one.
func isDatabaseNamed(s *session.Session) bool {
	_, inEnvironment := s.LookupEnv("KVSH_DB")
	return s.Settings.DB != "" || inEnvironment
}

// checkAge checks that the intact backups in the file or directory from are recent. If the user has
// named a database, one of its backups must have been current within maxAge. Otherwise each backup
// job that has saved there normally needs such a backup; see backups.CheckAge.
func checkAge(ctx context.Context, s *session.Session, from string, intact []backups.Backup, maxAge time.Duration) error {
	s.Tell(backups.Divergences(intact)...)
	if !isDatabaseNamed(s) {
		notices, err := backups.CheckAge(from, intact, maxAge)
		s.Tell(notices...)
		return err
	}

	cannotIdentify := func(err error) error {
		return withHintIfLost(s, fmt.Errorf("cannot tell which backups are of %s: %w", s.Path(), err), from)
	}
	db, err := openForBackup(ctx, s)
	if err != nil {
		return cannotIdentify(err)
	}
	if _, _, err := db.Newest(ctx); err != nil {
		return cannotIdentify(err)
	}
	return backups.CheckAgeOf(ctx, db, s.Path(), from, intact, maxAge)
}

// noteChecksumOnly says how many encrypted snapshots were not decrypted, and gives the first of the
// reasons. That is normal on the machine that saves them, which needs only the public key. It is a
// warning if the user has named a private key in the environment.
func noteChecksumOnly(s *session.Session, reasons []error) {
	if len(reasons) == 0 {
		return
	}
	count := format.Plural(int64(len(reasons)), "encrypted snapshot")
	text := fmt.Sprintf("%s verified by checksum only; %v", count, reasons[0])
	if s.Getenv(secret.FileVariable) != "" || s.Getenv(secret.CommandVariable) != "" {
		s.Warn(text)
	} else {
		s.Note(text)
	}
}
