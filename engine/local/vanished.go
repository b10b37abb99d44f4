package local

import (
	"context"
	"errors"
	"io/fs"
	"maps"
	"path/filepath"
	"slices"

	"kvsh/engine"
	"kvsh/engine/disk/log"
	"kvsh/engine/disk/manifest"
	"kvsh/engine/disk/table"
	"kvsh/engine/disk/view"
)

// Readers take no lock and open tables on demand, so a merge may delete a table before a reader
// gets to it. The read then fails with view.ErrVanished. The same error results if the file was
// lost. The difference is in MANIFEST: a merge removes a table from MANIFEST before it deletes the
// file, so a missing file that is still listed means that the database is damaged.

// explainMissing turns view.ErrVanished into a more precise error. If a table that the database
// still needs is missing, it returns a *engine.CorruptError with the name. Otherwise it returns
// manifest.ErrManifestReplaced. Any other cause, including nil, is returned unchanged.
func (db *DB) explainMissing(cause error) error {
	if !errors.Is(cause, view.ErrVanished) {
		return cause
	}
	man, err := manifest.Read(db.dir)
	if err != nil {
		return err
	}

	db.mu.Lock()
	end := db.end.Rev
	db.mu.Unlock()
	files, err := db.tableFiles(man, end)
	if err != nil {
		return err
	}

	for _, name := range slices.Sorted(maps.Keys(files)) {
		_, err := db.dir.Stat(filepath.FromSlash(name))
		if !errors.Is(err, fs.ErrNotExist) {
			continue
		}

		// Another merge may have deleted the file just now. It is damage only if MANIFEST is still
		// the same.
		latest, err := manifest.Read(db.dir)
		if err == nil && latest.Generation == man.Generation {
			return &engine.CorruptError{File: name, Reason: "missing"}
		}
		break
	}
	return manifest.ErrManifestReplaced
}

// tableFiles returns the paths of the tables in use, with forward slashes. These are the tables in
// man, and the tables that large commits have added in the unflushed log, up to revision upTo.
func (db *DB) tableFiles(man *manifest.Manifest, upTo engine.Rev) (map[string]bool, error) {
	files := make(map[string]bool)
	for i := range man.Tables {
		files[table.FileName(man.Tables[i].Ref.ID)] = true
	}
	err := view.Records(context.Background(), db.dir, man.Flushed.Rev+1, upTo, func(r *log.Record) error {
		return r.Each(func(op *log.Operation) error {
			if op.Op == log.OpIngest {
				files[table.FileName(op.Table.ID)] = true
			}
			return nil
		})
	})
	return files, err
}
