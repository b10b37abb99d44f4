// Package unpack decodes the state and the history in a snapshot, and writes them as the files of a database.
package unpack

import (
	"cmp"
	"context"
	"time"

	"kvsh/engine/manifest"
	"kvsh/engine/progress"
	"kvsh/engine/table"
	"kvsh/engine/vfs"
)

// State durably writes the state in a verified snapshot to tables/ of a new database, and reads the tables back.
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
	w := &manifest.RunWriter{Dir: dir, Database: snapshot.Database, Kind: table.KindMerge, Created: now, Run: 1}
	defer w.Close()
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
		return w.Add(v)
	})
	if err != nil {
		return nil, err
	}
	progress.Add(step, copied%table.CheckEvery)
	if err := w.Rename(); err != nil {
		return nil, err
	}
	return w.Tables, readBack(ctx, dir, w.Tables)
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
