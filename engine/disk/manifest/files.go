package manifest

import (
	"bytes"
	"errors"
	"io/fs"
	"path/filepath"
	"slices"
	"strings"
	"time"
	"unicode"

	"kvsh/engine"
	"kvsh/engine/disk/log"
	"kvsh/engine/disk/table"
	"kvsh/engine/internal/tempname"
	"kvsh/engine/ospath"
	"kvsh/engine/vfs"
)

// This file decides what a directory holds: a database, the remains of one, or somebody else's
// files. These are the main entries at the top level of a database:
//
//	MANIFEST, MANIFEST.copy  the list of tables and the settings, twice
//	MARK                     the commit watermark: where the committed log ends
//	log/, history/           the segments of the log, before and after a flush
//	tables/                  the sorted tables
//	quarantine/, repair.log  the bytes that recovery has removed, and why
//	locks/                   lock files
//	UNFINISHED               present while the database is being created

// LocksDir is the folder for lock files. Package backup holds a lock there while it replaces the
// database, so that only one process does so. Programs that use the engine can put lock files of
// their own there.
const LocksDir = "locks"

// LocksWait is how long to wait for the lock on the folder locks/ itself, which every process holds
// only for a moment. See packages backup and lockfile.
const LocksWait = 10 * time.Second

// UnfinishedFile is in a directory while a database is being created there. The last step renames it
// to MANIFEST.copy. So a directory with this file but without a manifest never was a database, and
// the next attempt may use it.
const UnfinishedFile = "UNFINISHED"

// IsOwn reports whether kvsh uses name for a file or folder at the top level of a database,
// including temporary files.
func IsOwn(name string) bool {
	switch name {
	case File, CopyFile, log.MarkFile, log.Dir, log.HistoryDir, table.Dir, QuarantineDir, LocksDir,
		File + ".new", CopyFile + ".new", UnfinishedFile, RepairLog:
		return true
	}
	return isProbeName(name) || tempname.Is(name)
}

// IsFinderFile reports whether name is one of the files in which macOS keeps attributes. macOS
// leaves such files in any folder.
func IsFinderFile(name string) bool {
	base := filepath.Base(name)
	return strings.HasPrefix(base, "._") || base == ".DS_Store"
}

// CheckPlain returns a *engine.CorruptError if one of the database's entries at the top of dir has
// the wrong type, such as a link, a pipe or a device. A user who can write to the directory could
// use such an entry to make others read or write a file elsewhere, or wait forever. For files in
// the folders, vfs.NoFollow prevents that.
//
// foreign lists the entries that do not belong to a database.
func CheckPlain(dir *vfs.Dir) (foreign []string, err error) {
	entries, err := dir.ReadDir(".")
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}

	hasLog := slices.ContainsFunc(entries, func(e fs.DirEntry) bool { return e.Name() == log.Dir })
	for _, e := range entries {
		name, kind := e.Name(), e.Type()
		isPlain := kind.IsRegular()
		switch name {
		case log.Dir, log.HistoryDir, table.Dir, QuarantineDir, LocksDir:
			isPlain = kind.IsDir()
		}

		// In a directory without log/, a file such as MARK may be the user's own.
		onlySharesName := !hasLog && kind.IsRegular() && hasForeignContent(dir, name)
		if !IsOwn(name) || onlySharesName {
			foreign = append(foreign, name)
		} else if !isPlain && err == nil {
			err = log.NotPlain(name, kind)
		}
	}
	return foreign, err
}

// hasForeignContent reports whether name is a file that Create would overwrite, and clearly belongs
// to somebody else: it has lines of text that kvsh did not write, or it is a long file named MARK
// that does not begin with a mark. Any other content may be left from a crash.
func hasForeignContent(dir *vfs.Dir, name string) bool {
	if !slices.Contains([]string{log.MarkFile, File + ".new", CopyFile + ".new", UnfinishedFile}, name) {
		return false
	}
	if name == log.MarkFile {
		if info, err := dir.Stat(name); err == nil && info.Size() > log.MarkSize {
			_, reason := log.DecodeMark(readHead(dir, name))
			return reason != ""
		}
	}

	head := readHead(dir, name)
	isControl := func(r rune) bool { return r < ' ' && !unicode.IsSpace(r) }
	isText := bytes.ContainsRune(head, '\n') && !bytes.ContainsFunc(head, isControl)
	isOurs := bytes.HasPrefix(head, []byte(formatTitle)) || string(head) == copyMarker
	return isText && !isOurs
}

