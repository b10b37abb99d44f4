package crashfs

import (
	"io/fs"
	"os"
	"strings"
	"syscall"
)

// This file mimics the parts of packages os and io/ioutil that tidwall/wal, the library that
// appends to the log, calls. scripts/crash builds a copy of that library which imports this package
// under those two names, so that its calls are recorded too. Each function works on the FS that is
// mounted at its path, such as /crashfs/7/log; see Mount.

// FileMode is os.FileMode.
type FileMode = fs.FileMode

// FileInfo is os.FileInfo.
type FileInfo = fs.FileInfo

// Flags of OpenFile, as in package os.
const (
	O_RDONLY = os.O_RDONLY //nolint:revive // the name is that of package os
	O_WRONLY = os.O_WRONLY
	O_RDWR   = os.O_RDWR
	O_CREATE = os.O_CREATE
	O_TRUNC  = os.O_TRUNC
	O_EXCL   = os.O_EXCL
)

// at returns the FS that contains path. It panics if there is none: that is a bug in a test, and a
// "no such file" error could hide it.
func at(path string) *FS {
	rest, ok := strings.CutPrefix(path, mountPoint)
	id, _, _ := strings.Cut(rest, "/")
	s, known := mounts.Load(id)
	if !ok || !known {
		panic("crashfs: nothing is mounted at " + path)
	}
	return s.(*FS)
}

// OpenFile is os.OpenFile.
func OpenFile(path string, flag int, _ FileMode) (*File, error) { return at(path).open(path, flag) }

// Remove is os.Remove.
func Remove(path string) error { return at(path).Remove(path) }

// RemoveAll is like os.RemoveAll, but does not remove a folder that has entries.
func RemoveAll(path string) error {
	err := at(path).Remove(path)
	if e, ok := err.(*fs.PathError); ok && e.Err == syscall.ENOENT {
		return nil
	}
	return err
}

// Rename is os.Rename.
func Rename(from, to string) error { return at(from).Rename(from, to) }

// MkdirAll is like os.MkdirAll, but the parent of path must exist.
func MkdirAll(path string, perm FileMode) error {
	err := at(path).Mkdir(path, perm)
	if e, ok := err.(*fs.PathError); ok && e.Err == syscall.EEXIST {
		return nil
	}
	return err
}

// ReadDir is ioutil.ReadDir.
func ReadDir(path string) ([]FileInfo, error) {
	entries, err := at(path).ReadDir(path)
	infos := make([]FileInfo, len(entries))
	for i, e := range entries {
		infos[i], _ = e.Info()
	}
	return infos, err
}

// ReadFile is ioutil.ReadFile.
func ReadFile(path string) ([]byte, error) {
	f, err := OpenFile(path, O_RDONLY, 0)
	if err != nil {
		return nil, err
	}
	defer f.Close()

	info, err := f.File.Stat()
	if err == nil && info.IsDir() {
		err = &fs.PathError{Op: "read", Path: path, Err: syscall.EISDIR}
	}
	if err != nil {
		return nil, err
	}

	b := make([]byte, info.Size())
	_, err = f.File.ReadAt(b, 0)
	return b, err
}
