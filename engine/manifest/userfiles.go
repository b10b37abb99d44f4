package manifest

import (
	"bytes"
	"compress/gzip"
	"errors"
	"io"
	"io/fs"
	"math"
	"os"
	"regexp"
	"slices"
	"sync"

	"kvsh/engine/log"
	"kvsh/engine/ospath"
	"kvsh/engine/table"
	"kvsh/engine/vfs"
)

// A database may share its folders with other files, such as a service's log/app.log. Those must
// survive every cleanup. A stray copy of a segment or table is not among them, because it has
// values that the user may want to erase.

// dataFolders are the folders of a database that hold values.
var dataFolders = []string{log.Dir, log.HistoryDir, table.Dir, QuarantineDir}

// dataName matches the names of segments, their quarantined parts, tables and temporary tables. It
// allows for the usual suffixes of a copy. Under any other name, the content decides.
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
// of the database nor a copy of one.
func IsUserFile(dir *vfs.Dir, folder string, e fs.DirEntry) bool {
	path := ospath.Join(folder, e.Name())
	if e.IsDir() {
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
// to become a database. A database gets its lock files after its manifest, so any file in locks/
// counts.
func TargetHasUserFiles(dir *vfs.Dir) bool {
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

// DraftDir holds the state that a restore amends. It is gone before the new database has a
// manifest.
const DraftDir = table.Dir + "/draft"

// RemoveData removes the files with the values of a database, and leaves the user's files.
func RemoveData(dir *vfs.Dir) (err error) {
	for _, folder := range dataFolders {
		err = errors.Join(err, removeFolder(dir, folder))
	}
	return err
}

// removeFolder removes a folder of a database. If the user has files there, it removes the rest.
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

// RemoveStrayCopies removes the copies of segments and tables in a folder and below it. It leaves a
// whole database alone.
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

// isStrayCopy reports whether a file begins like a segment or a table, even if it is gzipped. A
// snapshot is a backup, and not a stray copy.
func isStrayCopy(dir *vfs.Dir, path string) bool {
	head := readHead(dir, path)
	const kindOffset = 48 // in the header of a table
	if bytes.HasPrefix(head, []byte(table.Magic)) && len(head) > kindOffset {
		return table.Kind(head[kindOffset]) != table.KindSnapshot
	}

	// The first record may be cut off, so no checksum helps. In text, its revision would be absurd.
	const maxRev = 1 << 40
	records := log.Salvage(head)
	return len(records) > 0 && records[0].Rev > 0 && records[0].Rev < maxRev
}

// readHead returns as much of the start of a file as it can read, after gunzip if that applies.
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
