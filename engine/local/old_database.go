package local

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"kvsh/engine/ospath"
	"kvsh/engine/vfs"
)

// A restore or repair replaces a.kv with a new directory, and keeps the old one under a name such
// as a-old-20260102T150405Z.kv. A bind mount and a working directory follow a directory when it is
// renamed. So a container that has a.kv mounted, or a shell that is inside it, goes on writing to
// the old database, and checkNotReplaced cannot tell. This file recognizes that case by the
// directory's name.

// warnIfOldDatabase warns, once, if db.path leads to such an old database although it does not
// spell out that name. Only the current name of the directory counts: once the user renames it or
// moves it back, it is a database like any other.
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

// workingName returns the current name of the working directory if path is ".", and otherwise "".
// It also returns "" if $PWD is still the right path, because then the user has entered the
// directory by its current name.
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

// isOldNameOfAny reports whether name has the form that a replaced database gets. It derives the
// original name from the part before "-old-" and the extension.
func isOldNameOfAny(name string) bool {
	end := strings.LastIndex(name, "-old-")
	return end >= 0 && isOldNameOf(name[:end]+filepath.Ext(name), name)
}
