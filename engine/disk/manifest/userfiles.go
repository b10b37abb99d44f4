package manifest

import (
	"compress/gzip"
	"errors"
	"io"
	"io/fs"
	"math"
	"os"
	"regexp"
	"slices"
	"sync"

	"kvsh/engine/disk/log"
	"kvsh/engine/disk/table"
	"kvsh/engine/ospath"
	"kvsh/engine/vfs"
)

// A database may share its folders with the user's files, and those must survive every cleanup. But
// a stray copy of a segment or table does not count as the user's file, because it has values that
// the user may want to erase. Such a copy is recognized by its name, or else by its first bytes:
//
//	log/app.log                    the user's file
//	log/00000000000000000001.bak   a stray copy, by its name
//	log/saved.gz                   a stray copy, if it unpacks to a segment or table

// dataFolders are the folders of a database that hold values.
var dataFolders = []string{log.Dir, log.HistoryDir, table.Dir, QuarantineDir}

// dataName matches the names of segments, their quarantined parts, tables and temporary tables,
// with or without one of the usual suffixes of a copy.
var dataName = sync.OnceValue(func() *regexp.Regexp {
	const (
		segment   = `\d{20}(\.\d+)*`
		finished  = `[0-9a-f]{16}\.kvt`
		temporary = `([0-9a-f]{16}|import-\d+-\d+|snapshot)\.tmp`
	)
	return regexp.MustCompile(`^(` + segment + `|` + finished + `|` + temporary + `)(\.bak|\.old|\.orig|~)?$`)
})

// hasDataFile reports whether a folder of dir has a file with the name of a segment or table.
func hasDataFile(dir *vfs.Dir) bool {
	for _, folder := range dataFolders {
		entries, _ := dir.ReadDir(folder)
		if slices.ContainsFunc(entries, func(e fs.DirEntry) bool { return dataName().MatchString(e.Name()) }) {
			return true
		}
	}
	return false
}

// IsUserFile reports whether an entry of log/, history/, tables/ or quarantine/ is neither a file
// of the database nor a copy of one. The attribute files of macOS (see IsFinderFile) do not count
// as the user's either.
func IsUserFile(dir *vfs.Dir, folder string, e fs.DirEntry) bool {
	path := ospath.Join(folder, e.Name())
	if e.IsDir() {
		// A subfolder is the user's, except for DraftDir in a directory without a manifest.
		return path != DraftDir || Exists(dir)
	}
	if dataName().MatchString(e.Name()) || IsFinderFile(e.Name()) {
		return false
	}
	return !e.Type().IsRegular() || !isStrayCopy(dir, path)
}

// A UserFile is an entry for which IsUserFile is true.
type UserFile struct {
	Path  string // below the database
	IsDir bool
}

// TargetHasUserFiles reports whether the user may have files in the folders of a directory that is
// to become a database. If a folder of data cannot be read, it assumes so. kvsh creates lock files
// only after the manifest, so any file in locks/ counts as the user's.
func TargetHasUserFiles(dir *vfs.Dir) bool {
	// Without a free descriptor, even a missing folder cannot be read. Stat needs no descriptor.
	if _, err := dir.Stat("."); errors.Is(err, fs.ErrNotExist) {
		return false
	}

	files, err := UserFiles(dir)
	locks, _ := dir.ReadDir(LocksDir)
	return err != nil || len(files)+len(locks) > 0
}

// UserFiles lists the user's files in the folders of a database. For its top level, see IsOwn.
func UserFiles(dir *vfs.Dir) (files []UserFile, err error) {
	for _, folder := range dataFolders {
		entries, err := dir.ReadDir(folder)
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			return nil, err
		}
		for _, e := range entries {
			if IsUserFile(dir, folder, e) {
				files = append(files, UserFile{ospath.Join(folder, e.Name()), e.IsDir()})
			}
		}
	}
	return files, nil
}

// DraftDir holds a scratch database while a restore edits the restored state (see package backup).
// It is removed before the new database gets its manifest.
const DraftDir = table.Dir + "/draft"

// RemoveData removes the files with the values of a database, and leaves the user's files.
func RemoveData(dir *vfs.Dir) error {
	// The parity in MARK reveals values too.
	err := dir.Remove(log.MarkFile)
	if errors.Is(err, fs.ErrNotExist) {
		err = nil
	}
	for _, folder := range dataFolders {
		err = errors.Join(err, removeFolder(dir, folder))
	}
	return err
}

// removeFolder removes a folder of a database. If the user has files there, it keeps them and the
// folder, and removes only the database's files.
func removeFolder(dir *vfs.Dir, folder string) error {
	entries, _ := dir.ReadDir(folder) // RemoveTree reports the error.
	own := slices.DeleteFunc(slices.Clone(entries), func(e fs.DirEntry) bool { return IsUserFile(dir, folder, e) })
	if len(own) == len(entries) {
		return RemoveTree(dir, folder)
	}
	for _, e := range own {
		var err error
		path := ospath.Join(folder, e.Name())
		if e.IsDir() {
			err = RemoveTree(dir, path)
		} else {
			err = dir.Remove(path)
		}
		if err != nil {
			return err
		}
	}
	return dir.SyncDir(folder)
}

// RemoveStrayCopies removes the copies of segments and tables in a folder and below it. It skips
// any folder with a manifest or a MARK, which holds a database of its own.
func RemoveStrayCopies(dir *vfs.Dir, folder string) error {
	for _, name := range []string{File, CopyFile, log.MarkFile} {
		if _, err := dir.Stat(ospath.Join(folder, name)); err == nil {
			return nil
		}
	}

	entries, err := dir.ReadDir(folder)
	for _, e := range entries {
		path := ospath.Join(folder, e.Name())
		if e.IsDir() {
			err = errors.Join(err, RemoveStrayCopies(dir, path))
		} else if e.Type().IsRegular() && isStrayCopy(dir, path) {
			err = errors.Join(err, dir.Remove(path), dir.SyncDir(folder))
		}
	}
	return err
}

// isStrayCopy reports whether a file begins like a segment or a table, or like a MARK with a
// parity, even if it is gzipped. A snapshot is a backup, and not a stray copy.
func isStrayCopy(dir *vfs.Dir, path string) bool {
	head := readHead(dir, path)
	if kind, isTable := table.KindOf(head); isTable {
		return kind != table.KindSnapshot
	}
	if _, reason := log.DecodeMark(head); reason == "" {
		return len(head) > log.MarkSize
	}

	// The first record may be cut off, so its checksum cannot be used. Test whether its revision is
	// plausible instead: eight bytes of text would decode to a far greater number.
	const maxRev = 1 << 40
	records := log.Salvage(head)
	return len(records) > 0 && records[0].Rev > 0 && records[0].Rev < maxRev
}

// readHead returns up to 512 bytes from the start of a file, decompressed if the file is gzipped.
// After an error, it returns the bytes that it could read, if any.
func readHead(dir *vfs.Dir, path string) []byte {
	f, err := dir.OpenFile(path, os.O_RDONLY|vfs.NoFollow, 0)
	if err != nil {
		return nil
	}
	defer f.Close()
	var content io.Reader = io.NewSectionReader(f, 0, math.MaxInt64)
	if z, err := gzip.NewReader(io.NewSectionReader(f, 0, math.MaxInt64)); err == nil {
		content = z
	}
	head, _ := io.ReadAll(io.LimitReader(content, 512))
	return head
}
