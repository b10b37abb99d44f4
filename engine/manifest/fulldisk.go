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

// WriteOnFullDisk is like Write, but if there is no room for new files, it overwrites the two existing ones, one after the
// other. That takes no free block unless the file system copies on write, as btrfs does. The other file is a complete
// manifest at every moment, and after a crash the next writer restores the damaged one.
func WriteOnFullDisk(dir *vfs.Dir, m *Manifest) error {
	fullErr := Write(dir, m)
	if !IsDiskFull(fullErr) {
		return fullErr
	}

	_, stale, err := ReadBoth(dir)
	if err != nil {
		return err
	}
	order := []string{CopyFile, File}
	if stale != nil && stale.File == File {
		order = []string{File, CopyFile} // the only valid file must be the last to change
	}
	for _, name := range order {
		info, err := dir.Stat(name)
		if err != nil || IsLinked(info) { // a hard link belongs to a copy of the database too
			return fullErr
		}
	}

	if err := dir.SyncDir("."); err != nil { // the name of the valid file may not be durable yet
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
