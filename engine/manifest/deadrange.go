package manifest

import (
	"fmt"
	"hash/fnv"
)

// settingDeadRange is a setting in MANIFEST that users do not see: a DeadRange, after a checksum of the tables that have it. Version 0.1.0
// keeps it as it is, also when it changes the tables. Then the checksum differs, and the dead range is ignored.
const settingDeadRange = "gap"

// A DeadRange is a range of internal keys in which readers of the newest state find nothing in the tables, such as the finished jobs
// of a queue. So a command finds the next job without reading the others. The log may have newer keys there.
type DeadRange struct {
	Lo, Hi string // Hi is not part of the dead range
	Now    int64  // the dead range is there for readers at this time or later, in Unix milliseconds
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

// SetDeadRange stores what DeadRange returns until the tables change.
func (m *Manifest) SetDeadRange(dead DeadRange) {
	const most = 1024 // bytes of keys, because each command reads MANIFEST
	if dead.IsEmpty() || len(dead.Lo)+len(dead.Hi) > most {
		m.Set(settingDeadRange, "")
		return
	}
	m.Set(settingDeadRange, fmt.Sprintf("%016x %d %q %q", m.sumOfTables(), dead.Now, dead.Lo, dead.Hi))
}

// SameTables reports whether a dead range of seen is one of m.
func (m *Manifest) SameTables(seen *Manifest) bool { return m.sumOfTables() == seen.sumOfTables() }

// sumOfTables returns a checksum of what decides which versions the tables have.
func (m *Manifest) sumOfTables() uint64 {
	h := fnv.New64a()
	fmt.Fprint(h, m.Flushed.Rev)
	for i := range m.Tables {
		t := &m.Tables[i]
		fmt.Fprintf(h, " %x %x %d %q", t.Ref.ID, t.Ref.Sum, t.As.Rev, t.Lower)
	}
	return h.Sum64()
}
