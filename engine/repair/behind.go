package repair

import (
	"slices"

	"kvsh/engine"
	"kvsh/engine/backup"
	"kvsh/engine/manifest"
)

// If MARK is lost together with the end of the log, as in a copy that was interrupted, the remaining files look like an
// intact database. Only a backup with a later revision shows that transactions are missing.

// hasNewerSnapshot reports whether one of the given snapshots was taken from this copy of the database at a revision
// after rev.
func (g *gatherer) hasNewerSnapshot(rev engine.Rev) bool {
	man, err := manifest.Read(g.source)
	if err != nil {
		return false
	}
	return slices.ContainsFunc(slices.Concat(g.options.From, g.options.AnyOf), func(path string) bool {
		info, err := backup.InfoOf(nil, path)
		return err == nil && info.Source == man.Ident.Source() && info.Rev > rev
	})
}
