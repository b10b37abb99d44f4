package repair

import (
	"errors"
	"io"
	"io/fs"
	"os"
	"path/filepath"

	"kvsh/engine/disk/table"
	"kvsh/engine/vfs"
)

// AbandonedTables returns a Remnant for each temporary table that a large write, such as an import,
// has left behind because its process died. Such a file does not prove that the write is missing
// from the database, because the files in which it was sorted are removed only after the commit.
// The next flush, compaction or large write deletes these files. If fsys is nil, it uses vfs.OS.
//
// The result has the tables that were found even if there is an error.
func AbandonedTables(fsys vfs.FS, path string) (found []Remnant, err error) {
	dir := vfs.At(vfs.OrOS(fsys), path)
	entries, err := dir.ReadDir(table.Dir)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}

	for _, e := range entries {
		name := table.Dir + "/" + e.Name()
		if filepath.Ext(name) != ".tmp" || !e.Type().IsRegular() {
			continue
		}
		isLeft, fileErr := isAbandoned(dir, name)
		if isLeft {
			found = append(found, Remnant{Kind: AbandonedTable, File: name, Acknowledged: AcknowledgedUnknown, dir: dir})
		}
		// A file that has disappeared was renamed or removed by a live process.
		if !errors.Is(fileErr, fs.ErrNotExist) {
			err = errors.Join(err, fileErr)
		}
	}
	return found, err
}

// isAbandoned reports whether a temporary file is a table of a large write, and has no live writer.
// The tables of a flush or a compaction do not count, because they only copy committed data.
func isAbandoned(dir *vfs.Dir, name string) (bool, error) {
	f, err := dir.OpenFile(name, os.O_RDONLY|vfs.NoFollow, 0)
	if err != nil {
		return false, err
	}
	defer f.Close()

	// A writer locks its file before it writes the header, so read the header first. Otherwise
	// this could take the lock from a writer that has just created the file.
	head, err := io.ReadAll(io.NewSectionReader(f, 0, 512))
	if kind, _ := table.KindOf(head); err != nil || kind != table.KindIngest {
		return false, err
	}
	isFree, err := f.Lock(false)
	if err != nil || !isFree {
		return false, err
	}

	// A writer that ends normally renames or removes its file before it releases the lock.
	_, err = dir.Stat(name)
	return err == nil, err
}
