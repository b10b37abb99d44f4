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
// as a-old-20260102T150405Z.kv. Forget does the same, and then removes the old one. A bind mount
// and a working directory follow a directory when it is renamed. So a container that has a.kv
// mounted, or a shell that is inside it, still reaches the old database by an unchanged path. Its
// reads would be stale, and its writes lost.
//
// This file recognizes that case by the directory's name. A DB checks when it finds its database
// (identify), and again whenever MARK suggests a replacement (checkNotReplaced). For a path that is
// not a mount point, a check takes one system call.

// explainOldDatabase returns the text of an error if db.path leads to such an old database although
// it does not spell out that name, and otherwise "". Only the current name of the directory counts:
// once the user renames it or moves it back, it is a database like any other.
func (db *DB) explainOldDatabase() string {
	if db.opts.FS != vfs.OS {
		return ""
	}

	advice := "restart the container, or mount the database again"
	path := db.dir.Path()
	name, isRemoved := mountedName(path)
	if name == "" {
		name, advice = workingName(path), "change to the database's directory again"
	}

	switch {
	case isRemoved:
		return "the mounted directory has been removed or replaced; " + advice
	case isOldNameOfAny(name) && name != filepath.Base(path):
		return fmt.Sprintf("the path leads to %q, the old database that a restore or repair has replaced; %s", name, advice)
	}
	return ""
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
	stem, _, found := strings.CutLast(name, "-old-")
	return found && isOldNameOf(stem+filepath.Ext(name), name)
}
