// Package unpack decodes the state and the history in a snapshot, and writes them as the files of a database.
package unpack

import (
	"cmp"
	"context"
	"time"

	"kvsh/engine/internal/pipeline"
	"kvsh/engine/manifest"
	"kvsh/engine/progress"
	"kvsh/engine/table"
	"kvsh/engine/vfs"
)

// State durably writes the state in a snapshot to tables/ of a new database, and reads the tables
// back. A visitor from table.WithVisitor gets the versions as they are read back, in order.
//
// The caller must have called VerifyChecksums. State makes the other checks of VerifyAll while it
// copies, so it may leave tables behind when it refuses the snapshot.
//
// A snapshot is itself a table and could be copied as it is. But it is compressed, so every lookup in the restored
// database would have to inflate a block, which takes about fifty times as long as the lookup itself.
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
	if !snapshot.HasHistory() { // the file does not say how many versions its history has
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

// A tableCopier writes a run of tables. It reads each one back while it fills the next.
type tableCopier struct {
	blank      manifest.RunWriter       // copied for each table
	current    *manifest.RunWriter      // of the table that is being filled
	tables     []manifest.TableLine     // the complete ones
	installing pipeline.Pipeline[error] // has at most one job, so a visitor gets the versions in order
}

func newTableCopier(blank manifest.RunWriter) *tableCopier {
	return &tableCopier{blank: blank, current: new(blank), installing: pipeline.New[error](true)}
}

func (c *tableCopier) add(ctx context.Context, v *table.Version) error {
	if c.current.IsFull(v) {
		if err := c.endTable(); err != nil {
			return err
		}
		full := c.current
		c.current = new(c.blank)
		quiet := progress.With(ctx, func(progress.Progress) {}) // The current step is still the copy.
		c.installing.Add(0, func() error { return install(quiet, full) })
	}
	return c.current.Add(v)
}

// endTable completes and syncs the current table, and waits until the previous one is installed.
// Only one table grows at a time, because a scratch.FS would otherwise have to move them.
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
		cache.Keep(func(uint64) bool { return false })
		if err != nil {
			return err
		}
	}
	return nil
}
