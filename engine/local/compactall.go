package local

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"time"

	"kvsh/engine"
	"kvsh/engine/log"
	"kvsh/engine/manifest"
	"kvsh/engine/progress"
	"kvsh/engine/vfs"
)

// CompactOptions are the options of Compact.
type CompactOptions struct {
	// Keep, if not nil, replaces the setting history.keep for this call. With 0,
	// Compact removes every overwritten or deleted value from the files of the
	// database, and empties quarantine/.
	Keep *time.Duration
}

// Compact writes the tail of the log to tables, removes old history, and merges all tables into one
// run. Other processes can read and write meanwhile. If another process is merging tables, Compact
// waits for it, and returns a *engine.BusyError after Options.Wait.
func (db *DB) Compact(ctx context.Context, o CompactOptions) (err error) {
	db = db.opened()
	defer func() { err = db.explainMissing(err) }()
	done, err := db.use(ctx)
	if err != nil {
		return err
	}
	defer done()
	if db.isReadOnly() {
		return engine.ErrReadOnly
	}
	b, _, err := db.pin() // another process may have created the database by now
	if err != nil {
		return err
	}
	b.Release()
	if !db.exists.Load() {
		return nil
	}
	if err := db.canWrite(); err != nil {
		return err
	}
	if o.Keep != nil && *o.Keep == 0 {
		if err := db.dropLosingValues(ctx); err != nil {
			return err
		}
	}
	unlock, err := db.lockTables(ctx, db.opts.wait())
	if err != nil {
		return fmt.Errorf("wait for a merge of tables: %w", err)
	}
	defer unlock()
	if err := db.exclusive(ctx, db.endSegment); err != nil {
		return err
	}
	if err := db.fold(ctx); err != nil {
		return err
	}
	if err := db.trimHistory(ctx, o.Keep); err != nil {
		return err
	}
	if err := db.mergeAll(ctx); err != nil {
		return err
	}
	if o.Keep != nil && *o.Keep == 0 {
		return db.emptyQuarantine()
	}
	return nil
}

// endSegment starts a new segment of the log, so that the old one can be removed after the fold.
// The caller holds the write lock.
func (db *DB) endSegment() error {
	pos := &db.w.mark.Pos
	if pos.Offset == 0 {
		return nil
	}
	if err := db.ensureLogSynced(); err != nil {
		return err
	}
	db.w.drop()
	// Write MARK first. If this process is killed before it creates the segment, other writers
	// notice that MARK has changed, and do not append to the old segment.
	pos.Segment, pos.Offset = pos.Rev+1, 0
	if err := log.WriteMark(db.dir, &db.w.markFile, &db.w.mark); err != nil {
		return err
	}
	if err := vfs.WriteNew(db.dir, filepath.Join(log.Dir, log.SegmentName(pos.Segment)), nil); err != nil {
		return err
	}
	return log.SyncDirs(db.dir)
}

// emptyQuarantine deletes the files in quarantine/.
func (db *DB) emptyQuarantine() error {
	entries, err := db.dir.ReadDir(manifest.QuarantineDir)
	if errors.Is(err, fs.ErrNotExist) || err == nil && len(entries) == 0 {
		return nil
	}
	for _, e := range entries {
		err = errors.Join(err, db.dir.Remove(filepath.Join(manifest.QuarantineDir, e.Name())))
	}
	return errors.Join(err, db.dir.SyncDir(manifest.QuarantineDir))
}

// trimHistory removes the history that is older than keep. If keep is nil, it removes what the
// settings no longer keep.
func (db *DB) trimHistory(ctx context.Context, keep *time.Duration) error {
	b, _, err := db.reload()
	if err != nil {
		return err
	}
	defer b.Release()
	var cut manifest.HistoryCut
	if keep != nil {
		cut, err = db.historyBefore(ctx, b.Man, db.opts.now(), *keep, 0)
	} else {
		cut, err = db.oldHistory(ctx, b, b.Man.HistoryBytes)
	}
	if err != nil || cut.From <= b.Man.HistoryFrom {
		return err
	}
	return db.changeManifest(ctx, func(next *manifest.Manifest) error {
		next.TrimHistory(b.Man, cut)
		return nil
	})
}

// mergeAll finishes the merge in progress, if there is one. Then it merges all runs into one.
func (db *DB) mergeAll(ctx context.Context) error {
	var out uint64 // the run that replaces all others
	for first := true; ; first = false {
		b, _, err := db.reload()
		if err != nil {
			return err
		}
		if first {
			ctx = progress.Begin(ctx, progress.Progress{Doing: "merge", Total: b.Man.TableEntries()})
		}
		state := b.Man.Merge
		if state == nil {
			if out != 0 || len(b.Runs) == 0 {
				b.Release()
				return nil
			}
			state = &manifest.Merge{Out: b.Man.NextRun()}
			for _, r := range b.Runs {
				state.In = append(state.In, r.ID)
			}
			out = state.Out
		}
		err = db.advance(ctx, b, state, manifest.MaxTableSize)
		b.Release()
		if err != nil {
			return err
		}
	}
}
