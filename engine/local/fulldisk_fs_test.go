package local

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"syscall"

	"kvsh/engine/vfs"
)

const diskBlock = 512

// A smallDisk is a file system in memory that counts what is written to tables, and that can be full.
type smallDisk struct {
	vfs.FS
	capacity int64 // in bytes; 0: no limit
	written  int64 // to temporary tables

	tearsWrites bool // a write that has room fails, and leaves zeros
}

func newSmallDisk() *smallDisk { return &smallDisk{FS: vfs.NewMemory()} }

// walk calls f for each file below a directory.
func (d *smallDisk) walk(dir string, f func(path string, size int64)) {
	entries, _ := d.ReadDir(dir)
	for _, e := range entries {
		path := filepath.Join(dir, e.Name())
		if info, err := d.Stat(path); e.IsDir() {
			d.walk(path, f)
		} else if err == nil {
			f(path, info.Size())
		}
	}
}

// files returns the contents of all files.
func (d *smallDisk) files() map[string][]byte {
	all := make(map[string][]byte)
	d.walk(".", func(path string, _ int64) { all[path], _ = vfs.ReadFrom(d.FS, path, 0) })
	return all
}

// size returns the bytes of all files.
func (d *smallDisk) size() (total int64) {
	d.walk(".", func(_ string, size int64) { total += size })
	return total
}

func wholeBlocks(size int64) int64 { return (size + diskBlock - 1) / diskBlock * diskBlock }

// used returns the bytes of all blocks in use.
func (d *smallDisk) used() (total int64) {
	d.walk(".", func(_ string, size int64) { total += wholeBlocks(size) })
	return total
}

func (d *smallDisk) OpenFile(name string, flag int, perm fs.FileMode) (vfs.File, error) {
	f, err := d.FS.OpenFile(name, flag, perm)
	if err != nil || flag&(os.O_WRONLY|os.O_RDWR) == 0 {
		return f, err
	}
	return &smallDiskFile{File: f, disk: d, name: name}, nil
}

type smallDiskFile struct {
	vfs.File
	disk   *smallDisk
	name   string
	offset int64
}

func (f *smallDiskFile) Write(b []byte) (int, error) {
	n, err := f.WriteAt(b, f.offset)
	f.offset += int64(n)
	return n, err
}

func (f *smallDiskFile) WriteAt(b []byte, offset int64) (int, error) {
	if f.disk.capacity > 0 {
		info, err := f.Stat()
		if err != nil {
			return 0, err
		}
		if more := wholeBlocks(offset+int64(len(b))) - wholeBlocks(info.Size()); more > 0 && f.disk.used()+more > f.disk.capacity {
			return 0, &fs.PathError{Op: "write", Path: f.name, Err: syscall.ENOSPC}
		}
	}
	if f.disk.tearsWrites {
		_, err := f.File.WriteAt(make([]byte, len(b)), offset)
		return 0, errors.Join(err, syscall.EIO)
	}
	if filepath.Ext(f.name) == ".tmp" {
		f.disk.written += int64(len(b))
	}
	return f.File.WriteAt(b, offset)
}
