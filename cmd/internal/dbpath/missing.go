package dbpath

import (
	"errors"
	"io/fs"
	"os"
	"strings"

	"kvsh/cmd/internal/message/exit"
	"kvsh/engine"
	"kvsh/engine/disk/manifest"
	"kvsh/engine/ospath"
	"kvsh/engine/vfs"
)

// A MissingError is an engine.ErrNoDatabase that knows where the database was expected.
type MissingError struct {
	Path string // as the user has given it
}

func (e *MissingError) Error() string { return engine.ErrNoDatabase.Error() }

func (e *MissingError) Unwrap() error { return engine.ErrNoDatabase }

// NoDatabase returns the error for reading a database that does not exist. It wraps a
// *MissingError. If the database could be created, the session adds a hint that says how.
func NoDatabase(path string) error {
	// The message has the absolute path, because the user may be in the wrong directory.
	e := &exit.Error{Code: exit.IO, Msg: "no database at " + Absolute(path), Err: &MissingError{Path: path}}
	switch {
	case IsURL(path):
		e.Hint.Text = OwnKeysHint
	case IsUnfinished(path):
		e.Hint.Text = UnfinishedHint
	case IsOccupied(path):
		e.Hint.Text = "that directory contains other files, so kvsh will not create a database in it"
	}
	return e
}

// IsOccupied reports whether path is a directory that has no database, but is not empty either, so
// that a write will not create a database in it. It has other files, or the partial data of an
// unfinished restore or send. The files of an unfinished init or first write do not count, because
// that database would begin empty.
func IsOccupied(path string) bool {
	dir := vfs.At(vfs.OS, path)
	if CheckHasFiles(path) != nil || manifest.Exists(dir) {
		return false
	}
	foreign, _ := manifest.CheckPlain(dir) // Opening the database reports any error.
	isOccupied := len(foreign) > 0 || manifest.IsHalfRestored(dir) || manifest.IsHalfCopied(dir)

	// These tests take no lock, so they may have seen the files of a database that another process
	// was creating. Check once more that there is no database.
	return isOccupied && !IsDatabase(path)
}

// DefaultName is the path of the default database within the user's data directory.
const DefaultName = "kvsh/default.kv"

// CountsAsEmpty reports whether a read may treat path, which has no database, as an empty one. That
// is so for the default database and for an empty directory. Any other path may be mistyped, or lie
// on a disk that is not mounted.
//
// The default database is recognized by its name, because a program that kvsh runs gets it in
// KVSH_DB.
func CountsAsEmpty(path string) bool {
	if IsMemory(path) {
		return true
	}
	isDefault := !IsURL(path) && strings.HasSuffix(path, "/"+DefaultName)
	return (isDefault || CheckOnDisk(path) == nil) && !IsOccupied(path)
}

// LacksParent reports whether the parent directory of path is missing.
func LacksParent(path string) bool {
	_, err := os.Stat(ospath.Parent(path))
	return errors.Is(err, fs.ErrNotExist)
}

// IsUnfinished reports whether a command has begun to create a database at path, and has not finished.
func IsUnfinished(path string) bool {
	if path == "" || CheckHasFiles(path) != nil {
		return false
	}
	_, err := os.Lstat(ospath.Join(path, manifest.UnfinishedFile))
	return err == nil && !IsDatabase(path)
}

// UnfinishedHint is the advice for a path that IsUnfinished.
const UnfinishedHint = "a restore or another command that creates it was interrupted, or is still running; " +
	"an interrupted one must be repeated before any write"
