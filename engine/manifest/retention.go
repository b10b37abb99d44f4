package manifest

import (
	"fmt"
	"time"

	"kvsh/engine"
)

// settingPassed is a setting in MANIFEST that users do not see: the fields of an engine.Passed, for the commits that are in
// the tables. Version 0.1.0 keeps it as it is.
const settingPassed = "passed"

// Passed returns the lower bound on the real time that the commits in the tables prove.
func (m *Manifest) Passed() (p engine.Passed) {
	_, _ = fmt.Sscanf(m.Setting(settingPassed, ""), "%d %d %d", &p.Until, &p.Seen, &p.Doubt) // without the setting, nothing is certain
	return p
}

// SetPassed stores what Passed returns.
func (m *Manifest) SetPassed(p engine.Passed) {
	text := fmt.Sprintf("%d %d", p.Until, p.Seen)
	if p.Doubt != 0 {
		text += fmt.Sprintf(" %d", p.Doubt)
	}
	m.Set(settingPassed, text)
}

// settingPurged is a setting in MANIFEST that users do not see: the arguments of SetPurged. Older releases keep it as it is.
const settingPurged = "purged"

// SetPurged records a purge, which is a compaction that keeps no history (compact --keep 0s). It
// allows merges to erase the values that had expired at a time, even though the states up to the
// revision newest included them when they were committed.
func (m *Manifest) SetPurged(newest engine.Rev, at time.Time) {
	m.Set(settingPurged, fmt.Sprintf("%d %d", newest, at.UnixMilli()))
}

// ExpiryTime returns the time that decides which keys have expired in the state of a revision. That is the date of its commit,
// unless a purge has erased values that expired later.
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

// settingUpkeep is a setting in MANIFEST that users do not see: the fields of an Upkeep. Older versions keep it as it is.
const settingUpkeep = "upkeep"

// Upkeep is the status of maintenance, that is, of trimming history and merging tables. For
// example, Trimmed tells how much dead data a sweep (a merge of all runs) would drop. It only
// decides when work is done. A wrong or missing value never changes what readers find, or which
// versions may be removed.
type Upkeep struct {
	SweptAt  int64      // engine.Passed.Seen when the last merge of all runs began
	Trimmed  int64      // bytes of history that were removed since then
	Trimming bool       // more history is ready to be removed
	Stalled  engine.Rev // maintenance has failed at this flushed revision, and waits for the next flush; 0: it has not
}

// Upkeep returns the status of maintenance.
func (m *Manifest) Upkeep() (u Upkeep) {
	if text := m.Setting(settingUpkeep, ""); text != "" {
		_, _ = fmt.Sscanf(text, "%d %d %t %d", &u.SweptAt, &u.Trimmed, &u.Trimming, &u.Stalled) // any value is safe
	}
	return u
}

// UpdateUpkeep changes what Upkeep returns.
func (m *Manifest) UpdateUpkeep(change func(*Upkeep)) {
	u := m.Upkeep()
	change(&u)
	text := ""
	if u != (Upkeep{}) {
		text = fmt.Sprintf("%d %d %t %d", u.SweptAt, u.Trimmed, u.Trimming, u.Stalled)
	}
	m.Set(settingUpkeep, text)
}
