// Package unpack decodes the state and the history in a snapshot, and writes them as the files of a database.
package unpack

import (
	"cmp"
	"context"
	"time"

	"kvsh/engine/disk/manifest"
	"kvsh/engine/disk/table"
	"kvsh/engine/internal/pipeline"
	"kvsh/engine/progress"
	"kvsh/engine/vfs"
)

// State durably writes the state in a snapshot to tables/ of a new database, reads the tables back,
// and returns their entries for the manifest. A visitor from table.WithVisitor gets the versions as
// they are read back, in order.
//
// The caller must have called the snapshot's VerifyChecksums. State makes the other checks of
// VerifyAll while it copies, so it may leave tables behind when it refuses the snapshot.
//
// A snapshot is itself a table and could be copied as it is. But it is compressed, so every lookup
// in the restored database would have to inflate a block, which takes about fifty times as long as
// the lookup itself.
func State(ctx context.Context, snapshot *table.Table, dir *vfs.Dir, now time.Time) ([]manifest.TableLine, error) {
	return writeVersions(ctx, snapshot.Prefetch(), &snapshot.Info, dir, now)
}

// writeVersions is State for the versions in src, which it closes.
func writeVersions(ctx context.Context, src table.Source, snapshot *table.Info, dir *vfs.Dir, now time.Time) ([]manifest.TableLine, error) {
	if err := manifest.MakeFolders(dir, table.Dir); err != nil {
		src.Close()
		return nil, err
	}
	w := newTableCopier(manifest.RunWriter{Dir: dir, Database: snapshot.Database, Kind: table.KindMerge, Created: now, Run: 1})
	defer w.close()

	work := progress.Progress{Doing: "copy"}
	// With history, the total is unknown, because Entries counts only the versions of the state.
	if !snapshot.HasHistory() {
		work.Total = int64(snapshot.Entries)
	}
	step := progress.Begin(ctx, work)
	var copied int64
	err := table.Each(ctx, src, func(v *table.Version) error {
		copied++
		if copied%table.CheckEvery == 0 {
			progress.Add(step, table.CheckEvery)
		}
		return w.add(ctx, v)
	})
	if err != nil {
		return nil, err
	}
	progress.Add(step, copied%table.CheckEvery)

	if err := w.endTable(); err != nil {
		return nil, err
	}
	return w.tables, install(ctx, w.current)
}

// A tableCopier writes a sorted run, which is a series of tables whose keys do not overlap. It
// installs each full table in the background while it fills the next:
//
//	caller      fill 1   fill 2      fill 3      install 3
//	background           install 1   install 2
//
// After the last add, the caller must call endTable, and install the last table itself.
type tableCopier struct {
	blank      manifest.RunWriter       // the template for the writer of each table
	current    *manifest.RunWriter      // writes the table that is being filled
	tables     []manifest.TableLine     // the complete tables
	installing pipeline.Pipeline[error] // has at most one job, so a visitor gets the versions in order
}

func newTableCopier(blank manifest.RunWriter) *tableCopier {
	return &tableCopier{blank: blank, current: new(blank), installing: pipeline.New[error](true)}
}

// add appends a version to the run, and first starts a new table if the current one is full.
func (c *tableCopier) add(ctx context.Context, v *table.Version) error {
	if c.current.IsFull(v) {
		if err := c.endTable(); err != nil {
			return err
		}
		full := c.current
		c.current = new(c.blank)
		// Mute the progress of the installation, because the user is still shown the progress of
		// the copy.
		quiet := progress.With(ctx, func(progress.Progress) {})
		c.installing.Add(0, func() error { return install(quiet, full) })
	}
	return c.current.Add(v)
}

// endTable completes and syncs the current table, and waits until the previous one is installed.
// Only one table grows at a time, because the target may be a scratch.FS, which has to move a file
// that grows after a later file was written.
func (c *tableCopier) endTable() error {
	if err := c.current.Finish(); err != nil {
		return err
	}
	c.tables = append(c.tables, c.current.Tables...)
	if c.installing.IsEmpty() {
		return nil
	}
	return c.installing.Take()
}

func (c *tableCopier) close() {
	c.installing.Stop()
	c.current.Close()
}

// install gives the complete table of w its final name, reads it back, and closes w.
func install(ctx context.Context, w *manifest.RunWriter) error {
	defer w.Close()
	if err := w.Rename(); err != nil {
		return err
	}
	return readBack(ctx, w.Dir, w.Tables)
}

// readBack verifies every byte of newly written tables.
func readBack(ctx context.Context, dir *vfs.Dir, tables []manifest.TableLine) error {
	var size int64
	for _, line := range tables {
		size += line.Ref.Size
	}
	ctx = progress.Begin(ctx, progress.Progress{Doing: "verify", Total: size, Bytes: true})

	cache := table.Cache{Dir: dir}
	for _, line := range tables {
		t, err := cache.Open(line.Ref, line.As)
		if err != nil {
			return err
		}
		t.Verify(ctx, func(fault error, _ *table.Part) { err = cmp.Or(err, fault) })
		t.Release()
		// Drop the table from the cache too, which closes it.
		cache.Keep(func(uint64) bool { return false })
		if err != nil {
			return err
		}
	}
	return nil
}
