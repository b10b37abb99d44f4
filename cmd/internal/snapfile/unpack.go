package snapfile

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
	"kvsh/engine/progress"
	"kvsh/engine/table"
	"kvsh/engine/vfs"
)

// Unpack copies a snapshot from in to an unlinked file on the file system of dir, decrypting and decompressing it as
// necessary. name is for errors.
func Unpack(ctx context.Context, in io.Reader, name, dir string, keys *Keys) (*vfs.Unlinked, error) {
	d := &decoder{name: name, keys: keys}
	plain, err := vfs.WriteUnlinked(dir, name, func(out io.Writer) error { return d.unpack(out, progressReader{ctx, in}) })
	if err != nil || d.label == nil {
		return plain, err
	}
	content, err := backup.InfoOf(nil, plain.Path)
	if err == nil {
		err = d.label.check(name, content)
	}
	if err != nil {
		plain.Close()
		return nil, err
	}
	return plain, nil
}

// UnpackFile is Unpack for the snapshot at path.
func UnpackFile(ctx context.Context, path, dir string, keys *Keys) (*vfs.Unlinked, error) {
	in, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	defer in.Close()
	if file, err := in.Stat(); err == nil {
		ctx = progress.Begin(ctx, progress.Progress{Doing: "read", Total: file.Size(), Bytes: true})
	}
	return Unpack(ctx, in, filepath.Base(path), dir, keys)
}

// unpack copies the plain snapshot from in to out.
func (d *decoder) unpack(out io.Writer, in io.Reader) error {
	source := bufio.NewReader(in)
	encoding := Detect(peekHead(source))
	if encoding == Plain {
		_, err := io.Copy(out, source)
		return err
	}
	if encoding == Encrypted {
		plaintext, err := d.stream(source)
		if err != nil {
			return err
		}
		source = bufio.NewReader(plaintext)
	}
	var err error
	if Detect(peekHead(source)) == Compressed {
		err = gunzip(out, source)
	} else {
		err = copySnapshot(out, source)
	}
	_, isCorrupt := errors.AsType[flate.CorruptInputError](err)
	switch {
	case errors.Is(err, backup.ErrNoSnapshot):
		return fmt.Errorf("%s: %w", d.name, err)
	case errors.Is(err, io.ErrUnexpectedEOF):
		return &engine.CorruptError{File: d.name, Reason: "the packed snapshot is cut off"}
	case isCorrupt, errors.Is(err, gzip.ErrChecksum), errors.Is(err, gzip.ErrHeader):
		return &engine.CorruptError{File: d.name, Reason: err.Error()}
	}
	return err
}

func gunzip(out io.Writer, in io.Reader) error {
	z, err := gzip.NewReader(in)
	if err != nil {
		return err
	}
	return copySnapshot(out, z)
}

// copySnapshot copies in to out if it begins like a snapshot, so that some other archive does not fill the disk.
func copySnapshot(out io.Writer, in io.Reader) error {
	var magic [len(table.Magic)]byte
	n, err := io.ReadFull(in, magic[:])
	if n > 0 && string(magic[:n]) != table.Magic[:n] || err == io.EOF {
		return backup.ErrNoSnapshot
	}
	if err != nil {
		return err
	}
	if _, err := out.Write(magic[:]); err != nil {
		return err
	}
	_, err = io.Copy(out, in)
	return err
}

// A progressReader counts its bytes as the progress of its context, and fails once the context has ended.
type progressReader struct {
	ctx context.Context
	r   io.Reader
}

func (r progressReader) Read(p []byte) (int, error) {
	if err := r.ctx.Err(); err != nil {
		return 0, err
	}
	n, err := r.r.Read(p)
	progress.Add(r.ctx, int64(n))
	return n, err
}
