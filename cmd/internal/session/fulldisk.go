package session

import (
	"errors"
	"io/fs"
	"path/filepath"
	"strings"

	"kvsh/engine/local"
	"kvsh/engine/manifest"
)

// isDatabaseDiskFull reports whether an error says that there is no room for a file of the database. A full disk under another
// file, such as an export, is not helped by compact.
func isDatabaseDiskFull(err error, db string) bool {
	failed, ok := errors.AsType[*fs.PathError](err)
	if !ok || !manifest.IsDiskFull(err) {
		return false
	}
	inside, relErr := filepath.Rel(db, failed.Path)
	name, _, _ := strings.Cut(filepath.ToSlash(inside), "/")
	if relErr != nil || !manifest.IsOwn(name) {
		return false
	}
	info, err := local.InfoOf(nil, db)
	return err == nil && info.Bytes > 0
}

// fullDiskHint names the commands that free space, first the one that loses nothing.
func (s *Session) fullDiskHint() string {
	return "the disk is full; free space on it, or remove the values that are no longer kept:\n      " + s.AsTyped("compact") +
		"\n      or all old values, which undo and --at need:\n      " + s.AsTyped("compact", "--keep", "0s")
}
