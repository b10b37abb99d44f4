package local

import (
	"errors"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"kvsh/engine/disk/log"
	"kvsh/engine/disk/manifest"
	"kvsh/engine/internal/fixture"
	"kvsh/engine/vfs"
)

// appenderOn returns the function that opens the log on a file system.
func appenderOn(fsys vfs.FS) func(dir string, sync bool, segmentSize int64) (log.Appender, error) {
	if m, ok := fsys.(*vfs.Memory); ok {
		return openFileAppender(m)
	}
	return log.OpenAppender
}

// readTree returns the files below a directory.
func readTree(fsys vfs.FS, dir string) (fixture.Image, error) {
	img := make(fixture.Image)
	var read func(below string) error
	read = func(below string) error {
		entries, err := fsys.ReadDir(filepath.Join(dir, below))
		for _, e := range entries {
			name := below + e.Name()
			if e.IsDir() {
				img[name+"/"] = nil
				err = errors.Join(err, read(name+"/"))
				continue
			}
			b, errRead := manifest.ReadFile(fsys, filepath.Join(dir, name))
			img[name], err = b, errors.Join(err, errRead)
		}
		return err
	}
	return img, read("")
}

// writeTree creates a directory if it is missing, and writes files to it.
func writeTree(fsys vfs.FS, dir string, img fixture.Image) error {
	for _, name := range append([]string{"/"}, slices.Sorted(maps.Keys(img))...) {
		path := filepath.Join(dir, name)
		var err error
		if strings.HasSuffix(name, "/") {
			if err = fsys.Mkdir(path, 0o700); errors.Is(err, fs.ErrExist) {
				err = nil
			}
		} else {
			err = writeFile(fsys, path, img[name])
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// writeFile is os.WriteFile.
func writeFile(fsys vfs.FS, path string, b []byte) error {
	f, err := fsys.OpenFile(path, os.O_WRONLY|os.O_CREATE|os.O_TRUNC, 0o600)
	if err != nil {
		return err
	}
	_, err = f.Write(b)
	return errors.Join(err, f.Close())
}
