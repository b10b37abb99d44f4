package backups

import (
	"bytes"
	"context"
	"io"
	"os"
	"path/filepath"
	"time"

	"kvsh/engine"
	"kvsh/engine/disk/snapshotfile"
	"kvsh/engine/disk/table"
)

// EachValue calls f with each key and value that a restore of the snapshot at path would have now.
// It skips deleted and expired keys, and the column families that kvsh reserves for itself. The
// arguments of f are valid only during the call. keys decrypt an encrypted snapshot, and no
// decrypted data is written to any file.
func EachValue(ctx context.Context, path string, keys *Keys, f func(key, value []byte)) error {
	return withContent(ctx, path, keys, func(content *io.SectionReader) error {
		t, err := table.OpenReader(content, filepath.Base(path))
		if err != nil {
			return err
		}
		defer t.Release()
		visit := valueVisitor(f)
		return table.Each(ctx, t.Prefetch(), func(v *table.Version) error {
			visit(v)
			return nil
		})
	})
}

// WithValues returns a context under which verifying a snapshot also calls f as EachValue would.
// That saves a second pass over the file.
func WithValues(ctx context.Context, f func(key, value []byte)) context.Context {
	return table.WithVisitor(ctx, valueVisitor(f))
}

// valueVisitor returns a function that takes the versions of a snapshot, and calls f with the keys
// and values that EachValue describes. The function must receive the versions in table order: by
// key, and newest first for each key.
func valueVisitor(f func(key, value []byte)) func(*table.Version) {
	now := time.Now().UnixMilli()
	var previous []byte
	return func(v *table.Version) {
		isNewest := !bytes.Equal(v.Key, previous)
		previous = append(previous[:0], v.Key...)
		if !isNewest || !v.Live(now) {
			return
		}
		family, key := table.SplitKey(v.Key)
		if !engine.IsReserved(string(family)) {
			f(key, v.Value)
		}
	}
}

// withContent calls use with the plain snapshot in the file at path, which may be compressed or
// encrypted. The reader is valid only during the call.
func withContent(ctx context.Context, path string, keys *Keys, use func(*io.SectionReader) error) error {
	encoding := EncodingOf(path)
	if encoding == Plain {
		return snapshotfile.WithContent(path, use)
	}

	f, err := os.Open(path)
	if err != nil {
		return err
	}
	defer f.Close()
	if encoding == Encrypted {
		d := &decoder{name: filepath.Base(path), keys: keys}
		return d.withPlaintext(ctx, f, use)
	}
	plain, err := Unpack(ctx, f, filepath.Base(path), os.TempDir(), nil)
	if err != nil {
		return err
	}
	defer plain.Close()
	return snapshotfile.WithContent(plain.Path, use)
}
