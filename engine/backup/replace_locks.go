package backup

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"syscall"
	"time"

	"kvsh/engine/disk/manifest"
	"kvsh/engine/ospath"
	"kvsh/engine/vfs"
)

// Programs may hold locks on the files in locks/ while their database is replaced. A lock belongs
// to the file and not to its name, so it stays valid if the new database gets the very same files.
//
// A program must hold the lock on the folder locks/ while it creates such a file. A replacement
// holds that lock from before it lists the files until the new database is in place. Otherwise two
// programs could each get a lock of the same name.

// inheritModeAndLocks gives the fresh directory the group, the mode and the lock files of the old
// one. Nobody can create another lock file in either until release is called.
func (r *replacement) inheritModeAndLocks(ctx context.Context) (release func(), err error) {
	if err := manifest.MakeFolders(r.fresh, manifest.LocksDir); err != nil {
		return nil, err
	}
	if err := manifest.CopyMode(r.fresh, r.oldInfo, r.old.SystemPath(".")); err != nil {
		return nil, err
	}

	var oldLock, freshLock manifest.DirLock
	release = func() {
		oldLock.Close()
		freshLock.Close()
	}
	abort := func(err error) error {
		release()
		return fmt.Errorf("%s: %w", manifest.LocksDir, err)
	}

	deadline := time.Now().Add(manifest.LocksWait)
	if err := oldLock.Take(ctx, r.old, manifest.LocksDir, deadline); err != nil {
		return nil, abort(err)
	}
	if err := freshLock.Take(ctx, r.fresh, manifest.LocksDir, deadline); err != nil {
		return nil, abort(err)
	}
	if err := addMissingLocks(r.old, r.fresh, linkIfSupported); err != nil {
		return nil, abort(err)
	}
	// The folder also has records that must survive a power failure, such as the notes of forget.
	if err := errors.Join(r.fresh.SyncDir(manifest.LocksDir), r.fresh.SyncDir(".")); err != nil {
		return nil, abort(err)
	}
	return release, nil
}

// moveRemainingLocks runs after the exchange. It gives the new database the lock files that could
// not be linked. It reopens both databases by their new names, because on some systems a vfs.Dir is
// only a path.
func (r *replacement) moveRemainingLocks(kept string, oldDir, freshDir vfs.File) {
	from, err := manifest.ReopenRenamed(r.FS, kept, oldDir)
	if err != nil {
		return
	}
	defer from.Release()
	to, err := manifest.ReopenRenamed(r.FS, r.old.Path(), freshDir)
	if err != nil {
		return
	}
	defer to.Release()
	_ = addMissingLocks(from, to, linkOrMove)
}

// addMissingLocks calls add for each lock file of one database that another database lacks. add
// must link or move the file, and never copy it.
func addMissingLocks(from, to *vfs.Dir, add func(path, target string) error) error {
	entries, err := from.ReadDir(manifest.LocksDir)
	for _, entry := range entries {
		name := ospath.Join(manifest.LocksDir, entry.Name())
		target := to.SystemPath(name)
		if _, statErr := os.Lstat(target); statErr == nil {
			continue
		}

		addErr := add(from.SystemPath(name), target)
		addErr = to.WithUserPaths(from.WithUserPaths(addErr))
		hasChangedMeanwhile := errors.Is(addErr, fs.ErrExist) || errors.Is(addErr, fs.ErrNotExist)
		if !hasChangedMeanwhile {
			err = errors.Join(err, addErr)
		}
	}
	return err
}

// linkIfSupported creates a hard link, unless the file system has none. The old database needs its
// lock files until the exchange has succeeded, so they cannot be moved yet.
func linkIfSupported(path, target string) error {
	if err := os.Link(path, target); !lacksLinks(err) {
		return err
	}
	return nil
}

// linkOrMove creates a hard link, or moves the file if the file system has none.
func linkOrMove(path, target string) error {
	if err := os.Link(path, target); !lacksLinks(err) {
		return err
	}
	return os.Rename(path, target)
}

// lacksLinks reports whether an error of os.Link means that the file system has no hard links.
func lacksLinks(err error) bool {
	return errors.Is(err, syscall.EPERM) || errors.Is(err, errors.ErrUnsupported)
}
