package session

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"kvsh/cmd/internal/snapfile"
	"kvsh/engine"
	"kvsh/engine/backup"
	"kvsh/engine/manifest"
	"kvsh/engine/vfs"
)

// The names of snapshots end in one of these suffixes.
const (
	SnapshotSuffix          = ".kvs"
	GzipSnapshotSuffix      = SnapshotSuffix + ".gz"
	EncryptedSnapshotSuffix = SnapshotSuffix + ".age"
)

// EncryptedFormats and OtherFormats are extensions that other programs give to files. Of these, kvsh reads and writes
// only .age.
var (
	EncryptedFormats = []string{".age", ".gpg", ".pgp", ".enc"}
	OtherFormats     = []string{".age", ".gpg", ".pgp", ".enc", ".zst", ".xz", ".bz2", ".lz4", ".zip", ".7z"}
)

// BackupTimeLayout is the format of the time in the name of a backup that "snapshot save" writes to a directory, as in
// notes-20261121T031700Z.kvs.
const BackupTimeLayout = "-20060102T150405Z"

// A Backup is a snapshot in a directory.
type Backup struct {
	backup.Info
	Encoding snapfile.Encoding
	Name     string // of the database, if "snapshot save" chose the name of the file
	Err      error  // what is wrong with it; then nothing but path and name is known

	Recipients string // see snapfile.Recipients.Digest; empty unless "snapshot save" has encrypted it
	Locked     error  // why Unlock or Verify could not decrypt it
}

func (b Backup) String() string {
	return fmt.Sprintf("%s (revision %d, %s)", b.Path, b.Rev, b.Stamp.Time().Local().Format(time.DateTime))
}

// Continues reports whether b can be a later state of the database that older was made of. Stamps grow with revisions,
// unless somebody restored a copy of the directory.
func (b *Backup) Continues(older Backup) bool {
	isRenamed := b.Place != manifest.Place{} && older.Place != manifest.Place{} && b.Place.Saved(older.Place, older.Created)
	sameName := b.Name == older.Name || b.Name == "" || older.Name == "" || isRenamed
	later := b.Rev > older.Rev && b.Stamp > older.Stamp || b.Rev == older.Rev && b.Stamp == older.Stamp
	return b.Source == older.Source && sameName && later
}

// SameDatabase reports whether both backups are certainly of one database. Nobody can tell if the database was copied, or
// moved to another disk, between them.
func (b *Backup) SameDatabase(older Backup) bool {
	return b.Source == older.Source && b.Name == older.Name && b.Place.Saved(older.Place, older.Created)
}

// ReadBackup reads the description of a backup, and verifies both ends of the file. If it is compressed, that takes reading
// all of it. If it is encrypted, ReadBackup uses no key and trusts its label; see Unlock.
func ReadBackup(path string) Backup {
	b := Backup{Info: backup.Info{Path: path}, Encoding: snapfile.EncodingOf(path), Name: savedName(path)}
	var (
		info backup.Info
		err  error
	)
	if b.Encoding == snapfile.Encrypted {
		info, b.Recipients, err = snapfile.ReadLabel(path)
	} else {
		info, err = snapfile.InfoOf(context.Background(), path, nil)
	}
	if errors.Is(err, backup.ErrNoSnapshot) && b.wasSnapshot() {
		err = &engine.CorruptError{File: filepath.Base(path), Reason: "the file is empty or was overwritten"}
	}
	if err != nil {
		b.Err = err
		return b
	}
	b.Info = info
	return b
}

// wasSnapshot reports whether a file that does not look like a snapshot must have been one: "snapshot save" has named it,
// or it is empty and named like a snapshot.
func (b *Backup) wasSnapshot() bool {
	info, err := os.Stat(b.Path)
	return err == nil && info.Mode().IsRegular() && HasSnapshotSuffix(b.Path) && (b.Name != "" || info.Size() == 0 || snapfile.HasChecksum(b.Path))
}

// IsOpaqueSnapshot reports whether a damaged snapshot is of no use to check and repair, because it is compressed or encrypted,
// nothing in it can be recognized, or it came from a pipe.
func IsOpaqueSnapshot(path string) bool {
	_, err := backup.InfoOf(nil, path)
	return errors.Is(err, backup.ErrNoSnapshot) || errors.Is(err, fs.ErrNotExist)
}

