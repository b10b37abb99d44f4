package backups

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"kvsh/engine/ospath"
	"kvsh/engine/vfs"
)

// A save that is killed can leave files in the backup directory, which the next run removes. For a
// snapshot that was to be called NAME, they are:
//
//	NAME.XXXXXXXX.tmp          the unfinished snapshot; XXXXXXXX is a random hexadecimal tag
//	NAME.XXXXXXXX.lock.tmp     the file on which the saving process holds a file lock
//	NAME.sha256, .NAME.info    checksums of an encrypted snapshot, written before it is renamed
//
// A file lock ends with its process, so the lock tells a running save from a killed one. Other
// programs may use the directory too, so a file is removed only if it seems to come from kvsh.

const (
	temporarySuffix = ".tmp"
	lockSuffix      = ".lock" + temporarySuffix
)

// removeLeftovers removes the files that killed saves have left. Call it only under lockBackups.
func (r *jobRun) removeLeftovers() {
	paths, err := findLeftovers(r.dir.SystemPath("."), r.database.Name)
	for _, path := range paths {
		if r.DryRun {
			r.notices.notef("would remove %s", ospath.Join(r.Dir, filepath.Base(path)))
			continue
		}
		err = errors.Join(err, os.Remove(path))
		// Lock files and checksum files do not count in the summary of the run.
		if strings.HasSuffix(path, temporarySuffix) && !strings.HasSuffix(path, lockSuffix) {
			r.removed++
		}
	}
	if err != nil {
		r.notices.warnf("cannot remove the files of an interrupted backup: %v", r.dir.withUserPathsInText(err))
	}
}

// findLeftovers returns the temporary files of killed saves in dir, and the checksum files that
// have outlived a snapshot of the database called name.
//
// The paths are in the order in which to remove them. A file that identifies another as a leftover,
// such as a lock file, comes after that file.
func findLeftovers(dir, name string) (paths []string, err error) {
	entries, err := os.ReadDir(dir)
	var locks, checksummed []string
	for _, e := range entries {
		if !e.Type().IsRegular() || !strings.Contains(e.Name(), Suffix+".") {
			continue
		}
		path := ospath.Join(dir, e.Name())
		if target, ok := abandonedTarget(path); ok {
			// A killed save of releases up to 1.5.0 may have left an empty file with the final name.
			if isFileUpTo(target, 0) && !slices.Contains(paths, target) {
				paths = append(paths, target)
			}
			paths = append(paths, path)
		}
		if isAbandonedLock(path) {
			locks = append(locks, path)
		}
		if snapshot, ok := snapshotOfChecksum(path); ok && savedName(snapshot) == name {
			checksummed = append(checksummed, snapshot)
		}
	}

	isGone := func(path string) bool { return isMissing(path) || slices.Contains(paths, path) }
	for _, snapshot := range checksummed {
		if isGone(snapshot) {
			files := []string{snapshot + ChecksumSuffix, infoFile(snapshot)}
			paths = append(paths, slices.DeleteFunc(files, isGone)...)
		}
	}
	return append(paths, locks...), err
}

// abandonedTarget reports whether a killed save was writing path, and returns its final name.
func abandonedTarget(path string) (target string, ok bool) {
	stem, isTemporary := strings.CutSuffix(path, temporarySuffix)
	tag := filepath.Ext(stem)
	if !isTemporary || !regexp.MustCompile(`^\.[0-9a-f]{8}$`).MatchString(tag) {
		return "", false
	}
	target, lock := strings.TrimSuffix(stem, tag), stem+lockSuffix

	// A tag without letters may be a date that another program has chosen. It counts only if there
	// is a lock file, or if "snapshot save" has generated the final name.
	looksRandom := strings.ContainsAny(tag, "abcdef")
	isOurs := looksRandom || !isMissing(lock) || savedName(target) != ""
	return target, isOurs && !IsLocked(lock)
}

// isAbandonedLock reports whether path is the lock file of a killed save, which holds at most a
// newline.
func isAbandonedLock(path string) bool {
	return strings.HasSuffix(path, lockSuffix) && isFileUpTo(path, 1) && !IsLocked(path)
}

// snapshotOfChecksum reports whether path is a checksum file or an info file of kvsh, and returns
// the path of its snapshot.
func snapshotOfChecksum(path string) (snapshot string, ok bool) {
	if snapshot, ok := strings.CutSuffix(path, ChecksumSuffix); ok {
		return snapshot, HasChecksum(snapshot)
	}
	name := strings.TrimSuffix(strings.TrimPrefix(filepath.Base(path), "."), ".info")
	snapshot = ospath.Join(ospath.Dir(path), name)
	return snapshot, infoFile(snapshot) == path
}

func isMissing(path string) bool {
	_, err := os.Lstat(path)
	return errors.Is(err, fs.ErrNotExist)
}

// isFileUpTo reports whether path is a regular file of at most size bytes.
func isFileUpTo(path string, size int64) bool {
	info, err := os.Lstat(path)
	return err == nil && info.Mode().IsRegular() && info.Size() <= size
}

// IsLocked reports whether a process may hold a file lock on path. It returns false for a missing
// file, and true if it cannot find out. It has nothing to do with ErrLocked, which is about
// encryption.
func IsLocked(path string) bool {
	f, err := vfs.OS.Open(path)
	if err != nil {
		return !errors.Is(err, fs.ErrNotExist)
	}
	defer f.Close()
	isFree, err := f.Lock(false)
	return !isFree || err != nil
}
