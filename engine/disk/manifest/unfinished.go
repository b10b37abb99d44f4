package manifest

import (
	"errors"
	"io/fs"

	"kvsh/engine"
	"kvsh/engine/disk/log"
	"kvsh/engine/disk/table"
	"kvsh/engine/vfs"
)

// While a restore or a copy is building a database, its directory has the marker UnfinishedFile and
// no manifest. If the work is interrupted, the marker tells the next command what was going on.
// That matters most for a restore: an ordinary write must not quietly create an empty database
// where the user expects the restored data.
//
//	content of the marker  left by
//	empty                  MarkRestore, or Create if it was killed while writing the file
//	copyMarker             MarkCopy
//	a manifest             Create, just before it renames the file to MANIFEST.copy

// copyMarker is the content of UnfinishedFile while a replica or a repaired copy is being made.
const copyMarker = "copy\n"

// MarkRestore writes UnfinishedFile for a restore.
func MarkRestore(dir *vfs.Dir) error { return vfs.WriteNew(dir, UnfinishedFile, nil) }

// MarkCopy writes UnfinishedFile for a replica or a repaired copy. If the directory is left from an
// interrupted restore, it stays marked as such, because the copy may fail too.
func MarkCopy(dir *vfs.Dir) error {
	if IsHalfRestored(dir) {
		return MarkRestore(dir)
	}
	return vfs.WriteNew(dir, UnfinishedFile, []byte(copyMarker))
}

// IsHalfCopied reports whether a directory without a manifest has the marker of MarkCopy.
func IsHalfCopied(dir *vfs.Dir) bool {
	marker, err := ReadFile(dir, UnfinishedFile)
	return err == nil && string(marker) == copyMarker
}

// IsHalfRestored reports whether a directory without a manifest was left by a restore. Unless the
// caller holds the write lock, that restore may still be running.
func IsHalfRestored(dir *vfs.Dir) bool {
	marker, err := ReadFile(dir, UnfinishedFile)
	if err != nil || string(marker) == copyMarker {
		return false
	}

	// Create has stopped at its last step. It was part of a restore if the manifest's latest
	// restore has created this very copy.
	if man, err := Decode(UnfinishedFile, marker); err == nil {
		return ProvenanceIn(man.Settings).Restored.Copy == man.Ident.Copy
	}

	// An ordinary first write that is killed in Create can leave an empty marker too, but only once
	// its folders are durable, and without any data. So a missing folder, or data, means a restore.
	for _, folder := range []string{log.Dir, log.HistoryDir, table.Dir} {
		if _, err := dir.Stat(folder); errors.Is(err, fs.ErrNotExist) {
			return true
		}
	}
	return hasData(dir)
}

// CheckNotHalfRestored returns engine.ErrRestoring if IsHalfRestored, so that an empty database does
// not take the place of the restored one.
func CheckNotHalfRestored(dir *vfs.Dir) error {
	if !IsHalfRestored(dir) {
		return nil
	}
	return engine.Errorf(engine.ErrRestoring, "%s: the database is incomplete: a restore was interrupted", dir.Path())
}

// RemoveUnfinishedData removes the data in a directory that has UnfinishedFile and no manifest. The
// user's files stay, and so do their folders. The removal is durable when it returns.
func RemoveUnfinishedData(dir *vfs.Dir) error {
	// Remove log/ first, and durably. If a crash interrupts the rest, the missing folder makes
	// IsHalfRestored still recognize the restore.
	if err := removeFolder(dir, log.Dir); err != nil {
		return err
	}
	if err := dir.SyncDir("."); err != nil {
		return err
	}

	for _, folder := range []string{table.Dir, log.HistoryDir} {
		if err := removeFolder(dir, folder); err != nil {
			return err
		}
	}
	for _, name := range []string{log.MarkFile, File + ".new"} {
		if err := dir.Remove(name); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return err
		}
	}

	// Without this sync, an old, empty folder could reappear after a power failure during the next
	// restore. IsHalfRestored might then mistake that restore for an interrupted first write.
	return dir.SyncDir(".")
}
