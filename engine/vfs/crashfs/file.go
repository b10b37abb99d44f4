package crashfs

import (
	"bytes"
	"io"
	"io/fs"
	"syscall"

	"kvsh/engine/vfs"
)

// A File is an open file or folder of an FS. It wraps a file of vfs.Memory, and appends its writes,
// truncations and syncs to the FS's history of calls. Before a read, it calls FS.BeforeRead.
//
// It also stands in for os.File in crash tests of tidwall/wal, the library that appends to the log,
// so it has the methods of os.File that this library calls.
type File struct {
	vfs.File
	s      *FS // the file system that records the calls
	ino    Ino // the number that identifies the file in those records
	path   string
	silent bool  // writes are not recorded
	offset int64 // where the next Write begins; guarded by s.mu
}

// Name returns the path with which the file was opened.
func (f *File) Name() string { return f.path }

// ReadAt implements vfs.File.
func (f *File) ReadAt(b []byte, offset int64) (int, error) {
	f.s.reading()
	return f.File.ReadAt(b, offset)
}

// Stat implements vfs.File.
func (f *File) Stat() (fs.FileInfo, error) {
	f.s.reading()
	return f.File.Stat()
}

// Map implements vfs.File.
func (f *File) Map(size int, whole bool) ([]byte, func() error, error) {
	f.s.reading()
	return f.File.Map(size, whole)
}

// WriteAt implements vfs.File.
func (f *File) WriteAt(b []byte, offset int64) (int, error) {
	f.s.mu.Lock()
	defer f.s.mu.Unlock()
	return f.write(b, offset)
}

// Write implements vfs.File.
func (f *File) Write(b []byte) (int, error) {
	f.s.mu.Lock()
	defer f.s.mu.Unlock()
	n, err := f.write(b, f.offset)
	f.offset += int64(n)
	return n, err
}

// write writes b at offset, and records a copy of it. The caller holds f.s.mu.
func (f *File) write(b []byte, offset int64) (int, error) {
	n, err := f.File.WriteAt(b, offset)
	if n > 0 && !f.silent {
		f.s.ops = append(f.s.ops, Op{Kind: OpWrite, Ino: f.ino, Offset: offset, Data: bytes.Clone(b)})
	}
	return n, err
}

// Seek sets the offset of the next Write, as in os.File.
func (f *File) Seek(offset int64, whence int) (int64, error) {
	f.s.mu.Lock()
	defer f.s.mu.Unlock()
	info, err := f.File.Stat()
	if err != nil {
		return 0, err
	}

	switch whence {
	case io.SeekCurrent:
		offset += f.offset
	case io.SeekEnd:
		offset += info.Size()
	}
	if offset < 0 {
		return 0, &fs.PathError{Op: "seek", Path: f.path, Err: syscall.EINVAL}
	}
	f.offset = offset
	return offset, nil
}

// Truncate implements vfs.File. A call that leaves the size unchanged is not recorded.
func (f *File) Truncate(size int64) error {
	f.s.mu.Lock()
	defer f.s.mu.Unlock()
	info, err := f.File.Stat()
	if err == nil {
		err = f.File.Truncate(size)
	}
	if err == nil && info.Size() != size {
		f.s.ops = append(f.s.ops, Op{Kind: OpTruncate, Ino: f.ino, Size: size})
	}
	return err
}

// Sync implements vfs.File. If FS.FailSync says so, it fails with EIO and records an OpLost, after
// which a power failure may lose the writes since the last sync.
func (f *File) Sync() error {
	f.s.mu.Lock()
	defer f.s.mu.Unlock()
	if f.s.FailSync != nil && f.s.FailSync(f.path) {
		f.s.ops = append(f.s.ops, Op{Kind: OpLost, Ino: f.ino})
		return &fs.PathError{Op: "sync", Path: f.path, Err: syscall.EIO}
	}
	return f.s.done(f.File.Sync(), func() Op { return Op{Kind: OpSync, Ino: f.ino} })
}

// Lock implements vfs.File. It never waits, because tests run one process after the other.
func (f *File) Lock(bool) (bool, error) { return f.File.Lock(false) }
