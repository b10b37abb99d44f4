package manifest

import (
	"slices"

	"kvsh/engine/setting"
)

// Besides the user's settings, such as fsync, MANIFEST has hidden settings, in which the engine
// keeps its own state. Users do not see them, and a release preserves those that it does not know.
//
// When a database is copied or rewritten, some settings must be left behind. A setting may be wrong
// for the new copy, or may reveal a key that was meant to be erased. The variable scopes lists
// where each setting is carried over.

// A Scope is a bit set of the kinds of copy to which a setting is carried over.
type Scope uint8

const (
	InSnapshot   Scope = 1 << iota // a snapshot file, and a database that is restored from it
	InReplica                      // the full copy with which the command send begins a replica
	InClone                        // the temporary copy on which the command try runs
	AfterErasure                   // the database after forget or compact --keep 0s

	everywhere = InSnapshot | InReplica | InClone | AfterErasure
)

// scopes has a row for every setting. The hidden settings of other packages appear as string
// literals. A scope of 0 means that the setting is never carried over.
var scopes = [...]struct {
	name  string
	scope Scope
}{
	{setting.Fsync, everywhere},
	{setting.Keep, everywhere},

	// These settings are only optimizations, and may name a key that has since been deleted.
	{settingDeadRange, InClone},
	{"digest.next", 0},

	// These settings are valid for only one copy. A new copy gets its own values.
	{"digest", AfterErasure},
	{settingGapless, AfterErasure},
	{settingSyncID, AfterErasure},
	{settingInit, InClone | AfterErasure},

	// A backup of a replica can be restored and written to, so it lacks the replica's role.
	{setting.Replica, InClone | AfterErasure},
	{SettingSender, InClone | AfterErasure},
	{"replica.behind", InClone | AfterErasure},
	{"replica.compared", InClone | AfterErasure},
	{"replica.first", InClone | AfterErasure},
	{"replica.forgotten", InClone | AfterErasure},

	// Readers need these settings to tell unknown data from absent data. A snapshot gets only the
	// gaps and erasures of its own revisions. An erasure names its key until the history is trimmed.
	{settingErased, everywhere},
	{settingGaps, everywhere},
	{settingLossMarks, everywhere},
	{settingRepairSources, InReplica | InClone | AfterErasure},

	// These settings say where the data comes from.
	{settingPlace, everywhere},
	{settingLocation, everywhere},
	{settingRestored, everywhere},
	{settingFallback, everywhere},
	{settingDiscarded, everywhere},
	{settingForks, everywhere},

	// These settings are the state of retention and maintenance.
	{settingPassed, everywhere},
	{settingPurged, everywhere},
	{settingTrimmed, everywhere},
	{settingUpkeep, everywhere},
}

// SettingsFor returns a copy of the settings that are carried over to any of the places in scope.
// It includes unknown settings, which another release has written.
func (m *Manifest) SettingsFor(scope Scope) []Setting {
	return slices.DeleteFunc(slices.Clone(m.Settings), func(s Setting) bool {
		for _, row := range scopes {
			if row.name == s.Name {
				return row.scope&scope == 0
			}
		}
		return false
	})
}