// HasSnapshotSuffix reports whether a file is named like a snapshot, which may be compressed, encrypted or both.
func HasSnapshotSuffix(path string) bool {
	return strings.HasSuffix(withoutEncoding(path), SnapshotSuffix)
}

// withoutEncoding removes the extensions of age and gzip from a path.
func withoutEncoding(path string) string {
	return strings.TrimSuffix(strings.TrimSuffix(path, ".age"), ".gz")
}

// savedName returns the name of the database in a file name that "snapshot save" has chosen, or "" for another name.
func savedName(path string) string {
	name, _ := parseSavedName(path)
	return name
}

// parseSavedName is like savedName, and also returns the time in the name.
func parseSavedName(path string) (name string, saved time.Time) {
	stem := DatabaseName(withoutEncoding(path))
	i := len(stem) - len(BackupTimeLayout)
	if i <= 0 {
		return "", time.Time{}
	}
	saved, err := time.Parse(BackupTimeLayout, stem[i:])
	if err != nil {
		return "", time.Time{}
	}
	return stem[:i], saved
}

// Verify reads every byte of a backup. If it is encrypted and keys do not open it, Verify sets Locked and compares only its
// checksum. keys may be nil.
func (b *Backup) Verify(ctx context.Context, keys *snapfile.Keys) error {
	if b.Encoding == snapfile.Encrypted {
		return b.verifyEncrypted(ctx, keys)
	}
	_, err := snapfile.Verify(ctx, b.Path, nil)
	return err
}

// DatabaseName returns the last part of a path without its suffix.
func DatabaseName(path string) string {
	return strings.TrimSuffix(filepath.Base(path), filepath.Ext(path))
}

// ListBackups returns the backups in a directory, the newest state first, and the unreadable ones last.
func ListBackups(dir string) ([]Backup, error) {
	paths, err := backupPaths(dir)
	return readBackups(paths), err
}

// RecentBackups is ListBackups without the compressed backups that a later one of the same name supersedes. Those take long to read.
func RecentBackups(dir string) ([]Backup, error) {
	paths, err := backupPaths(dir)
	latest := make(map[string]string) // by name; the paths are sorted, so the last one is the latest
	for _, path := range paths {
		latest[savedName(path)] = path
	}
	paths = slices.DeleteFunc(paths, func(path string) bool {
		name := savedName(path)
		return strings.HasSuffix(path, GzipSnapshotSuffix) && name != "" && latest[name] != path
	})
	return readBackups(paths), err
}

// backupPaths returns the sorted paths of the files in a directory that are named like backups.
func backupPaths(dir string) (paths []string, err error) {
	entries, err := os.ReadDir(dir)
	if err != nil {
		return nil, err
	}
	for _, e := range entries {
		name := e.Name()
		if strings.HasPrefix(name, "._") {
			continue // macOS keeps the attributes of NAME in ._NAME on disks that cannot store them
		}
		path := filepath.Join(dir, name)
		if HasSnapshotSuffix(name) || filepath.Ext(name) == ".age" && hasLabel(path) {
			paths = append(paths, path)
		}
	}
	return paths, nil
}

// hasLabel reports whether "snapshot save" has encrypted a file.
func hasLabel(path string) bool {
	if snapfile.EncodingOf(path) != snapfile.Encrypted {
		return snapfile.HasChecksum(path)
	}
	_, _, err := snapfile.ReadLabel(path)
	return err == nil || snapfile.HasChecksum(path)
}

func readBackups(paths []string) (list []Backup) {
	for _, path := range paths {
		list = append(list, ReadBackup(path))
	}
	SortBackups(list)
	return list
}

// SortBackups sorts a list in the order of ListBackups.
func SortBackups(list []Backup) {
	slices.SortStableFunc(list, func(a, b Backup) int {
		return cmp.Or(cmp.Compare(b.Rev, a.Rev), b.Created.Compare(a.Created), strings.Compare(b.Path, a.Path))
	})
}

// LeftoverFiles returns the temporary files in a directory that match a pattern and that no process uses.
func LeftoverFiles(dir, pattern string) (paths []string, err error) {
	entries, err := os.ReadDir(dir)
	for _, e := range entries {
		path := filepath.Join(dir, e.Name())
		if is, _ := filepath.Match(pattern, e.Name()); !is {
			continue
		}
		f, err := vfs.OS.Open(path)
		if err != nil {
			continue
		}
		if free, err := f.Lock(false); free && err == nil { // who uses a file holds its lock
			paths = append(paths, path)
		}
		f.Close()
	}
	return paths, err
}
