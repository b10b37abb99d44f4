package vfs

import (
	"bytes"
	"errors"
	"io"
	"io/fs"
	"os"
)

// A Patched is a file system in which some files read differently than they are stored. It lets
// ordinary code read a damaged file as it was before the damage, without a copy of that file.
//
// A patched file cannot be mapped or linked. A file that is opened for writing is not patched.
type Patched struct {
	FS
	files []patchedEntry
}

// A Patch returns the content that replaces the stored content of a file. stored is nil if only
// the size is needed.
type Patch func(stored io.ReaderAt) *io.SectionReader

// Content returns the Patch that replaces a whole file with b.
func Content(b []byte) Patch {
	return func(io.ReaderAt) *io.SectionReader { return io.NewSectionReader(bytes.NewReader(b), 0, int64(len(b))) }
}

// Apply returns f with the patched content. f must be open only for reading.
func (p Patch) Apply(f File) File { return patchedFile{File: f, content: p(f)} }

type patchedEntry struct {
	info  fs.FileInfo
	patch Patch
}

// Add patches the file that info describes, under any of its names. It must not run concurrently
// with other methods.
func (p *Patched) Add(info fs.FileInfo, patch Patch) {
	p.files = append(p.files, patchedEntry{info, patch})
}

func (p *Patched) Open(name string) (File, error) { return p.apply(p.FS.Open(name)) }

func (p *Patched) OpenFile(name string, flag int, perm fs.FileMode) (File, error) {
	f, err := p.FS.OpenFile(name, flag, perm)
	if flag&(os.O_WRONLY|os.O_RDWR) != 0 {
		return f, err
	}
	return p.apply(f, err)
}

func (p *Patched) Stat(name string) (fs.FileInfo, error) {
	info, err := p.FS.Stat(name)
	if err != nil {
		return nil, err
	}
	if patch := p.patchOf(info); patch != nil {
		return resizedInfo{info, patch(nil).Size()}, nil
	}
	return info, nil
}

func (p *Patched) patchOf(info fs.FileInfo) Patch {
	for _, entry := range p.files {
		if SameFile(info, entry.info) {
			return entry.patch
		}
	}
	return nil
}

// apply takes the results of opening a file, and patches the file if it has been added.
func (p *Patched) apply(f File, err error) (File, error) {
	if err != nil {
		return nil, err
	}
	info, err := f.Stat()
	if err != nil {
		f.Close()
		return nil, err
	}
	if patch := p.patchOf(info); patch != nil {
		return patch.Apply(f), nil
	}
	return f, nil
}

type patchedFile struct {
	File
	content *io.SectionReader
}

func (f patchedFile) ReadAt(b []byte, offset int64) (int, error) { return f.content.ReadAt(b, offset) }

func (f patchedFile) Stat() (fs.FileInfo, error) {
	info, err := f.File.Stat()
	if err != nil {
		return nil, err
	}
	return resizedInfo{info, f.content.Size()}, nil
}

func (f patchedFile) Map(int, bool) ([]byte, func() error, error) { return nil, nil, ErrPatched }

// ErrPatched is the error for mapping a patched file.
var ErrPatched = errors.New("a patched file cannot be mapped")

type resizedInfo struct {
	fs.FileInfo
	size int64
}

func (i resizedInfo) Size() int64 { return i.size }
