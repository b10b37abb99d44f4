package backup

import (
	"context"
	"errors"
	"time"

	"kvsh/engine"
	"kvsh/engine/internal/unpack"
	"kvsh/engine/manifest"
	"kvsh/engine/ospath"
	"kvsh/engine/table"
	"kvsh/engine/vfs"
)

// A draft is the state that RestoreInPlace is about to install. For Options.Amend, its tables move to a database of their own
// inside NAME.new. NAME.new has no manifest meanwhile, so after a crash the next replacement clears it like any unfinished one.
type draft struct {
	Options
	snapshot *table.Table
	fresh    *vfs.Dir
	man      *manifest.Manifest // of the state; out of date while db is set
	db       *vfs.Dir           // at manifest.DraftDir, or nil if the tables are in their final place
}

// unpack makes the state that of the snapshot.
func (d *draft) unpack(ctx context.Context) error {
	tables, err := unpack.State(ctx, d.snapshot, d.fresh, d.Clock())
	d.man, d.db = newCopy(d.snapshot, tables, d.Options), nil
	return err
}

// catchUp calls amend until a call is quick. Each call deals with the writes during the one before it, so little is left for the
// last one, which writers have to wait for.
func (d *draft) catchUp(ctx context.Context) error {
	const maxCalls, quick = 5, 100 * time.Millisecond
	for range maxCalls {
		start := time.Now()
		if err := d.amend(ctx); err != nil || time.Since(start) < quick {
			return err
		}
	}
	return nil
}

// amend calls Amend. If that finds damage, amend discards what it has written, and does not call it again.
func (d *draft) amend(ctx context.Context) error {
	if d.Amend == nil {
		return nil
	}
	err := d.Amend(d.open)
	if !errors.Is(err, engine.ErrDamaged) {
		return d.fresh.WithUserPaths(err)
	}
	d.Amend = nil
	if d.db == nil {
		return nil
	}
	if err := RemoveTree(d.fresh, table.Dir); err != nil {
		return err
	}
	return d.unpack(ctx)
}

// open returns the path of a database that has the state.
func (d *draft) open() (path string, err error) {
	if d.db != nil {
		return d.db.Path(), nil
	}
	d.db = vfs.At(d.FS, d.fresh.SystemPath(manifest.DraftDir))
	d.db.OnCreate = d.fresh.OnCreate
	if err := manifest.MakeFolders(d.fresh, manifest.DraftDir); err != nil {
		return "", err
	}
	if err := manifest.Create(d.db, d.man, d.BootOf(d.db)); err != nil {
		return "", err
	}
	return d.db.Path(), d.moveTables(".", manifest.DraftDir)
}

// close takes the tables back from the database of open, and removes the rest. So its commits become part of the state, and leave no
// history.
func (d *draft) close() (err error) {
	if d.db == nil {
		return nil
	}
	if d.man, err = manifest.Read(d.db); err != nil {
		return err
	}
	d.man.Flushed.NoSum, d.man.Flushed.Sum, d.man.HistoryBytes = true, 0, 0
	if err := d.moveTables(manifest.DraftDir, "."); err != nil {
		return err
	}
	return errors.Join(RemoveTree(d.fresh, manifest.DraftDir), d.fresh.SyncDir(table.Dir))
}

// moveTables moves the tables of the state between two directories in NAME.new.
func (d *draft) moveTables(from, to string) error {
	for _, line := range d.man.Tables {
		name := table.FileName(line.Ref.ID)
		if err := d.fresh.Rename(ospath.Join(from, name), ospath.Join(to, name)); err != nil {
			return err
		}
	}
	return nil
}
