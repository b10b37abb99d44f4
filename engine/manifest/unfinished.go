package manifest

import (
	"context"
	"errors"
	"io/fs"

	"kvsh/engine/log"
	"kvsh/engine/table"
	"kvsh/engine/vfs"
)

// copyMarker is the content of UnfinishedFile while a replica or a repaired copy is being made.
// A restore leaves the file empty.
const copyMarker = "copy\n"

// MarkRestore writes UnfinishedFile for a restore.
func MarkRestore(dir *vfs.Dir) error { return vfs.WriteNew(dir, UnfinishedFile, nil) }

// MarkCopy writes UnfinishedFile for a replica or a repaired copy. A directory that IsHalfRestored
// stays so, because the copy may fail too.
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
	if man, err := Decode(UnfinishedFile, marker); err == nil { // Create has stopped at its last step
		return ProvenanceIn(man.Settings).Restored.Copy == man.Ident.Copy
	}
	// A killed first write can leave an empty marker too, but only once its folders are durable.
	for _, folder := range []string{log.Dir, log.HistoryDir, table.Dir} {
		if _, err := dir.Stat(folder); errors.Is(err, fs.ErrNotExist) {
			return true
		}
	}
	return hasData(dir)
}

// RemoveUnfinishedData removes the data in a directory that has UnfinishedFile and no manifest.
// log/ goes first, so that a directory that IsHalfRestored stays so after a crash.
// The user's files stay, and so do their folders. The removal is durable when it returns.
func RemoveUnfinishedData(dir *vfs.Dir) error {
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

type overrideKey struct{}

// WithRestoreOverride lets a write create a database in a directory that IsHalfRestored. It is for
// writes that may bring all the data, such as an import.
func WithRestoreOverride(ctx context.Context) context.Context {
	return context.WithValue(ctx, overrideKey{}, true)
}

// OverridesRestore reports whether ctx comes from WithRestoreOverride.
func OverridesRestore(ctx context.Context) bool { return ctx.Value(overrideKey{}) != nil }
