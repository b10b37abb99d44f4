package backups

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"slices"
	"strings"

	"kvsh/cmd/internal/message/exit"
	"kvsh/cmd/internal/message/notice"
	"kvsh/engine/disk/manifest"
)

// A save looks at the earlier snapshots, so that it adds no plain snapshot to encrypted ones, and
// notices a lost database. A file without metadata belongs to no series, but must not make these
// checks pass. So it counts as the database's own, unless it is named after another database:
//
//	the file                             is encrypted      check for a lost database
//	cannot be read, as after EIO         if named *.age    fails
//	was read, and is damaged             if named *.age    ignores it, since it has nothing to tell
//	is another user's, and is forbidden  ignored           ignores it

// hasReadError reports whether the system has failed to read the file, so that it may well be
// intact. A file that has vanished does not count, and neither does another user's file that this
// user has no permission to read.
func (b *Backup) hasReadError() bool {
	if errors.Is(b.Err, fs.ErrPermission) {
		info, err := os.Stat(b.Path)
		return err == nil && manifest.CheckOwner(b.Path, info) == nil
	}
	_, isFromSystem := errors.AsType[*fs.PathError](b.Err)
	return isFromSystem && !errors.Is(b.Err, fs.ErrNotExist)
}

// IsEncryptedByName reports whether the file is damaged or has a read error, and its name says that
// it is encrypted.
func (b *Backup) IsEncryptedByName() bool {
	return strings.HasSuffix(b.Path, ".age") && (b.isDamaged() || b.hasReadError())
}

// mayOwnByName reports whether the name of b allows it to be a snapshot of the database.
func (d Database) mayOwnByName(b Backup) bool { return b.Name == d.Name || b.Name == "" }

// listIfAllowed is like listRecent, but finds no backups in a directory that is missing, or that
// the user has no permission to list. A save may still be able to write a file to the latter.
func listIfAllowed(dir string) ([]Backup, error) {
	all, err := listRecent(dir)
	if errors.Is(err, fs.ErrNotExist) || errors.Is(err, fs.ErrPermission) {
		return nil, nil
	}
	return all, err
}

// checkReadable returns an error if a file with a read error may be the snapshot of a lost database
// whose place d has taken.
func (d Database) checkReadable(all []Backup) error {
	i := slices.IndexFunc(all, func(b Backup) bool { return d.mayOwnByName(b) && b.hasReadError() })
	if i < 0 {
		return nil
	}
	return &exit.Error{
		Code: exit.IO,
		Err:  fmt.Errorf("cannot tell whether the database was lost: %w", all[i].Err),
		Hint: notice.Hint("check the disk; if that file stays unreadable, move it to another directory"),
	}
}
