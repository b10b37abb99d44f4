package snapshotfile

import (
	"context"
	"errors"
	"fmt"
	"io"
	"path/filepath"

	"kvsh/engine/disk/table"
	"kvsh/engine/internal/unpack"
	"kvsh/engine/vfs"
)

// InfoFrom is like backup.InfoOf for a snapshot that is not a plain file, such as one that is
// decrypted as it is read. path only names the snapshot in the result and in errors.
func InfoFrom(r *io.SectionReader, path string) (Info, error) {
	return describeFrom(r, path, func(*table.Table) error { return nil })
}

// VerifyFrom is like backup.Verify for a snapshot that is not a plain file; see InfoFrom. It keeps
// only a few blocks of the snapshot in memory at a time, and reads r only in the goroutine of its
// caller.
func VerifyFrom(ctx context.Context, r *io.SectionReader, path string) (Info, error) {
	return describeFrom(r, path, func(t *table.Table) error { return unpack.Verify(ctx, t) })
}

// WithContent calls use with a reader of the plain snapshot at path, which may be a vfs.Unlinked.
// The reader is valid until use returns.
func WithContent(path string, use func(*io.SectionReader) error) error {
	f, err := vfs.OS.Open(path)
	if err != nil {
		return err
	}
	defer f.Close()
	info, err := f.Stat()
	if err != nil {
		return err
	}
	return use(io.NewSectionReader(f, 0, info.Size()))
}

// describeFrom opens the snapshot in r as a table, runs verify on it, and returns its Info. The
// Info is valid even if verify rejects the content.
func describeFrom(r *io.SectionReader, path string, verify func(*table.Table) error) (info Info, err error) {
	name := filepath.Base(path)
	if is, err := hasTableMagic(r, r.Size()); err != nil {
		return info, err
	} else if !is {
		return info, fmt.Errorf("%s: %w", name, ErrNoSnapshot)
	}

	// A table reports a failed read as damage. Return the error of the read instead, because it is
	// the real cause.
	source := &stickyReader{r: r}
	defer func() {
		if source.err != nil {
			err = source.err
		}
	}()

	t, err := table.OpenReader(io.NewSectionReader(source, 0, r.Size()), name)
	if err != nil {
		return info, err
	}
	defer t.Release()
	if err := checkSnapshot(t); err != nil {
		return info, err
	}
	return Describe(path, t), verify(t)
}

// A stickyReader remembers its first error, and fails from then on.
type stickyReader struct {
	r   io.ReaderAt
	err error
}

func (s *stickyReader) ReadAt(p []byte, offset int64) (int, error) {
	if s.err != nil {
		return 0, s.err
	}
	n, err := s.r.ReadAt(p, offset)
	// A ReaderAt may return io.EOF together with a complete read. That is not a failure.
	if n < len(p) || !errors.Is(err, io.EOF) {
		s.err = err
	}
	return n, err
}
