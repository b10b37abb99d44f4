package snapshotfile

import (
	"errors"
	"fmt"
	"io/fs"
	"os"

	"kvsh/engine"
	"kvsh/engine/vfs"
)

// A snapshot is written under a temporary name, and gets its final name when it is complete. That
// rename must not overwrite an existing backup. But a network or cloud mount may lack an exclusive
// rename, or report success for a rename that it has not done. So this file has a fallback for the
// first case, and a check for the second.

// moveNew durably renames a file within dir. It returns engine.ErrExists if the new name is taken.
// It does not reserve the name with an empty file, because a cloud mount may upload that file after
// the real one.
func moveNew(dir *vfs.Dir, from, to string) error {
	written, err := dir.Stat(from)
	if err != nil {
		return err
	}

	err = dir.RenameExclusive(from, to)
	if errors.Is(err, errors.ErrUnsupported) {
		err = renameUnderLock(dir, from, to)
	}
	if errors.Is(err, fs.ErrExist) {
		return engine.ErrExists
	}
	if err != nil {
		return err
	}

	if err := checkMoved(dir, from, to, written.Size()); err != nil {
		return err
	}
	return dir.SyncDir(".")
}

// renameUnderLock stands in for RenameExclusive where that is missing, as on NFS and FUSE. It
// checks that the name is free, and then renames. A lock on the file NAME.lock.tmp keeps other
// saves from taking the name between these steps. The lock ends with the process, so a crash blocks
// no later save. If the lock cannot be taken, the two steps run without it.
func renameUnderLock(dir *vfs.Dir, from, to string) error {
	lockName := to + ".lock.tmp"
	if lock, err := dir.OpenFile(lockName, os.O_RDWR|os.O_CREATE|vfs.NoFollow, 0o600); err == nil {
		defer dir.Remove(lockName)
		defer lock.Close()
		_, _ = lock.Lock(true)
		// If the file were never written to, rclone could upload it even after it is removed.
		_, _ = lock.Write([]byte{'\n'})
	}

	if err := checkFree(dir, to); err != nil {
		return err
	}
	return dir.Rename(from, to)
}

// checkFree returns fs.ErrExist if a name is taken, even by a symbolic link that leads nowhere.
func checkFree(dir *vfs.Dir, name string) error {
	_, err := dir.Stat(name)
	if err == nil {
		return fs.ErrExist
	}
	if !errors.Is(err, fs.ErrNotExist) {
		return err
	}

	// Stat follows links, so it misses a dangling one. Opening it with NoFollow fails with an error
	// other than ErrNotExist.
	f, err := dir.OpenFile(name, os.O_RDONLY|vfs.NoFollow, 0)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err == nil {
		f.Close()
	}
	return fs.ErrExist
}

// checkMoved returns an error if a rename has reported success, but the file still has only its old
// name, or has the wrong size under its new name. A file that is gone under both names is no error,
// because a program that uploads backups may take it away at once.
func checkMoved(dir *vfs.Dir, from, to string, size int64) error {
	moved, err := dir.Stat(to)
	if err == nil && moved.Size() != size {
		return fmt.Errorf("%s has %d bytes after it was renamed, instead of %d", to, moved.Size(), size)
	}
	if !errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if _, err := dir.Stat(from); err == nil {
		return fmt.Errorf("the file system has ignored the rename to %s", to)
	}
	return nil
}
