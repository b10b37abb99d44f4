package repair

import (
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"time"

	"kvsh/engine"
	"kvsh/engine/disk/log"
	"kvsh/engine/disk/manifest"
	"kvsh/engine/disk/table"
)

// MANIFEST is the file that lists the tables of a database. If it and its duplicate are lost, the
// repair reconstructs the list from the files in tables/. Some of them may be obsolete inputs of a
// merge, so a deleted key can come back unless the log is complete.
//
// A large import needs special care. It writes its table before its transaction has a revision, so
// the revision and the stamp, or commit time, are not in the table. They are only in MANIFEST and
// in the record of the log, and a table.Assigned holds them.

// unknownStamp is the stamp of an imported table if both its record and MANIFEST are lost. It is
// earlier than any real stamp.
const unknownStamp engine.Stamp = 1

// reconstructManifest does the work of readManifest if MANIFEST is lost.
func (d *damagedDB) reconstructManifest(now time.Time) (err error) {
	d.lostManifest = true
	d.mark, d.hasMark = d.readMark()

	// The database ID stays zero until a table supplies it, or recoverID sets it. The copy ID,
	// which tells this copy of the database from others, is taken from the file MARK if that is
	// intact.
	d.man = &manifest.Manifest{Ident: manifest.NewIdentity(now), Generation: 1, HistoryFrom: 1}
	d.man.Ident.ID = manifest.Identity{}.ID
	if d.hasMark {
		d.man.Ident.Copy = d.mark.Copy
	}

	d.segments, err = d.listSegments()
	if err != nil {
		return err
	}
	imports, err := d.importsInLog()
	if err != nil {
		return err
	}

	ids, err := d.listTableFiles()
	if err != nil {
		return err
	}
	for _, id := range ids {
		d.addToManifest(d.examineTable(id), imports)
	}
	return nil
}

// importsInLog returns the commit that added each imported table, by the ID of the table.
func (d *damagedDB) importsInLog() (map[uint64]table.Assigned, error) {
	imports := make(map[uint64]table.Assigned)
	err := d.walkLog(func(piece *log.Piece) error {
		record := piece.Rec
		if record == nil {
			return nil
		}
		// The log phase deals with a record that cannot be decoded.
		_ = record.Each(func(op *log.Operation) error {
			imports[op.Table.ID] = table.Assigned{Rev: record.Rev, Stamp: record.Stamp, Origin: record.Origin}
			return nil
		})
		return nil
	})
	return imports, err
}

// listTableFiles returns the IDs of the files in tables/ that are named like a table.
func (d *damagedDB) listTableFiles() (ids []uint64, err error) {
	entries, err := d.dir.ReadDir(table.Dir)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, err
	}
	for _, entry := range entries {
		var id uint64
		if _, err := fmt.Sscanf(entry.Name(), "%016x"+table.Suffix, &id); err == nil {
			ids = append(ids, id)
		}
	}
	return ids, nil
}

// A foundTable is what a file in tables/ says about itself.
type foundTable struct {
	name        string
	line        manifest.TableLine // its line for MANIFEST
	maxStamp    engine.Stamp
	database    [16]byte // the ID of its database
	hasDatabase bool
}

// examineTable reads as much as it can of the description of a table. A run is a group of tables
// whose keys do not overlap. The original runs are unknown, so the table gets a run of its own.
func (d *damagedDB) examineTable(id uint64) foundTable {
	found := foundTable{name: table.FileName(id)}
	path, run := filepath.FromSlash(found.name), d.man.NextRun()

	t, err := table.Open(d.dir, path, found.name, table.Assigned{})
	if err != nil {
		found.line = manifest.TableLine{Ref: table.Ref{ID: id, Entries: unknownCount}, Run: run}
		found.database, found.hasDatabase = table.DatabaseOf(d.dir, path)
		return found
	}
	defer t.Release()

	found.line = manifest.LineOf(&t.Info, run)
	found.maxStamp = t.Info.MaxStamp
	found.database, found.hasDatabase = t.Info.Database, true
	return found
}

// addToManifest adds a table to the reconstructed manifest.
func (d *damagedDB) addToManifest(found foundTable, imports map[uint64]table.Assigned) {
	// The check could not verify the table without MANIFEST, so it is treated as damaged.
	d.isDamaged[found.name] = true
	if found.hasDatabase {
		d.man.Ident.ID = found.database
	}

	// A table has no revisions of its own if it was imported, or cannot be opened.
	line := found.line
	if line.MinRev == 0 {
		commit, isInLog := imports[line.Ref.ID]
		if !isInLog {
			// Treat the table as older than all others.
			commit = table.Assigned{Rev: 1, Stamp: unknownStamp}
			d.hasUndatedImport = true
		}
		line.As, line.MinRev, line.MaxRev = commit, commit.Rev, commit.Rev
	}

	d.man.Tables = append(d.man.Tables, line)
	d.man.Flushed.Stamp = max(d.man.Flushed.Stamp, found.maxStamp)
	d.tablesEnd = max(d.tablesEnd, line.MaxRev)
}
