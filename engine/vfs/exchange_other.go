//go:build !linux && !darwin

package vfs

import (
	"errors"
	"io/fs"
	"os"
)

// RenameExclusive implements ExclusiveRenamer. It creates a hard link, which fails if to exists,
// and then removes the old name, as Git does for its objects. A crash can leave both names.
func (osFS) RenameExclusive(from, to string) error {
	switch err := os.Link(from, to); {
	case err == nil:
		return os.Remove(from)
	case errors.Is(err, fs.ErrExist):
		return err
	default:
		// The file system may have no hard links, so let the caller fall back to Rename. If the
		// error is real, Rename reports it too.
		return errors.ErrUnsupported
	}
}
