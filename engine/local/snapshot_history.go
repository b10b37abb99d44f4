package local

import (
	"bytes"
	"context"
	"errors"
	"io"

	"kvsh/engine"
	"kvsh/engine/disk/log"
	"kvsh/engine/disk/table"
	"kvsh/engine/disk/view"
	"kvsh/engine/progress"
)

// An ordinary snapshot is a table with the state at one revision (see snapshot.go). A snapshot with
// history has two more sections, from which a restore rebuilds the earlier states:
//
//	table.LogSection       the kept records of the log, with their authors and messages
//	table.VersionsSection  the kept versions of keys that are not in the state

// snapshotWithHistory is DB.snapshot for SnapshotOptions.History.
func (db *DB) snapshotWithHistory(ctx context.Context, at engine.Rev, o SnapshotOptions, save saveFunc) error {
	isSnapshot := db.exists.Load() && db.isSnapshot()
	if isSnapshot && !db.hasPackedHistory() {
		return engine.Errorf(engine.ErrUnsupported, "the snapshot has no history")
	}
	reader, err := db.withHistoryFrom(ctx, 0)
	if err != nil {
		return snapshotError(o.Path, err)
	}

	// Another process may trim the history before this one has opened (pinned) the segments of the
	// log. Nothing is written by then, so the snapshot can start again.
	const maxTries = 100
	hasBegun := false
	for range maxTries {
		err = reader.snapshot(ctx, at, o, func(options table.Options, fill func(*table.Writer) error) error {
			hasBegun = true
			if isSnapshot && options.SnapshotRev == db.snapshotFile.Info.SnapshotRev {
				// Copying an old backup must not make it the newest.
				options.Created = db.snapshotFile.Info.Created
			}
			return save(options, fill)
		})
		if hasBegun || !errors.Is(err, engine.ErrHistoryGone) {
			break
		}
	}
	return err
}

// copyWithHistory writes the state that the transaction reads to w, followed by the two sections of
// the history. Both sections are encoded as records of the log. Each version becomes a record with
// one write.
func (c *txCore) copyWithHistory(ctx context.Context, w *table.Writer, records *view.PinnedLog) error {
	if err := c.copyVisible(ctx, w); err != nil {
		return err
	}

	err := w.AddSection(table.LogSection, func(out io.Writer) error {
		step := progress.Begin(ctx, progress.Progress{Doing: "write the log", Total: int64(c.rev - c.base.Man.FirstReadable())})
		frames := log.FrameWriter{Out: out}
		return records.Each(ctx, func(r *log.Record) error {
			progress.Add(step, 1)
			return frames.Add(r)
		})
	})
	if err != nil {
		return err
	}

	return w.AddSection(table.VersionsSection, func(out io.Writer) error {
		frames := log.FrameWriter{Out: out}
		r := log.Record{Count: 1}
		return c.eachVersionOutsideState(ctx, func(v *table.Version) error {
			op := log.OperationOf(v)
			r.Rev, r.Stamp, r.Origin, r.Body = v.Rev, v.Stamp, v.Origin, log.AppendOperation(r.Body[:0], &op)
			return frames.Add(&r)
		})
	})
}

// eachVersionOutsideState calls f with the kept versions that are not in the state that copyVisible
// saves. These are the overwritten, deleted and expired versions, and the originals of the sync
// metadata that copyVisible brings up to date with a syncMetadataUpdater.
//
// The log alone lacks some of them: the state at the beginning of history, the writes of large
// loads, and the writes whose records a repair has lost.
func (c *txCore) eachVersionOutsideState(ctx context.Context, f func(*table.Version) error) error {
	sources, err := c.base.Sources(&table.Query{}, c.rev)
	if err != nil {
		return err
	}
	// The tables may still have versions that retention has given up. Leave them out, as a merge of all tables would.
	retention := c.base.SelectAll().Retention(c.db.opts.now())
	kept := table.Retained(table.Merge(sources, false), retention)

	metadata := c.newSyncMetadataUpdater(ctx)
	defer metadata.stop()
	step := progress.Begin(ctx, progress.Progress{Doing: "write the history", Total: c.base.Man.TableEntries()})
	var previousKey []byte
	n := 0
	return table.Each(ctx, kept, func(v *table.Version) error {
		n++
		if n%table.CheckEvery == 0 {
			progress.Add(step, table.CheckEvery)
		}
		if v.Rev > c.rev {
			return nil
		}

		// The versions of a key arrive newest first, and only the newest can be in the state.
		isVisible := !bytes.Equal(v.Key, previousKey) && v.Live(c.now.UnixMilli())
		previousKey = append(previousKey[:0], v.Key...)
		if !isVisible {
			return f(v)
		}

		// A visible version is in the state, unless copyVisible has saved updated sync metadata in
		// its place.
		_, isChangedInState, err := metadata.update(v)
		if err != nil || !isChangedInState {
			return err
		}
		return f(v)
	})
}
