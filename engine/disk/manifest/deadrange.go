package manifest

import (
	"fmt"
	"hash/fnv"
)

// A deleted or expired key stays in the tables until a merge drops it, and a scan has to step over
// it. In a queue, the search for the next job would step over all finished jobs. So MANIFEST
// remembers one range that is known to hold no live key, and scans skip it.
//
// The range is valid only for the tables in which it was found. It is therefore stored with a
// checksum of the list of tables, and is ignored if that checksum no longer matches.

// settingDeadRange is the hidden setting that holds the checksum, followed by the DeadRange.
const settingDeadRange = "gap"

// A DeadRange is a range of internal keys (see table.AppendKey) in which a reader of the newest
// state finds no live key in the tables. The log may have newer keys in the range.
type DeadRange struct {
	Lo, Hi string // Lo is inclusive, and Hi is exclusive

	// Now is the earliest time of a reader for which the range is dead, in Unix milliseconds.
	// Before that time, some of its keys may not have expired yet.
	Now int64
}

// Has reports whether a key is in the dead range.
func (dead *DeadRange) Has(ikey string) bool { return dead.Lo <= ikey && ikey < dead.Hi }

// IsEmpty reports whether no key is in the dead range.
func (dead *DeadRange) IsEmpty() bool { return dead.Lo >= dead.Hi }

// Overlaps reports whether the dead range overlaps the keys from lo (inclusive) to hi (exclusive).
// A nil hi means no upper bound.
func (dead *DeadRange) Overlaps(lo, hi []byte) bool {
	return string(lo) < dead.Hi && (hi == nil || dead.Lo < string(hi))
}

// DeadRange returns the dead range of the tables. It is empty if none is known.
func (m *Manifest) DeadRange() (dead DeadRange) {
	text := m.Setting(settingDeadRange, "")
	if text == "" {
		return DeadRange{}
	}
	var sum uint64
	if _, err := fmt.Sscanf(text, "%x %d %q %q", &sum, &dead.Now, &dead.Lo, &dead.Hi); err != nil || sum != m.sumOfTables() {
		return DeadRange{}
	}
	return dead
}

// SetDeadRange stores a dead range for the current tables, so call it after changing them. If the
// range is empty or its keys are too long, it removes the stored range instead.
func (m *Manifest) SetDeadRange(dead DeadRange) {
	// Limit the bytes of the two keys, because each command reads MANIFEST.
	const most = 1024
	if dead.IsEmpty() || len(dead.Lo)+len(dead.Hi) > most {
		m.Set(settingDeadRange, "")
		return
	}
	m.Set(settingDeadRange, fmt.Sprintf("%016x %d %q %q", m.sumOfTables(), dead.Now, dead.Lo, dead.Hi))
}

// SameTables reports whether the tables of m and of seen hold the same versions, judging by their
// checksums. If so, a dead range that was found under seen is also valid for m.
func (m *Manifest) SameTables(seen *Manifest) bool { return m.sumOfTables() == seen.sumOfTables() }

// sumOfTables returns a checksum of the fields that determine which versions are read from the
// tables.
func (m *Manifest) sumOfTables() uint64 {
	h := fnv.New64a()
	fmt.Fprint(h, m.Flushed.Rev)
	for i := range m.Tables {
		t := &m.Tables[i]
		fmt.Fprintf(h, " %x %x %d %q", t.Ref.ID, t.Ref.Sum, t.As.Rev, t.Lower)
	}
	return h.Sum64()
}
