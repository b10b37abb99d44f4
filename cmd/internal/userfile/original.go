package userfile

import (
	"compress/gzip"
	"errors"
	"io"
	"io/fs"
	"os"
)

// HasOtherFormat reports whether name is a regular file that seems to be what its extension
// promises, in a format that export does not write. It is false for an empty file and for JSON lines.
func HasOtherFormat(name string) bool {
	info, err := os.Stat(name)
	if err != nil || !PromisesOtherFormat(name) {
		return false
	}
	if !info.Mode().IsRegular() || info.Size() == 0 {
		return false
	}
	const exportStart = `{"`
	start, err := readStart(name, len(exportStart))
	return err != nil || (start != "" && start != exportStart)
}

// readStart returns at most n bytes from the start of a file, decompressed if its name ends in .gz.
func readStart(name string, n int) (string, error) {
	f, err := os.Open(name)
	if err != nil {
		return "", err
	}
	defer f.Close()
	var r io.Reader = f
	if IsCompressed(name) {
		if r, err = gzip.NewReader(f); err != nil {
			return "", err
		}
	}
	start, err := io.ReadAll(io.LimitReader(r, int64(n)))
	return string(start), err
}

// keepOriginal gives a second name to a file that is about to be replaced, and returns that name. A
// link takes no space, and has the same readers. As with sed -i.bak, the name is always the same, so
// a job cannot pile up copies. It is hidden, so that a program that loads conf.d/* does not find it.
func keepOriginal(dir *os.Root, name string) (kept string, err error) {
	kept = "." + name + ".before-export"
	if err := dir.Remove(kept); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return "", err
	}
	if dir.Link(name, kept) == nil {
		return kept, nil
	}
	return kept, dir.Rename(name, kept) // some file systems have no links
}
