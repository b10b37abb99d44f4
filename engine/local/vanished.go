package local

import (
	"context"
	"errors"
	"io/fs"
	"maps"
	"path/filepath"
	"slices"

	"kvsh/engine"
	"kvsh/engine/log"
	"kvsh/engine/manifest"
	"kvsh/engine/table"
	"kvsh/engine/view"
)

// A merge deletes tables while others read, and a flush moves segments to history/. So a reader
// that does not find a file reads MANIFEST again. If MANIFEST still lists the file, the database is
// damaged.

// explainMissing finds out why a read has returned view.ErrVanished. If a table of the database is
// missing, it returns a *engine.CorruptError with its name. If another process has replaced
// MANIFEST, it returns manifest.ErrManifestReplaced. It returns every other error unchanged.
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
		latest, err := manifest.Read(db.dir)
		if err == nil && latest.Generation == man.Generation {
			return &engine.CorruptError{File: name, Reason: "missing"}
		}
		break
	}
	return manifest.ErrManifestReplaced
}

// tableFiles returns the files of the tables in a manifest, and of the tables that the log has
// added up to a revision.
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