// ReadFile reads a small file of a database, such as MANIFEST or MARK. It reports an unreadable
// sector as a *engine.CorruptError, unless it only has a part of the parity in MARK. The result
// then ends before that sector.
func ReadFile(fsys vfs.FS, path string) ([]byte, error) {
	b, err := vfs.ReadFrom(fsys, path, 0)
	if vfs.IsUnreadable(err) {
		if filepath.Base(path) == log.MarkFile && len(b) >= log.MarkSize {
			return b, nil
		}
		err = &engine.CorruptError{File: filepath.Base(path), Offset: int64(len(b)), Reason: vfs.ErrUnreadable.Error()}
	}
	return b, err
}

// Exists reports whether dir has a file with the name of a manifest, whatever its content. A new
// database would overwrite that file.
func Exists(dir *vfs.Dir) bool {
	for _, name := range []string{File, CopyFile} {
		if _, err := dir.Stat(name); err == nil {
			return true
		}
	}
	return false
}

// IsDatabase reports whether there is a database in dir, even a damaged one, provided that it still
// has MANIFEST or MANIFEST.copy; see IsLost. Many projects have a file named MANIFEST too, so
// unlike Exists, it does not go by that name alone.
func IsDatabase(dir *vfs.Dir) bool {
	has := func(name string) bool {
		_, err := dir.Stat(name)
		return err == nil
	}
	if has(CopyFile) {
		return true
	}
	if !has(File) {
		return false
	}
	return has(log.MarkFile) || hasDataFile(dir) || bytes.HasPrefix(readHead(dir, File), []byte(formatTitle))
}

// Find is like Read, but it also checks the directory. It returns a *engine.CorruptError if a file
// or folder of the database is not of the right type (see CheckPlain), or if there is data but no
// manifest.
func Find(dir *vfs.Dir) (*Manifest, error) {
	if _, err := CheckPlain(dir); err != nil {
		return nil, err
	}
	m, err := Read(dir)
	if !errors.Is(err, engine.ErrNoDatabase) || !IsLost(dir) {
		return m, err
	}

	// Another process may have created the database since the first read. It writes the manifest
	// before any record, so read again.
	m, err = Read(dir)
	if errors.Is(err, engine.ErrNoDatabase) {
		err = &engine.CorruptError{File: File, Reason: "missing, though there is data"}
	}
	return m, err
}

// IsLost reports whether a directory without a manifest has data of a database. Do not create a
// database there, because that could overwrite the data.
func IsLost(dir *vfs.Dir) bool {
	if _, err := dir.Stat(UnfinishedFile); err == nil {
		return false // a create or restore was interrupted: it never was a database
	}
	return hasData(dir)
}

// hasData reports whether a directory has more than the files of an empty database.
func hasData(dir *vfs.Dir) bool {
	for _, sub := range []string{table.Dir, log.HistoryDir} {
		if entries, _ := dir.ReadDir(sub); len(entries) > 0 {
			return true // an incomplete copy of a database
		}
	}

	if b, err := ReadFile(dir, log.MarkFile); err == nil {
		if m, bad := log.DecodeMark(b); bad == "" && m.Pos.Rev > 0 {
			return true // something was committed
		}
	}

	firsts, _, err := log.ListSegments(dir, log.Dir)
	if err != nil {
		return false
	}
	for _, first := range firsts {
		info, err := dir.Stat(ospath.Join(log.Dir, log.SegmentName(first)))
		if err == nil && info.Size() > 0 {
			return true
		}
	}
	// Even an empty segment shows by its name that there have been earlier revisions.
	return len(firsts) > 0 && firsts[0] > 1
}
