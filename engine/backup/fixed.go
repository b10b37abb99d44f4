package backup

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"syscall"

	"kvsh/engine/manifest"
	"kvsh/engine/vfs"
)

// A FixedError means that a database cannot be replaced, because the system cannot rename its directory. That
// happens in containers.
type FixedError struct {
	Path  string
	Mount bool // the directory is a mount point, as of a volume; else it is in a lower layer of overlayfs, as of an image
}

func (e *FixedError) Error() string {
	if e.Mount {
		return fmt.Sprintf("%s is a mount point, which cannot be renamed", e.Path)
	}
	return fmt.Sprintf("%s is part of a container image and cannot be renamed", e.Path)
}

// checkFixed returns a *FixedError if the directory at path cannot be renamed. err is the error of making the
// directory fresh beside it. If that has worked, fresh is not empty. Then checkFixed asks the system to rename path
// to fresh, which never succeeds, because rename replaces no directory that has files.
func checkFixed(fsys vfs.FS, path, fresh string, err error) error {
	if fsys != vfs.OS {
		return err
	}
	if err != nil {
		here, hereErr := os.Stat(path)
		above, aboveErr := os.Stat(filepath.Dir(path))
		if hereErr == nil && aboveErr == nil && !manifest.SameDisk(here, above) {
			return &FixedError{Path: path, Mount: true}
		}
		return err
	}
	err = syscall.Rename(path, fresh) // os.Rename would not ask the system
	if mount := errors.Is(err, syscall.EBUSY); mount || errors.Is(err, syscall.EXDEV) {
		return &FixedError{Path: path, Mount: mount}
	}
	return nil
}
