package vfs

import (
	"errors"
	"io"
	"io/fs"
	"os"
)

// This file has helpers that read, write or copy a whole file on any FS. Those that write sync the
// file's content, but not its directory: a new name is durable only after the caller's SyncDir.

// clearTemp removes the temporary file temp that a crash may have left, if path exists. On a file
// system without a journal, a power failure during a rename can leave temp as a second name of the
// file at path. Writing to temp would then destroy that file.
func clearTemp(fsys FS, temp, path string) error {
	if _, err := fsys.Stat(path); err != nil {
		// If path does not exist, there is nothing to destroy. After any other error, the caller's
		// rename will normally fail too.
		return nil
	}
	if err := fsys.Remove(temp); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return nil
}

// Replace atomically replaces the content of a file, so that a crash leaves either the old content
// or the new. It writes and syncs path+".new", and renames that file, so calls for the same path
// must not overlap. The new content is durable after the caller has synced the directory.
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

// ReadFrom reads a small file, such as a segment of the log, from offset to its end. If a read
// fails, it returns the bytes read so far along with the error.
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

// Finish syncs and closes a file after a write, whose result is err. If err is not nil, Finish
// skips the sync. It returns err joined with its own errors.
func Finish(f File, err error) error {
	if err == nil {
		err = f.Sync()
	}
	return errors.Join(err, f.Close())
}

// SyncFile opens a file read-only and syncs it. It is for a file that another process may have
// written.
func SyncFile(fsys FS, path string) error {
	f, err := fsys.OpenFile(path, 0, 0)
	if err != nil {
		return err
	}
	return Finish(f, nil)
}

// Copy writes the content of an open file to a new file at path, and syncs it. It fails if path
// exists.
func Copy(in File, fsys FS, path string) error {
	info, err := in.Stat()
	if err != nil {
		return err
	}
	out, err := fsys.OpenFile(path, os.O_WRONLY|os.O_CREATE|os.O_EXCL|NoFollow, 0o600)
	if err != nil {
		return err
	}

	// The struct hides any ReadFrom method of out, so that io.Copy calls Write.
	_, err = io.Copy(struct{ io.Writer }{out}, io.NewSectionReader(in, 0, info.Size()))
	return Finish(out, err)
}
