//go:build linux

package main

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"

	"golang.org/x/sys/unix"
)

// cached returns the path of a file or directory that is kept between runs, and loads it into the page cache. If it does not
// exist, create makes it. The name must cover everything that the contents depend on, except the number of values.
func (b *bench) cached(name string, create func(path string)) string {
	path := filepath.Join(b.dir, fmt.Sprintf("%d-%s", b.values, name))
	done := path + ".done" // tells complete data from what an interrupted run has left
	if _, err := os.Stat(done); err != nil && b.err == nil {
		b.must(remove(path))
		create(path)
		if b.err == nil {
			b.must(os.WriteFile(done, nil, 0o600))
		}
	}
	b.must(eachFile(path, func(f *os.File) error {
		_, err := io.Copy(io.Discard, f)
		return err
	}))
	return path
}

// file returns the path of a cached file with a header and n more pieces, which line writes.
func (b *bench) file(name, header string, n int, line func(w io.Writer, i int)) string {
	return b.cached(name, func(path string) {
		f, err := os.Create(path)
		if err != nil {
			b.must(err)
			return
		}
		w := bufio.NewWriterSize(f, 1<<20)
		fmt.Fprint(w, header)
		for i := range n {
			line(w, i)
		}
		b.must(errors.Join(w.Flush(), f.Close()))
	})
}

// temp returns a path that is deleted after the current row.
func (b *bench) temp(name string) string { return filepath.Join(b.scratch, name) }

// copyTo replaces target with a durable copy of a database, and returns target.
func (b *bench) copyTo(target, source string) string {
	b.must(remove(target))
	b.do(command{args: []string{"cp", "-a", source, target}})
	b.must(eachFile(target, (*os.File).Sync))
	return target
}

// remove removes a database, with the files that sqlite3 and DuckDB keep next to theirs.
func remove(path string) (err error) {
	for _, suffix := range []string{"", "-wal", "-shm", ".wal"} {
		err = errors.Join(err, os.RemoveAll(path+suffix))
	}
	return err
}

// eachFile opens a file, or each file below a directory, and calls use.
func eachFile(path string, use func(*os.File) error) error {
	return filepath.WalkDir(path, func(name string, d fs.DirEntry, err error) error {
		if err != nil || !d.Type().IsRegular() {
			return err
		}
		f, err := os.Open(name)
		if err != nil {
			return err
		}
		defer f.Close()
		return use(f)
	})
}

// evict drops a database from the page cache. The programs themselves stay cached.
func evict(path string) error {
	return eachFile(path, func(f *os.File) error {
		var system unix.Statfs_t
		if err := unix.Fstatfs(int(f.Fd()), &system); err != nil {
			return err
		}
		if system.Type == unix.TMPFS_MAGIC {
			return errors.New("tmpfs has no cold cache; use -dir with a directory on a disk")
		}
		return unix.Fadvise(int(f.Fd()), 0, 0, unix.FADV_DONTNEED)
	})
}
