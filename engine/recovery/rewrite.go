package recovery

import (
	"errors"
	"io/fs"

	"kvsh/engine"
	"kvsh/engine/log"
	"kvsh/engine/manifest"
	"kvsh/engine/ospath"
	"kvsh/engine/vfs"
)

// MakeDurable makes the records after revision after and up to end durable, whatever happened to earlier syncs. The caller
// holds the write lock, and opens the log again.
//
// A sync alone does not suffice. If the disk cannot write some bytes, Linux reports that to one sync, perhaps of a process
// that was killed since. Then it regards the bytes as written, and later syncs return no error. It does not even suffice to
// write the same bytes again: ext4 may have marked their place in the file as empty. So MakeDurable replaces the segments
// with copies. If the bytes cannot be read any more, it returns a *engine.CorruptError.
func MakeDurable(dir *vfs.Dir, after engine.Rev, end log.Position) error {
	firsts, _, err := log.ListSegments(dir, log.Dir)
	if err != nil {
		return err
	}
	begin := end.Rev + 1 // the first segment to copy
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

// UnshareFiles copies MARK and the segments of log/ if they are hard links that another copy of the
// database shares, as after cp -al. A writer changes these files in place, so it would change
// the other database too. Other files are only replaced or removed. Readers that have the shared
// MARK open notice the new one within a second. The caller holds the write lock.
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

// replaceWithCopy replaces a file with a copy of it, which is durable.
func replaceWithCopy(dir *vfs.Dir, name string) error {
	content, err := manifest.ReadFile(dir, name)
	if err != nil {
		return err
	}
	// Use a name that everybody ignores. It must not be in log/, where tidwall/wal would find
	// the file.
	temp := manifest.File + ".new"
	if err := dir.Remove(temp); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	if err := vfs.WriteNew(dir, temp, content); err != nil {
		return err
	}
	return errors.Join(dir.Rename(temp, name), dir.SyncDir(ospath.Dir(name)))
}
