package recovery

import (
	"kvsh/engine/disk/log"
	"kvsh/engine/disk/manifest"
	"kvsh/engine/vfs"
)

// A program such as rsync copies one file after the other. If it takes MARK before the log of a
// database in use, the copy has commits beyond its MARK. On the same disk, that MARK still claims to
// be exact. Inspect sees through this, and this file lets a reader come to the same result without
// scanning the log.

// IsMarkOutdated reports whether acknowledged records follow the end in mark, although mark claims
// to be exact. man is the manifest. The caller needs no lock. If the log ends where mark says, the
// answer takes one system call. After an error it is false, and the error is left to the reads that
// it affects.
func IsMarkOutdated(dir *vfs.Dir, man *manifest.Manifest, mark log.Mark) bool {
	if !mayContinueAfter(dir, man, mark) {
		return false
	}
	firsts, _, err := log.ListSegments(dir, log.Dir)
	if err != nil {
		return false
	}

	lastVisible := mark.Pos
	if man.Flushed.Rev > lastVisible.Rev {
		lastVisible = man.Flushed
	}
	_, err = log.Scan(log.SegmentsIn(dir, log.Dir), firsts, lastVisible, nil, func(r *log.Record, _ log.Position) error {
		if provesAcknowledged(r, lastVisible.Rev) {
			return log.ErrStop
		}
		return nil
	})
	if err != log.ErrStop {
		return false
	}

	// A running writer gives the same impression, but it has rewritten MARK by now.
	latest, whyUnusable, err := log.MarkOf(dir, man.Ident.Copy)
	return err == nil && whyUnusable == "" && latest == mark
}

// mayContinueAfter reports whether the log may have records after the end in mark. The next record
// goes to the segment that mark names, unless a flush, which changes the manifest, has ended it.
func mayContinueAfter(dir *vfs.Dir, man *manifest.Manifest, mark log.Mark) bool {
	if mark.Generation != man.Generation {
		return true
	}
	segment, err := dir.Stat(segmentPath(log.Dir, mark.Pos.Segment))
	return err != nil || segment.Size() != mark.Pos.Offset
}
