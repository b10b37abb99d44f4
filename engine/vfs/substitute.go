package vfs

import (
	"bytes"
	"io/fs"
)

// Substitute makes the existing file name read as content, if it is opened for reading through d.
// Stat reports the size of content. The file itself does not change. Substitute must not run
// concurrently with other methods.
func (d *Dir) Substitute(name string, content []byte) {
	if d.substitutes == nil {
		d.substitutes = make(map[string][]byte)
	}
	d.substitutes[name] = content
}

// WithContent returns a file that reads as content, and is like f in other respects. f must be open
// only for reading.
func WithContent(f File, content []byte) File { return substituteFile{f, content} }

type substituteFile struct {
	File
	content []byte
}

func (f substituteFile) ReadAt(b []byte, offset int64) (int, error) {
	return bytes.NewReader(f.content).ReadAt(b, offset)
}

func (f substituteFile) Map(size int, _ bool) ([]byte, func() error, error) {
	return f.content[:size], func() error { return nil }, nil
}

func (f substituteFile) Stat() (fs.FileInfo, error) {
	info, err := f.File.Stat()
	if err != nil {
		return nil, err
	}
	return resizedInfo{info, int64(len(f.content))}, nil
}

type resizedInfo struct {
	fs.FileInfo
	size int64
}

func (i resizedInfo) Size() int64 { return i.size }
