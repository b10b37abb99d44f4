package backup

import (
	"errors"
	"fmt"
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

// checkFixed returns a *FixedError if the old directory cannot be renamed. err is the error of making the
// fresh directory beside it. If that has worked, it is not empty. Then checkFixed asks the system to rename the old one
// to it, which never succeeds, because rename replaces no directory that has files.
func (r *replacement) checkFixed(err error) error {
	if r.FS != vfs.OS {
		return err
	}
	path := r.old.Path()
	if err != nil {
		above, aboveErr := r.parent.Stat(".")
		if aboveErr == nil && !manifest.SameDisk(r.oldInfo, above) {
			return &FixedError{Path: path, Mount: true}
		}
		return err
	}
	old := r.parent.SystemPath(r.name)
	r.inParent(func() { err = syscall.Rename(old, old+manifest.FreshSuffix) }) // os.Rename would not ask the system
	if mount := errors.Is(err, syscall.EBUSY); mount || errors.Is(err, syscall.EXDEV) {
		return &FixedError{Path: path, Mount: mount}
	}
	return nil
}
