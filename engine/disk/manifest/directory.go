package manifest

import (
	"errors"
	"io/fs"
	"os"
	"slices"
	"syscall"

	"kvsh/engine"
	"kvsh/engine/ospath"
	"kvsh/engine/vfs"
)

// A user who can write to a directory above a database can rename the database at any time, and put
// a link or another directory in its place. A process that used the path a second time would then
// fill or delete the wrong directory.
//
// So Reopen and Remove take the parameter was, the result of an earlier Stat. They open the path,
// check that it still leads to the same directory, and then work through the open directory. Reopen
// can keep the directory open only on Linux; see vfs.Dir.Hold.

// Reopen opens the directory at path with vfs.Dir.Hold, and the caller must release it. If the path
// no longer leads to the directory described by was, Reopen returns engine.ErrShared.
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

// checkSame returns engine.ErrShared if an open directory is not the one described by was. stat
// looks up names in the open directory, and path is only for the message.
func checkSame(stat func(string) (fs.FileInfo, error), path string, was fs.FileInfo) error {
	now, err := stat(".")
	if err == nil && !vfs.SameFile(now, was) {
		return engine.Errorf(engine.ErrShared, "a link or another directory has taken the place of %s", path)
	}
	return err
}

// Remove removes the directory at path and everything in it. If the path no longer leads to the
// directory described by was, Remove returns engine.ErrShared.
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

// An openTree is a Tree below an open directory. os.Root keeps symbolic links from leading out of
// it.
type openTree struct{ root *os.Root }

func (t openTree) ReadDir(name string) ([]fs.DirEntry, error) { return fs.ReadDir(t.root.FS(), name) }

func (t openTree) Remove(name string) error {
	// The directory itself can only be removed by its path, which may lead elsewhere by now. That
	// cannot destroy data, because rmdir removes only empty directories.
	if name == "." {
		return os.NewSyscallError("rmdir", syscall.Rmdir(t.root.Name()))
	}
	return t.root.Remove(name)
}

// RemoveTree removes a directory and everything in it. If the directory does not exist, it does
// nothing.
//
// A process that has the database open may add and remove files meanwhile, until it notices that
// the database was replaced. So RemoveTree ignores files that vanish, and makes up to ten attempts
// if new files appear.
func RemoveTree(fsys Tree, dir string) (err error) {
	for range 10 {
		var entries []fs.DirEntry
		if entries, err = fsys.ReadDir(dir); errors.Is(err, fs.ErrNotExist) {
			return nil
		}
		for _, e := range withUnfinishedLast(entries) {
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
		// fs.ErrExist includes "directory not empty", which means that a new file has appeared.
		if !errors.Is(err, fs.ErrExist) {
			break
		}
	}
	return err
}

// withUnfinishedLast moves UnfinishedFile to the end of a directory's entries. If a removal were
// killed after that file, the remaining tables would look like a database that has lost its
// manifest. The next replacement would keep them as an old copy, in which forget cannot erase.
func withUnfinishedLast(entries []fs.DirEntry) []fs.DirEntry {
	i := slices.IndexFunc(entries, func(e fs.DirEntry) bool { return e.Name() == UnfinishedFile })
	if i < 0 {
		return entries
	}
	return slices.Concat(entries[:i], entries[i+1:], entries[i:i+1])
}
