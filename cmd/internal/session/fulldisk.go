package session

import (
	"errors"
	"io/fs"
	"path/filepath"
	"strings"

	"kvsh/engine/local"
	"kvsh/engine/manifest"
)

// isDatabaseDiskFull reports whether err is a full-disk error for one of the database's own files. Compaction would not
// help if the full disk holds some other file, such as an export.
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

// fullDiskHint suggests commands that free space, starting with the command that loses no history.
func (s *Session) fullDiskHint() string {
	return "the disk is full; free space on it, or remove the values that are no longer kept:\n      " + s.AsTyped("compact") +
		"\n      or all old values, which undo and --at need:\n      " + s.AsTyped("compact", "--keep", "0s")
}
