package manifest

import (
	"errors"
	"io/fs"
	"os"
	"syscall"

	"kvsh/engine"
	"kvsh/engine/ospath"
	"kvsh/engine/vfs"
)

// A user who can write to a directory above a database can rename the database at any time, and put a link or another
// directory in its place. So a path that is used a second time is opened and compared with the directory that it led to before.

// Reopen holds the directory at path. It returns engine.ErrShared if that is not the directory that was describes.
func Reopen(fsys vfs.FS, path string, was fs.FileInfo) (*vfs.Dir, error) {
	dir := vfs.At(fsys, path)
	if err := dir.Hold(); err != nil {
		return nil, err
	}
	if err := checkSame(dir.Stat, path, was); err != nil {
		dir.Release()
		return nil, err
	}
	return dir, nil
}

// ReopenRenamed is Reopen for an open directory that has since been renamed to path. It does not rely on an earlier Stat, because
// some file systems, such as mergerfs, change the inode number of a directory when it is renamed.
func ReopenRenamed(fsys vfs.FS, path string, open vfs.File) (*vfs.Dir, error) {
	info, err := open.Stat()
	if err != nil {
		return nil, err
	}
	return Reopen(fsys, path, info)
}

// checkSame returns an error unless the directory in which stat looks up names is the one that was describes.
func checkSame(stat func(string) (fs.FileInfo, error), path string, was fs.FileInfo) error {
	now, err := stat(".")
	if err == nil && !vfs.SameFile(now, was) {
		return engine.Errorf(engine.ErrShared, "a link or another directory has taken the place of %s", path)
	}
	return err
}

// Remove removes the directory at path and everything in it. It returns engine.ErrShared if that is not the directory that
// was describes.
func Remove(fsys vfs.FS, path string, was fs.FileInfo) error {
	if fsys != vfs.OS {
		return RemoveTree(fsys, path)
	}
	root, err := os.OpenRoot(path)
	if err != nil {
		return err
	}
	defer root.Close()
	if err := checkSame(root.Stat, path, was); err != nil {
		return err
	}
	return RemoveTree(openTree{root}, ".")
}

// A Tree is the part of a vfs.FS that RemoveTree needs.
type Tree interface {
	ReadDir(name string) ([]fs.DirEntry, error)
	Remove(name string) error
}

// An openTree is a Tree that no link leads out of.
type openTree struct{ root *os.Root }

func (t openTree) ReadDir(name string) ([]fs.DirEntry, error) { return fs.ReadDir(t.root.FS(), name) }

func (t openTree) Remove(name string) error {
	if name == "." { // only its path can remove the directory itself, but rmdir never removes data
		return os.NewSyscallError("rmdir", syscall.Rmdir(t.root.Name()))
	}
	return t.root.Remove(name)
}

// RemoveTree removes a directory and everything in it. If there is none, it does nothing. A process that has the database
// open may add and remove files meanwhile, until it notices that the database was replaced.
func RemoveTree(fsys Tree, dir string) (err error) {
	for range 10 {
		var entries []fs.DirEntry
		if entries, err = fsys.ReadDir(dir); errors.Is(err, fs.ErrNotExist) {
			return nil
		}
		for _, e := range entries {
			path := ospath.Join(dir, e.Name())
			if e.IsDir() {
				err = errors.Join(err, RemoveTree(fsys, path))
			} else if removeErr := fsys.Remove(path); !errors.Is(removeErr, fs.ErrNotExist) {
				err = errors.Join(err, removeErr)
			}
		}
		if err == nil {
			err = fsys.Remove(dir)
		}
		if !errors.Is(err, fs.ErrExist) { // else there is a new file
			break
		}
	}
	return err
}
