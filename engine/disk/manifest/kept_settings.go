package manifest

import (
	"time"

	"kvsh/engine/setting"
)

// KeepSettingsOf prepares m, which has the settings of a snapshot, to replace the database whose
// manifest is old. Going back to older data must not weaken how that data is protected, so fsync and
// history.keep stay as they are in old. The setting replica is not kept, because a restore is a
// write.
//
// There is one exception. If nobody has chosen history.keep in old, a longer value in the snapshot
// applies. A job may have begun a new database in place of a lost one, for example.
func (m *Manifest) KeepSettingsOf(old *Manifest) {
	m.Set(setting.Fsync, old.Setting(setting.Fsync, ""))

	current := old.Setting(setting.Keep, "")
	isChosen := current != "" && current != setting.StoredFeedKeep
	if isChosen || m.keepSpan() < old.keepSpan() {
		m.Set(setting.Keep, current)
	}
}

// keepSpan returns the setting history.keep as a duration, or 0 if it is invalid.
func (m *Manifest) keepSpan() time.Duration {
	keep, _ := setting.ParseKeep(m.Setting(setting.Keep, setting.DefaultKeep))
	return keep
}
