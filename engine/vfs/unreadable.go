package vfs

import (
	"errors"
	"syscall"
)

// ErrUnreadable is the error that a read returns if the disk cannot read a sector.
var ErrUnreadable error = syscall.EIO

// IsUnreadable reports whether err is an ErrUnreadable.
func IsUnreadable(err error) bool { return errors.Is(err, syscall.EIO) }

// A Zeroing is a file system whose files read as zeros where the disk cannot read them. So a bad
// sector does not hide the bytes after it, and the caller's checksums expose the zeros as damage.
// This applies only to ReadAt, and only to files from Open.
type Zeroing struct{ FS }

func (s Zeroing) Open(name string) (File, error) {
	f, err := s.FS.Open(name)
	if err != nil {
		return nil, err
	}
	return zeroingFile{f}, nil
}

type zeroingFile struct{ File }

// PageSize is the number of bytes that one bad sector typically makes unreadable, because most
// systems read files in pages of this size.
const PageSize = 4096

func (f zeroingFile) ReadAt(p []byte, off int64) (int, error) {
	n, err := f.File.ReadAt(p, off)
	for IsUnreadable(err) {
		// The read stopped at a bad page. Zero the rest of that page, and resume after it.
		at := off + int64(n)
		bad := min(int(PageSize-at%PageSize), len(p)-n)
		clear(p[n : n+bad])
		if n += bad; n == len(p) {
			return n, nil
		}

		var more int
		more, err = f.File.ReadAt(p[n:], off+int64(n))
		n += more
	}
	return n, err
}
