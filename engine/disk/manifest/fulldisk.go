package manifest

import (
	"errors"
	"os"
	"syscall"

	"kvsh/engine/vfs"
)

// IsDiskFull reports whether an error says that the disk or the quota of the user is full.
func IsDiskFull(err error) bool {
	return errors.Is(err, syscall.ENOSPC) || errors.Is(err, syscall.EDQUOT)
}

// WriteOnFullDisk is like Write, but normally also works if there is no room for the temporary
// files that Write needs. It then overwrites MANIFEST and MANIFEST.copy in place, one after the
// other, unless one of them is missing or has a second hard link. Overwriting takes no free block
// unless a file grows, or the file system copies on write, as btrfs does.
//
// While one file is being overwritten, the other is a complete manifest. After a crash, the next
// writer restores the damaged file from it.
func WriteOnFullDisk(dir *vfs.Dir, m *Manifest) error {
	fullErr := Write(dir, m)
	if !IsDiskFull(fullErr) {
		return fullErr
	}

	// If one file is already outdated or damaged, overwrite it first, so that the only valid file
	// is the last to change.
	_, stale, err := ReadBoth(dir)
	if err != nil {
		return err
	}
	order := []string{CopyFile, File}
	if stale != nil && stale.File == File {
		order = []string{File, CopyFile}
	}

	// Give up if a file has a second hard link. Another copy of the database shares that file, and
	// would be changed too.
	for _, name := range order {
		info, err := dir.Stat(name)
		if err != nil || IsLinked(info) {
			return fullErr
		}
	}

	// A crash must leave the valid file intact, but its name may not be durable yet.
	if err := dir.SyncDir("."); err != nil {
		return err
	}
	for _, name := range order {
		if err := overwrite(dir, name, m.Encode()); err != nil {
			return err
		}
	}
	return nil
}

// overwrite replaces the content of a file in place, and syncs it. If the file has no room to grow, it stays as it was.
func overwrite(dir *vfs.Dir, name string, content []byte) error {
	f, err := dir.OpenFile(name, os.O_WRONLY|vfs.NoFollow, 0)
	if err != nil {
		return err
	}
	info, err := f.Stat()
	if err != nil {
		return vfs.Finish(f, err)
	}

	// Extend the file first. If that fails for lack of space, the old content is still intact.
	oldSize, newSize := info.Size(), int64(len(content))
	if newSize > oldSize {
		if _, err := f.WriteAt(content[oldSize:], oldSize); err != nil {
			return vfs.Finish(f, errors.Join(err, f.Truncate(oldSize)))
		}
	}

	_, err = f.WriteAt(content, 0)
	if err == nil && newSize < oldSize {
		err = f.Truncate(newSize)
	}
	return vfs.Finish(f, err)
}
