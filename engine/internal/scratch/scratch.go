// Package scratch has a temporary file system for data that may not fit in memory, and must not outlive the process.
package scratch

import (
	"io"
	"io/fs"
	"os"
	"sync"
	"syscall"

	"kvsh/engine/vfs"
)

// An FS keeps its directories in memory, and the contents of all its files in one unlinked file. So
// it needs only one descriptor, and even a kill leaves no data behind.
//
// Each file is one contiguous extent of the unlinked file. Only the last extent can grow in place,
// so any other file is copied to the end when it grows:
//
//	write a, then b   [a][b]
//	append to a       [ ][b][a..]
//
// Space is never reused, not even after a file is removed. So an FS is meant for files that are
// written one after another.
type FS struct {
	vfs.FS // an in-memory file system with an empty placeholder for each file

	disk *vfs.Unlinked // holds the extents

	mu      sync.Mutex      // guards the fields below, and every extent
	extents map[any]*extent // by the placeholder's FileInfo.Sys, which identifies it across renames
	end     int64           // the size of disk
}

// An extent is the part of the unlinked file that holds one file. It begins at a page boundary, so that it can be mapped.
type extent struct{ offset, size int64 }

// New returns an empty FS that takes its space from the disk of dir.
func New(dir string) (*FS, error) {
	disk, err := vfs.WriteUnlinked(dir, "scratch", func(io.Writer) error { return nil })
	if err != nil {
		return nil, err
	}
	return &FS{FS: vfs.NewMemory(), disk: disk, extents: make(map[any]*extent)}, nil
}

// Close closes the unlinked file. The system frees its space once no file of the FS is mapped.
func (s *FS) Close() error { return s.disk.Close() }

func (s *FS) Open(name string) (vfs.File, error) { return s.OpenFile(name, os.O_RDONLY, 0) }

func (s *FS) OpenFile(name string, flag int, perm fs.FileMode) (vfs.File, error) {
	empty, err := s.FS.OpenFile(name, flag, perm)
	if err != nil {
		return nil, err
	}
	info, err := empty.Stat()
	if err != nil {
		return nil, err
	}

	s.mu.Lock()
	defer s.mu.Unlock()
	e := s.extentOf(info)
	if flag&os.O_TRUNC != 0 {
		e.size = 0
	}
	return &file{File: empty, fs: s, extent: e}, nil
}

func (s *FS) Stat(name string) (fs.FileInfo, error) { return s.withSize(s.FS.Stat(name)) }

func (s *FS) ReadDir(name string) ([]fs.DirEntry, error) {
	entries, err := s.FS.ReadDir(name)
	for i, entry := range entries {
		info, err := s.withSize(entry.Info())
		if err != nil {
			return nil, err
		}
		entries[i] = fs.FileInfoToDirEntry(info)
	}
	return entries, err
}

// extentOf returns the extent of a placeholder, and creates an empty one if there is none yet. The
// caller holds mu.
func (s *FS) extentOf(info fs.FileInfo) *extent {
	if s.extents[info.Sys()] == nil {
		s.extents[info.Sys()] = new(extent)
	}
	return s.extents[info.Sys()]
}

// withSize takes the results of Stat for a placeholder, and fills in the size of its extent.
func (s *FS) withSize(info fs.FileInfo, err error) (fs.FileInfo, error) {
	if err != nil {
		return nil, err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	return sizedInfo{info, s.extentOf(info).size}, nil
}

type sizedInfo struct {
	fs.FileInfo
	size int64
}

func (i sizedInfo) Size() int64 { return i.size }

// resize sets the size of an extent. The caller holds mu.
func (s *FS) resize(e *extent, size int64) error {
	if size <= e.size {
		e.size = size
		return nil
	}

	// Unless the extent is the last one, move it to the first page boundary after the end.
	if e.offset+e.size != s.end {
		page := int64(os.Getpagesize())
		offset := (s.end + page - 1) / page * page
		if _, err := io.Copy(io.NewOffsetWriter(s.disk, offset), io.NewSectionReader(s.disk, e.offset, e.size)); err != nil {
			return err
		}
		e.offset = offset
	}
	e.size, s.end = size, e.offset+size
	return s.disk.Truncate(s.end)
}

// A file is an open file of an FS. The embedded placeholder provides the lock, and a Sync that does
// nothing.
type file struct {
	vfs.File
	*extent
	fs      *FS
	written int64 // where the next Write starts
}

func (f *file) Stat() (fs.FileInfo, error) { return f.fs.withSize(f.File.Stat()) }

func (f *file) ReadAt(b []byte, offset int64) (int, error) {
	if len(b) == 0 {
		return 0, nil
	}
	f.fs.mu.Lock()
	defer f.fs.mu.Unlock()
	return io.NewSectionReader(f.fs.disk, f.offset, f.size).ReadAt(b, offset)
}

func (f *file) WriteAt(b []byte, offset int64) (int, error) {
	f.fs.mu.Lock()
	defer f.fs.mu.Unlock()
	if err := f.fs.resize(f.extent, max(f.size, offset+int64(len(b)))); err != nil {
		return 0, err
	}
	return f.fs.disk.WriteAt(b, f.offset+offset)
}

func (f *file) Write(b []byte) (int, error) {
	n, err := f.WriteAt(b, f.written)
	f.written += int64(n)
	return n, err
}

func (f *file) Truncate(size int64) error {
	f.fs.mu.Lock()
	defer f.fs.mu.Unlock()
	return f.fs.resize(f.extent, size)
}

func (f *file) Map(size int, whole bool) ([]byte, func() error, error) {
	if size == 0 { // The kernel refuses an empty mapping.
		return f.File.Map(0, whole)
	}
	f.fs.mu.Lock()
	defer f.fs.mu.Unlock()
	data, err := syscall.Mmap(int(f.fs.disk.Fd()), f.offset, size, syscall.PROT_READ, syscall.MAP_SHARED)
	if err != nil {
		return nil, nil, &fs.PathError{Op: "mmap", Path: f.fs.disk.Name(), Err: err}
	}
	return data, func() error { return syscall.Munmap(data) }, nil
}
