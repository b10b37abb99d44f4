package engine

import "fmt"

// A Gap is a range of revisions, including both ends, about which the repair of a damaged database
// has lost information. The flags say what is in doubt:
//
//	Inexact  OpenEnd  Unproven  meaning
//	-        -        -         the log records are lost
//	set      -        -         the states may lack changes
//	set      set      -         later transactions may be lost
//	set      -        set       the states rely on a doubtful snapshot
type Gap struct {
	First, Last Rev

	// Inexact means that the states at these revisions may lack changes. Otherwise the gap is in
	// the log: it is not known when, by whom and why these revisions were committed. A revision can
	// be in a gap of each kind.
	Inexact bool

	// OpenEnd means that the repair could not tell whether the log ended at Last. Later transactions may be lost.
	// Such a gap has one revision and is also Inexact.
	OpenEnd bool

	// Unproven means that the repair took data for these states from a snapshot that may come from
	// a diverged copy of the database. Such a gap is also Inexact.
	Unproven bool
}

// Has reports whether a revision is in the gap.
func (g Gap) Has(rev Rev) bool { return g.First <= rev && rev <= g.Last }

// String returns a text such as "revision 2" or "revisions 2 to 5".
func (g Gap) String() string {
	if g.First == g.Last {
		return fmt.Sprintf("revision %d", g.First)
	}
	return fmt.Sprintf("revisions %d to %d", g.First, g.Last)
}
