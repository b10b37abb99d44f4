package session

import (
	"bufio"
	"compress/flate"
	"compress/gzip"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"

	"kvsh/engine"
	"kvsh/engine/backup"
	"kvsh/engine/table"
)

// GzipSnapshotSuffix is how the names of snapshots end that are compressed with gzip.
const GzipSnapshotSuffix = SnapshotSuffix + ".gz"

const gzipMagic = "\x1f\x8b"

// isPacked reports whether a file is compressed with gzip, whatever its name is.
func isPacked(path string) bool {
	if info, err := os.Stat(path); err != nil || !info.Mode().IsRegular() {
		return false
	}
	f, err := os.Open(path)
	if err != nil {
		return false
	}
	defer f.Close()
	var magic [len(gzipMagic)]byte
	_, err = io.ReadFull(f, magic[:])
	return err == nil && string(magic[:]) == gzipMagic
}

// UnpackSnapshot copies a snapshot from in to out, and decompresses it if it is compressed with gzip. name is for errors.
func UnpackSnapshot(ctx context.Context, out io.Writer, in io.Reader, name string) error {
	source := bufio.NewReader(contextReader{ctx, in})
	if magic, _ := source.Peek(len(gzipMagic)); string(magic) != gzipMagic {
		_, err := io.Copy(out, source)
		return err
	}
	err := gunzip(out, source)
	_, isCorrupt := errors.AsType[flate.CorruptInputError](err)
	switch {
	case errors.Is(err, backup.ErrNoSnapshot):
		return fmt.Errorf("%s: %w", name, err)
	case errors.Is(err, io.ErrUnexpectedEOF):
		return &engine.CorruptError{File: name, Reason: "the gzip stream is cut off"}
	case isCorrupt, errors.Is(err, gzip.ErrChecksum), errors.Is(err, gzip.ErrHeader):
		return &engine.CorruptError{File: name, Reason: err.Error()}
	}
	return err
}

func gunzip(out io.Writer, in io.Reader) error {
	z, err := gzip.NewReader(in)
	if err != nil {
		return err
	}
	var magic [len(table.Magic)]byte
	n, err := io.ReadFull(z, magic[:])
	if n > 0 && string(magic[:n]) != table.Magic[:n] || err == io.EOF {
		return backup.ErrNoSnapshot // do not fill the disk with some other archive
	}
	if err != nil {
		return err
	}
	if _, err := out.Write(magic[:]); err != nil {
		return err
	}
	_, err = io.Copy(out, z)
	return err
}

// A contextReader fails once its context has ended.
type contextReader struct {
	ctx context.Context
	io.Reader
}

func (r contextReader) Read(p []byte) (int, error) {
	if err := r.ctx.Err(); err != nil {
		return 0, err
	}
	return r.Reader.Read(p)
}

// UnpackSnapshotFile writes the snapshot at path, decompressed if necessary, to the new file target.
func UnpackSnapshotFile(ctx context.Context, path, target string) error {
	in, err := os.Open(path)
	if err != nil {
		return err
	}
	defer in.Close()
	out, err := os.OpenFile(target, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
	if err != nil {
		return err
	}
	return errors.Join(UnpackSnapshot(ctx, out, in, filepath.Base(path)), out.Close())
}

// describe calls read with the path of the uncompressed snapshot. A snapshot is read from both ends, so a packed one has to
// be decompressed to a temporary file first.
func (b *Backup) describe(ctx context.Context, read func(path string) (backup.Info, error)) (backup.Info, error) {
	if !b.Packed {
		return read(b.Path)
	}
	file, err := os.Stat(b.Path)
	if err != nil {
		return backup.Info{}, err
	}
	dir, err := os.MkdirTemp("", "kvsh-unpack-")
	if err != nil {
		return backup.Info{}, err
	}
	defer os.RemoveAll(dir)
	plain := filepath.Join(dir, filepath.Base(b.Path)) // errors then have the right name
	if err := UnpackSnapshotFile(ctx, b.Path, plain); err != nil {
		return backup.Info{}, err
	}
	info, err := read(plain)
	info.Path, info.Size = b.Path, file.Size()
	return info, err
}
