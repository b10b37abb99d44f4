package vfs

import (
	"errors"
	"io"
	"io/fs"
	"os"
)

// clearTemp removes a temporary file that a crash has left, if path exists. On a file system without a
// journal, a power failure during a rename can leave temp as a second name of the file at path. Then
// writing to temp would destroy that file.
func clearTemp(fsys FS, temp, path string) error {
	if _, err := fsys.Stat(path); err != nil {
		return nil // if the error is not fs.ErrNotExist, the rename will fail too
	}
	if err := fsys.Remove(temp); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return nil
}

// Replace replaces the content of a file in one step, so that a crash leaves either the old content or
// the new. It writes and syncs a temporary file, and renames it. The new content is durable after the
// caller has synced the directory.
func Replace(fsys FS, path string, content []byte) error {
	temp := path + ".new"
	if err := clearTemp(fsys, temp, path); err != nil {
		return err
	}
	err := WriteNew(fsys, temp, content)
	if err == nil {
		err = fsys.Rename(temp, path)
	}
	if err != nil {
		_ = fsys.Remove(temp)
	}
	return err
}

// maxSmallFile is the largest file that ReadFrom reads, in bytes.
const maxSmallFile = 256 << 20

// ReadFrom reads a small file, such as a segment of the log, from an offset to its end. After a read error, it also returns
// the bytes before the ones that could not be read.
func ReadFrom(fsys FS, path string, offset int64) ([]byte, error) {
	f, err := fsys.Open(path)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	info, err := f.Stat()
	if err != nil {
		return nil, err
	}
	if !info.Mode().IsRegular() || info.Size() > maxSmallFile {
		return nil, &fs.PathError{Op: "read", Path: path, Err: errors.New("not a regular file, or too large")}
	}
	b := make([]byte, max(info.Size()-offset, 0))
	n, err := f.ReadAt(b, offset)
	if errors.Is(err, io.EOF) {
		err = nil
	}
	return b[:n], err
}

// WriteNew creates a file with the given content, or overwrites it, and syncs it.
func WriteNew(fsys FS, path string, content []byte) error {
	f, err := fsys.OpenFile(path, os.O_WRONLY|os.O_CREATE|os.O_TRUNC|NoFollow, 0o600)
	if err != nil {
		return err
	}
	_, err = f.WriteAt(content, 0)
	return Finish(f, err)
}

// Finish syncs and closes a file after a write. err is the error of the write: then Finish only closes the file.
func Finish(f File, err error) error {
	if err == nil {
		err = f.Sync()
	}
	return errors.Join(err, f.Close())
}

// SyncFile syncs a file that another process may have written.
func SyncFile(fsys FS, path string) error {
	f, err := fsys.OpenFile(path, 0, 0)
	if err != nil {
		return err
	}
	return Finish(f, nil)
}

// Copy writes the content of an open file to a new file, and syncs it.
func Copy(in File, fsys FS, path string) error {
	info, err := in.Stat()
	if err != nil {
		return err
	}
	out, err := fsys.OpenFile(path, os.O_WRONLY|os.O_CREATE|os.O_EXCL|NoFollow, 0o600)
	if err != nil {
		return err
	}
	_, err = io.Copy(struct{ io.Writer }{out}, io.NewSectionReader(in, 0, info.Size()))
	return Finish(out, err)
}
