package view

import (
	"context"
	"slices"

	"kvsh/engine"
	"kvsh/engine/disk/log"
	"kvsh/engine/disk/manifest"
	"kvsh/engine/vfs"
)

// A gap is a range of revisions about which the repair of a damaged database has lost information.
// A repair replaces each lost record with a placeholder, an empty record without an origin, and
// lists the gaps in MANIFEST.
//
// Older releases wrote only the placeholders. So if MANIFEST lists no gaps, the log has to be
// searched for them. To keep that cheap, MANIFEST stores a watermark (Manifest.Gapless) up to which
// there is known to be no placeholder. Each flush tries to advance it with AdvanceGapless.

// Gaps returns the gaps in the retained history. If MANIFEST lists none, Gaps searches the records
// from before the database was last rebuilt, as far as they can be read.
func Gaps(ctx context.Context, dir *vfs.Dir, man *manifest.Manifest) []engine.Gap {
	gaps := man.Gaps()
	if len(gaps) > 0 {
		return slices.DeleteFunc(gaps, func(g engine.Gap) bool { return g.Last < man.FirstReadable() })
	}

	// Consecutive placeholders form one gap. last is the last revision that the search has read.
	var last engine.Rev
	searchInherited(ctx, dir, man, man.Flushed.Rev, func(r *log.Record) bool {
		switch n := len(gaps) - 1; {
		case r.IsPlaceholder() && n >= 0 && gaps[n].Last == r.Previous():
			gaps[n].Last = r.Rev
		case r.IsPlaceholder():
			gaps = append(gaps, engine.Gap{First: r.Previous() + 1, Last: r.Rev})
		}
		last = r.Rev
		return true
	})

	// Placeholders do not tell whether the changes were lost too, or only their records. Assume
	// that they were, so that every state from the first gap to the end of the search may lack
	// changes.
	if len(gaps) > 0 {
		gaps = append(gaps, engine.Gap{First: gaps[0].First, Last: last, Inexact: true})
	}
	return gaps
}

// AdvanceGapless continues the search for placeholders up to the committed revision end, and
// returns the new watermark for manifest.Manifest.SetGapless. It stops before the first
// placeholder, or where searchInherited stops.
func AdvanceGapless(ctx context.Context, dir *vfs.Dir, man *manifest.Manifest, end engine.Rev) engine.Rev {
	gapless := man.Gapless()
	if len(man.Gaps()) > 0 {
		return gapless // Gaps does not search.
	}
	searchInherited(ctx, dir, man, end, func(r *log.Record) bool {
		if r.IsPlaceholder() {
			return false
		}
		gapless = r.Rev
		return true
	})
	return gapless
}

// searchInherited calls f with the records up to revision end that this copy of the database has
// inherited from before it was created or repaired, until f returns false. It starts after the
// gapless watermark. Every repair gives the database a new copy ID, so its placeholders come before
// the first record that the new copy has written itself.
//
// The search ends silently at damage, which is reported by the reads that need the damaged records.
func searchInherited(ctx context.Context, dir *vfs.Dir, man *manifest.Manifest, end engine.Rev, f func(*log.Record) bool) {
	from := max(man.HistoryFrom, man.Gapless()+1)
	_ = Records(ctx, dir, from, end, func(r *log.Record) error {
		isNewer := r.Origin == man.Ident.Copy || !r.Stamp.Time().Before(man.RebuiltBefore())
		if isNewer && !r.IsPlaceholder() {
			return log.ErrStop
		}
		if !f(r) {
			return log.ErrStop
		}
		return nil
	})
}
