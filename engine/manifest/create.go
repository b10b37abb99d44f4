package manifest

import (
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"

	"kvsh/engine"
	"kvsh/engine/log"
	"kvsh/engine/table"
	"kvsh/engine/vfs"
)

// Create writes and syncs the first files of a new database with the manifest man. The log begins
// after man.Flushed. The directory must exist, see MakeDirectory.
func Create(dir *vfs.Dir, man *Manifest, boot vfs.BootID) error {
	if err := MakeFolders(dir, log.Dir, log.HistoryDir, table.Dir, QuarantineDir); err != nil {
		return err
	}
	first := man.Flushed.Rev + 1
	if err := vfs.WriteNew(dir, filepath.Join(log.Dir, log.SegmentName(first)), nil); err != nil {
		return err
	}
	m := log.Mark{Copy: man.Ident.Copy, Boot: boot, Pos: man.Flushed, Durable: man.Flushed.Rev, Generation: man.Generation}
	m.Pos.Segment = first
	mark := m.Encode()
	if err := vfs.WriteNew(dir, log.MarkFile, mark[:]); err != nil {
		return err
	}
	if err := dir.SyncDir(log.Dir); err != nil {
		return err
	}
	// A directory with a manifest is a database. So write the manifest after everything else is durable.
	if err := dir.SyncDir("."); err != nil {
		return err
	}
	temp := File + ".new"
	for _, name := range []string{temp, UnfinishedFile} {
		if err := vfs.WriteNew(dir, name, man.Encode()); err != nil {
			return err
		}
	}
	if err := dir.Rename(UnfinishedFile, CopyFile); err != nil {
		return err
	}
	// Now the database exists. If this fails, the next writer writes MANIFEST.
	_ = dir.Rename(temp, File)
	return dir.SyncDir(".")
}

// MakeFolders creates folders of a database if they are missing. Many programs that copy files do
// not copy empty folders.
func MakeFolders(dir *vfs.Dir, names ...string) error {
	for _, name := range names {
		if err := dir.Mkdir(name, 0o700); err != nil && !errors.Is(err, fs.ErrExist) {
			return err
		}
	}
	return nil
}

// FreshSuffix is appended to the path of a database to get the path where its replacement is built.
const FreshSuffix = ".new"

// InExchange reports whether there is no database at dir because it is being replaced: the old one
// was renamed already, and the new one was not. See package backup.
func InExchange(fsys vfs.FS, dir string) bool {
	_, err := fsys.Stat(dir)
	return errors.Is(err, fs.ErrNotExist) && Exists(vfs.At(fsys, dir+FreshSuffix))
}

// MakeDirectory creates the directory of a database if it does not exist. It syncs the parent, so
// that the name survives a crash. It syncs even if the directory exists, because the process that
// created it may have been killed before the sync.
func MakeDirectory(fsys vfs.FS, dir string) error {
	if InExchange(fsys, dir) {
		return engine.Errorf(engine.ErrBusy, "%s is about to become %s, and must be renamed if nothing is doing that", dir+FreshSuffix, dir)
	}
	parent := filepath.Dir(dir)
	for _, above := range []string{parent, filepath.Dir(parent)} {
		if Exists(vfs.At(fsys, above)) {
			return fmt.Errorf("the directory belongs to a database: %s %w", above, engine.ErrExists)
		}
	}
	err := fsys.Mkdir(dir, 0o700)
	if err != nil && !errors.Is(err, fs.ErrExist) {
		return err
	}
	made := err == nil
	err = fsys.SyncDir(filepath.Dir(dir))
	if !made && errors.Is(err, fs.ErrPermission) {
		return nil // the folder belongs to someone else, who must sync it
	}
	return err
}
