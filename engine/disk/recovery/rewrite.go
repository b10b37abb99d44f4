package recovery

import (
	"errors"
	"io/fs"

	"kvsh/engine"
	"kvsh/engine/disk/log"
	"kvsh/engine/disk/manifest"
	"kvsh/engine/ospath"
	"kvsh/engine/vfs"
)

// MakeDurable makes the records after revision after and up to end durable, even if an earlier sync
// of them has failed. The caller holds the write lock, and must reopen the log afterward, because
// the files are new.
//
// A sync alone does not suffice. If the disk cannot write some bytes, Linux reports that to one
// sync, perhaps in a process that has been killed since. It then regards the bytes as written, and
// later syncs return no error. It does not even suffice to write the same bytes again: ext4 may
// have marked their place in the file as empty. So MakeDurable replaces the segments with copies.
// If the bytes cannot be read any more, it returns a *engine.CorruptError.
func MakeDurable(dir *vfs.Dir, after engine.Rev, end log.Position) error {
	firsts, _, err := log.ListSegments(dir, log.Dir)
	if err != nil {
		return err
	}

	// Verify the records, and find the first segment that holds one of them. If there are no such
	// records, begin stays past the end, and nothing is copied.
	begin := end.Rev + 1
	if after < end.Rev {
		from := log.Position{Rev: after, NoSum: true}
		_, err = log.Scan(log.SegmentsIn(dir, log.Dir), firsts, from, &end, func(_ *log.Record, at log.Position) error {
			begin = min(begin, at.Segment)
			return nil
		})
	}
	if bad, ok := errors.AsType[*log.BadPlace](err); ok {
		return bad.Corrupt(log.Dir)
	}

	for _, first := range firsts {
		if err == nil && first >= begin && first <= end.Rev {
			err = replaceWithCopy(dir, ospath.Join(log.Dir, log.SegmentName(first)))
		}
	}
	if err != nil {
		return err
	}
	return log.SyncDirs(dir)
}

// UnshareFiles replaces MARK and the segments of log/ with private copies if they have other hard
// links, as after cp -al. A writer changes these files in place, so it would change the other
// database too. The other files with data are only replaced or removed, and can stay shared.
// Readers that have the shared MARK open notice the new one within a second. The caller holds the
// write lock.
func UnshareFiles(dir *vfs.Dir) error {
	firsts, _, err := log.ListSegments(dir, log.Dir)
	if errors.Is(err, fs.ErrNotExist) {
		return nil // Inspect reports the missing folder
	}
	if err != nil {
		return err
	}

	names := []string{log.MarkFile}
	for _, first := range firsts {
		names = append(names, ospath.Join(log.Dir, log.SegmentName(first)))
	}
	for _, name := range names {
		info, err := dir.Stat(name)
		if errors.Is(err, fs.ErrNotExist) {
			continue
		}
		if err == nil && manifest.IsLinked(info) {
			err = replaceWithCopy(dir, name)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// replaceWithCopy atomically replaces a file with a new file of the same content. The new file and
// its name are durable when it returns.
func replaceWithCopy(dir *vfs.Dir, name string) error {
	content, err := manifest.ReadFile(dir, name)
	if err != nil {
		return err
	}

	// Borrow the temporary name of MANIFEST, which all readers ignore. The temporary file must not
	// be in log/, where tidwall/wal would find it.
	temp := manifest.File + ".new"
	if err := dir.Remove(temp); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	if err := vfs.WriteNew(dir, temp, content); err != nil {
		return err
	}
	return errors.Join(dir.Rename(temp, name), dir.SyncDir(ospath.Dir(name)))
}
