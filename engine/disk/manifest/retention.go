package manifest

import (
	"fmt"
	"time"

	"kvsh/engine"
)

// Retention deletes old history, and merges later drop the versions that no kept state needs. Any
// process may continue that work, so its state is kept in three hidden settings of MANIFEST:
//
//	passed  which time has certainly passed, so that a wrong clock erases nothing early
//	purged  which expired values may be erased from states that are still kept
//	upkeep  what maintenance has done, and whether more is due

// settingPassed holds the fields of an engine.Passed, for the commits that are in the tables.
const settingPassed = "passed"

// Passed returns the lower bound on the real time that the commits in the tables prove.
func (m *Manifest) Passed() (p engine.Passed) {
	// Doubt is optional. Without the setting, p stays zero, which proves no time.
	_, _ = fmt.Sscanf(m.Setting(settingPassed, ""), "%d %d %d", &p.Until, &p.Seen, &p.Doubt)
	return p
}

// SetPassed stores the bound for the commits that are in the tables.
func (m *Manifest) SetPassed(p engine.Passed) {
	text := fmt.Sprintf("%d %d", p.Until, p.Seen)
	if p.Doubt != 0 {
		text += fmt.Sprintf(" %d", p.Doubt)
	}
	m.Set(settingPassed, text)
}

// settingPurged holds the arguments of SetPurged, with the time in Unix milliseconds.
const settingPurged = "purged"

// SetPurged records a purge, which is a compaction that keeps no history (compact --keep 0s). It
// allows merges to erase the values that had expired by the time at, even though they were still
// live when the revisions up to newest were committed.
func (m *Manifest) SetPurged(newest engine.Rev, at time.Time) {
	m.Set(settingPurged, fmt.Sprintf("%d %d", newest, at.UnixMilli()))
}

// ExpiryTime returns the time that decides which keys have expired in the state at rev. Normally
// that is committed, the date of the revision. If a later purge covers the revision, it is the time
// of the purge, because values that had expired by then may have been erased.
func (m *Manifest) ExpiryTime(rev engine.Rev, committed time.Time) time.Time {
	text := m.Setting(settingPurged, "")
	if text == "" {
		return committed
	}
	var newest engine.Rev
	var millis int64
	_, err := fmt.Sscanf(text, "%d %d", &newest, &millis)
	if err != nil || rev > newest || millis <= committed.UnixMilli() {
		return committed
	}
	return time.UnixMilli(millis)
}

// settingUpkeep holds the fields of an Upkeep.
const settingUpkeep = "upkeep"

// Upkeep is the status of maintenance, that is, of trimming history and merging tables. For
// example, Trimmed tells how much dead data a sweep (a merge of all runs) would drop. It only
// decides when work is done. A wrong or missing value never changes what readers find, or which
// versions may be removed.
type Upkeep struct {
	SweptAt  int64      // the value of engine.Passed.Seen when the last sweep began
	Trimmed  int64      // bytes of history that were removed since then
	Trimming bool       // more history is ready to be removed
	Stalled  engine.Rev // if not 0, maintenance failed at this flushed revision, and waits for the next flush
}

// Upkeep returns the status of maintenance.
func (m *Manifest) Upkeep() (u Upkeep) {
	if text := m.Setting(settingUpkeep, ""); text != "" {
		_, _ = fmt.Sscanf(text, "%d %d %t %d", &u.SweptAt, &u.Trimmed, &u.Trimming, &u.Stalled) // any value is safe
	}
	return u
}

// UpdateUpkeep calls change with the status of maintenance, and stores the result.
func (m *Manifest) UpdateUpkeep(change func(*Upkeep)) {
	u := m.Upkeep()
	change(&u)
	text := ""
	if u != (Upkeep{}) {
		text = fmt.Sprintf("%d %d %t %d", u.SweptAt, u.Trimmed, u.Trimming, u.Stalled)
	}
	m.Set(settingUpkeep, text)
}
