package local

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"kvsh/engine/ospath"
	"kvsh/engine/vfs"
)

// warnIfOldDatabase warns once if the path leads to the old database that a replacement has kept,
// without naming it. A bind mount and a working directory follow a directory when it is renamed, so
// checkNotReplaced cannot tell. Only the current name of the directory counts: once the user
// renames it or moves it back, it is a database like any other.
func (w *writer) warnIfOldDatabase(db *DB) {
	if w.hasWarnedOfOldDatabase || db.opts.FS != vfs.OS {
		return
	}
	name, advice := mountedName(db.path), "restart the container, or mount the database again"
	if name == "" {
		name, advice = workingName(db.path), "change to its directory again"
	}
	if !isOldNameOfAny(name) || name == filepath.Base(db.path) {
		return
	}
	w.hasWarnedOfOldDatabase = true
	db.opts.warn(fmt.Sprintf("%q leads to %s, the old database that a restore or repair has replaced; to write to the new one, %s",
		db.path, name, advice))
}

// workingName returns the current name of the working directory, if path is ".". It returns "" if PWD has that name too,
// because then the user has changed to the directory by that name.
func workingName(path string) string {
	if ospath.Clean(path) != "." {
		return ""
	}
	dir, err := os.Getwd()
	if err != nil || dir == os.Getenv("PWD") {
		return ""
	}
	return filepath.Base(dir)
}

// isOldNameOfAny is isOldNameOf for a database whose own name is not known.
func isOldNameOfAny(name string) bool {
	end := strings.LastIndex(name, "-old-")
	return end >= 0 && isOldNameOf(name[:end]+filepath.Ext(name), name)
}
