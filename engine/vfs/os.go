package vfs

import (
	"errors"
	"io/fs"
	"os"
	"syscall"

	"golang.org/x/sys/unix"
)

// NoFollow is a flag of OpenFile. With it, opening a symbolic link is an error. It is used for the
// files of a database, so that a link in its directory cannot make kvsh read or write other files.
const NoFollow = unix.O_NOFOLLOW

// osOpen opens the file or directory at path. It returns an error for anything else, such as a
// pipe. name is the path that errors show, both now and in later calls of the file.
func osOpen(path, name string, flag int, perm fs.FileMode) (File, error) {
	// The path of an Unlinked, a temporary file without a name, is known only to this package.
	if f := unlinkedAt(path); f != nil {
		return reopen(f, name)
	}

	// O_NONBLOCK keeps the open of a pipe from waiting for the other end.
	fd, err := unix.Open(path, flag|unix.O_NONBLOCK|unix.O_CLOEXEC, uint32(perm.Perm()))
	for err == unix.EINTR {
		fd, err = unix.Open(path, flag|unix.O_NONBLOCK|unix.O_CLOEXEC, uint32(perm.Perm()))
	}
	if err != nil {
		if flag&NoFollow != 0 && isSymlinkError(err) {
			err = errors.New("a symbolic link, which is not allowed within a database")
		}
		return nil, &fs.PathError{Op: "open", Path: name, Err: err}
	}

	// Clear O_NONBLOCK before package os gets the descriptor. Otherwise os would start its poller,
	// although regular files cannot be polled.
	if _, err := unix.FcntlInt(uintptr(fd), unix.F_SETFL, flag); err != nil {
		unix.Close(fd)
		return nil, &fs.PathError{Op: "open", Path: name, Err: err}
	}

	f := os.NewFile(uintptr(fd), name)
	info, err := f.Stat()
	if err == nil && !info.Mode().IsRegular() && !info.IsDir() {
		err = &fs.PathError{Op: "open", Path: name, Err: errors.New("not a regular file")}
	}
	if err != nil {
		f.Close()
		return nil, err
	}
	return osFile{f}, nil
}

// isSymlinkError reports whether an open failed because of NoFollow. The error is ELOOP on Linux and
// macOS, and EMLINK on FreeBSD.
func isSymlinkError(err error) bool { return errors.Is(err, unix.ELOOP) || errors.Is(err, unix.EMLINK) }

func (osFS) Mkdir(name string, perm fs.FileMode) error  { return os.Mkdir(name, perm) }
func (osFS) ReadDir(name string) ([]fs.DirEntry, error) { return os.ReadDir(name) }
func (osFS) Rename(from, to string) error               { return os.Rename(from, to) }
func (osFS) Remove(name string) error                   { return os.Remove(name) }

func (osFS) Stat(name string) (fs.FileInfo, error) {
	if f := unlinkedAt(name); f != nil {
		return f.Stat()
	}
	return os.Stat(name)
}

// SyncDir implements FS. Some file systems, such as SMB shares, cannot sync a directory and return
// EINVAL. Nothing more can be done to make their names durable, so SyncDir ignores that error.
func (osFS) SyncDir(name string) error {
	d, err := os.Open(name)
	if err != nil {
		return err
	}
	defer d.Close()
	if err := (osFile{d}).Sync(); !errors.Is(err, unix.EINVAL) {
		return err
	}
	return nil
}

// Sync implements File. On macOS, package os uses F_FULLFSYNC, and falls back to fsync only after
// ENOTSUP. Some network and exFAT volumes return ENOTTY instead, so Sync falls back after that too.
func (f osFile) Sync() error {
	err := f.File.Sync()
	if !errors.Is(err, unix.ENOTTY) {
		return err
	}
	if err := unix.Fsync(int(f.Fd())); err != nil {
		return &fs.PathError{Op: "sync", Path: f.Name(), Err: err}
	}
	return nil
}

func (f osFile) Map(size int, whole bool) ([]byte, func() error, error) {
	if size == 0 {
		// mmap rejects a length of 0.
		return nil, func() error { return nil }, nil
	}
	data, err := unix.Mmap(int(f.Fd()), 0, size, unix.PROT_READ, unix.MAP_SHARED)
	if err != nil {
		return nil, nil, &fs.PathError{Op: "mmap", Path: f.Name(), Err: err}
	}
	if !whole {
		// Reads are in random order, so reading ahead would load useless pages.
		_ = unix.Madvise(data, unix.MADV_RANDOM)
	}
	return data, func() error { return unix.Munmap(data) }, nil
}

// AdviseScan implements ScanAdvisor. It restores the read-ahead that Map has turned off.
func (osFile) AdviseScan(mapping []byte) { _ = unix.Madvise(mapping, unix.MADV_NORMAL) }

// DropPages implements PageDropper.
func (f osFile) DropPages(b []byte) { _ = unix.Madvise(b, unix.MADV_DONTNEED) }

func (f osFile) Lock(wait bool) (bool, error) {
	how := unix.LOCK_EX
	if !wait {
		how |= unix.LOCK_NB
	}
	for {
		err := unix.Flock(int(f.Fd()), how)
		switch err {
		case nil:
			return true, nil
		case unix.EINTR:
			continue
		case unix.EWOULDBLOCK:
			return false, nil
		}
		return false, &fs.PathError{Op: "flock", Path: f.Name(), Err: err}
	}
}

func (f osFile) Unlock() error {
	if err := unix.Flock(int(f.Fd()), unix.LOCK_UN); err != nil {
		return &fs.PathError{Op: "unlock", Path: f.Name(), Err: err}
	}
	return nil
}

// GiveTo gives f, which root has created, the owner and group of the file that like describes. That
// owner could not read f otherwise. GiveTo does nothing if the process is not root, if like is nil
// or belongs to root, or if the file system does not allow the change.
func GiveTo(f File, like fs.FileInfo) {
	file, isOS := f.(osFile)
	if !isOS || like == nil || os.Geteuid() != 0 {
		return
	}
	if of, ok := like.Sys().(*syscall.Stat_t); ok && of.Uid != 0 {
		_ = file.Chown(int(of.Uid), int(of.Gid))
	}
}
