package recovery

import (
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"strings"
	"time"

	"kvsh/engine"
	"kvsh/engine/disk/log"
	"kvsh/engine/disk/manifest"
	"kvsh/engine/disk/table"
	"kvsh/engine/vfs"

	"golang.org/x/sys/unix"
)

// An older copy that is put over a database leaves tables behind, as it does segments (see
// leftovers.go). Such a table may be the only file with the newer writes. It must be told from an
// ordinary orphan, a table that a merge has replaced or a killed process has left, which the next
// change of the manifest deletes.
//
// A table from a flush or a merge records its last revision and its newest stamp. It is a leftover
// if the log has not reached that revision, or has given it to a later commit since.
//
// The table of an import has no revision. It is a leftover if it is newer than the commits that the
// manifest covers, and the file MANIFEST was nevertheless written after it. The database's own
// change of the manifest would have listed the table or deleted it.

// LeftoverTables returns the paths of the leftovers in tables/. man is the manifest, and the log
// ends at end. next is a manifest that is about to replace man, or man itself. Its tables are in use
// too. Unless the caller holds the write lock, a table that is just being added may be in the result.
func LeftoverTables(dir *vfs.Dir, man, next *manifest.Manifest, end log.Position) (leftovers []string, err error) {
	suspects, err := unlistedNewTables(dir, man, next)
	if err != nil || len(suspects) == 0 {
		return nil, err
	}
	stamps, ingested, err := readUnflushed(dir, man, end)
	if _, isDamaged := errors.AsType[*log.BadPlace](err); isDamaged {
		// No orphan is deleted either while these records cannot be read.
		return nil, nil
	}
	if errors.Is(err, fs.ErrNotExist) {
		// A segment is missing, which is damage rather than an I/O error.
		return nil, &engine.CorruptError{File: log.Dir, Reason: err.Error()}
	}
	if err != nil {
		return nil, err
	}

	for _, t := range suspects {
		isLeftover := t.info.MaxRev > end.Rev || stamps[t.info.MaxRev] > t.info.MaxStamp
		if t.info.Kind == table.KindIngest {
			isLeftover = !ingested[t.info.ID] && isChangedAfter(dir, manifest.File, t.path)
		}
		if isLeftover {
			leftovers = append(leftovers, t.path)
		}
	}
	return leftovers, nil
}

// QuarantineTables moves the result of LeftoverTables to quarantine/, and calls notify for each
// table. The caller holds the write lock.
func QuarantineTables(dir *vfs.Dir, man, next *manifest.Manifest, end log.Position, now time.Time, notify func(engine.Notice)) error {
	leftovers, err := LeftoverTables(dir, man, next, end)
	if err != nil {
		return err
	}
	for _, path := range leftovers {
		if err := manifest.QuarantineFile(dir, path, LeftoverReason, now); err != nil {
			return err
		}
		notify(engine.Notice{Kind: engine.NoticeWarning, Text: fmt.Sprintf("%s: %s: %s", path, LeftoverReason, Kept)})
	}
	return nil
}

// A tableFile is a file in tables/, with the properties that it records.
type tableFile struct {
	path string
	info table.Info
}

// unlistedNewTables returns the tables that neither manifest lists, and that are newer than the
// commits that man covers. It skips the files that cannot be opened as a table.
func unlistedNewTables(dir *vfs.Dir, man, next *manifest.Manifest) (found []tableFile, err error) {
	entries, err := dir.ReadDir(table.Dir)
	if err != nil && !errors.Is(err, fs.ErrNotExist) && !errors.Is(err, unix.ENOTDIR) {
		return nil, err
	}
	isListed := make(map[string]bool)
	for _, line := range slices.Concat(man.Tables, next.Tables) {
		isListed[table.FileName(line.Ref.ID)] = true
	}

	for _, e := range entries {
		path := table.Dir + "/" + e.Name()
		if isListed[path] || !strings.HasSuffix(path, table.Suffix) || !e.Type().IsRegular() {
			continue
		}
		t, err := table.Open(dir, path, path, table.Assigned{})
		if err != nil {
			continue
		}
		info := t.Info
		t.Release()

		isNewImport := info.Kind == table.KindIngest && info.Created > man.Flushed.Stamp.Time().UnixMilli()
		if isNewImport || info.MaxRev > man.Flushed.Rev {
			found = append(found, tableFile{path, info})
		}
	}
	return found, nil
}

// readUnflushed returns the stamps of the records that are not in the tables of man, by revision,
// and the IDs of the tables that those records ingest.
func readUnflushed(dir *vfs.Dir, man *manifest.Manifest, end log.Position) (
	stamps map[engine.Rev]engine.Stamp, ingested map[uint64]bool, err error,
) {
	if end.Rev <= man.Flushed.Rev {
		return nil, nil, nil
	}
	firsts, _, err := log.ListSegments(dir, log.Dir)
	if err != nil {
		return nil, nil, err
	}

	stamps, ingested = make(map[engine.Rev]engine.Stamp), make(map[uint64]bool)
	_, err = log.Scan(log.SegmentsIn(dir, log.Dir), firsts, man.Flushed, &end, func(r *log.Record, _ log.Position) error {
		stamps[r.Rev] = r.Stamp
		return r.Each(func(op *log.Operation) error {
			if op.Op == log.OpIngest {
				ingested[op.Table.ID] = true
			}
			return nil
		})
	})
	return stamps, ingested, err
}

// isChangedAfter reports whether one file was last written or renamed after another. It compares
// their ctimes, which cp -p and rsync cannot set back. It is false for files in memory.
func isChangedAfter(dir *vfs.Dir, name, other string) bool {
	var first, second unix.Stat_t
	if unix.Stat(dir.SystemPath(name), &first) != nil || unix.Stat(dir.SystemPath(other), &second) != nil {
		return false
	}
	return first.Ctim.Nano() > second.Ctim.Nano()
}
