package repair

import (
	"slices"

	"kvsh/engine"
	"kvsh/engine/backup"
	"kvsh/engine/manifest"
)

// If MARK is lost together with the end of the log, as in a copy that was interrupted, the remaining files look like an
// intact database. Only a backup with a later revision shows that transactions are missing.

// hasNewerSnapshot reports whether one of the snapshots of the repair was made of this copy of the database after
// revision rev.
func (g *gathering) hasNewerSnapshot(rev engine.Rev) bool {
	man, err := manifest.Read(g.from)
	if err != nil {
		return false
	}
	return slices.ContainsFunc(slices.Concat(g.o.From, g.o.AnyOf), func(path string) bool {
		info, err := backup.InfoOf(nil, path)
		return err == nil && info.Source == man.Ident.Source() && info.Rev > rev
	})
}
