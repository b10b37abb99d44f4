package manifest

import (
	"errors"
	"io/fs"
	"syscall"

	"kvsh/engine/vfs"
)

// IsDiskFull reports whether an error says that the disk or the quota of the user is full.
func IsDiskFull(err error) bool {
	return errors.Is(err, syscall.ENOSPC) || errors.Is(err, syscall.EDQUOT)
}

// WriteOnFullDisk is like Write, but also works if the disk has no free block. Then it removes one of the two files to make
// room. The other file is a complete manifest at every moment, and after a crash the next writer restores the missing one.
func WriteOnFullDisk(dir *vfs.Dir, m *Manifest) error {
	err := Write(dir, m)
	// If the first attempt replaces a damaged MANIFEST.copy, it takes a second one to replace MANIFEST.
	for attempt := 0; attempt < 2 && IsDiskFull(err); attempt++ {
		if err = removeSpare(dir); err == nil {
			err = Write(dir, m)
		}
	}
	return err
}

// removeSpare removes MANIFEST, or MANIFEST.copy if only MANIFEST is valid.
func removeSpare(dir *vfs.Dir) error {
	_, stale, err := ReadBoth(dir)
	if err != nil {
		return err
	}
	spare := File
	if stale != nil {
		spare = stale.File
	}
	if err := dir.SyncDir("."); err != nil { // the name of the file that stays may not be durable yet
		return err
	}
	if err := dir.Remove(spare); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return dir.SyncDir(".") // some file systems free the blocks only now
}
