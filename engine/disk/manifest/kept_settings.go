package manifest

import "kvsh/engine/setting"

// KeepSettingsOf prepares m, which has the settings of a snapshot, to replace the database whose
// manifest is old. The settings that the user has set there stay, because going back to older data
// must not undo a later choice of how to protect it.
//
// A manifest does not store a default, so a setting that the user has reset since the snapshot
// looks like one that was never set. The snapshot of the same database therefore cannot make a
// setting weaker than its default. The setting replica is not kept, because a restore is a write.
func (m *Manifest) KeepSettingsOf(old *Manifest) {
	isSameDatabase := old.Ident.ID == m.Ident.ID

	// Every value of fsync that is stored is weaker than the default.
	if fsync := old.Setting(setting.Fsync, ""); fsync != "" || isSameDatabase {
		m.Set(setting.Fsync, fsync)
	}

	current, saved := old.Setting(setting.Keep, ""), m.Setting(setting.Keep, "")
	switch {
	case current == setting.StoredFeedKeep && saved != "" && !isSameDatabase:
		// The job of a lost feed has begun a new database, whose retention nobody has chosen.
	case current != "", isSameDatabase && isBelowDefaultKeep(saved):
		m.Set(setting.Keep, current)
	}
}

// isBelowDefaultKeep reports whether a stored value of history.keep is shorter than the default.
func isBelowDefaultKeep(stored string) bool {
	keep, err := setting.ParseKeep(stored)
	return err == nil && keep < setting.DefaultKeepSpan
}
