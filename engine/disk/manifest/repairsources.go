package manifest

import (
	"fmt"
	"strings"

	"kvsh/engine"
)

// settingRepairSources is a hidden setting with a word for each RepairSource of the last repair.
const (
	settingRepairSources = "repair.sources"
	repairSourceFormat   = "%d.%d.%t"
)

// A RepairSource identifies a backup or a replica from which a repair has taken values. It consists
// of the revision and the timestamp of that copy's last commit.
//
// Replication uses it after a repair that has left gaps in the history. The gaps suggest that a
// replica may have values that the repair has lost. But if a replica still ends with this commit,
// the repair has lost none of that replica's current values.
type RepairSource struct {
	Rev   engine.Rev
	Stamp engine.Stamp

	// CanContinue means that such a replica can catch up from the log: the records after Rev,
	// including the empty placeholders for lost records, lead from its state to the repaired state.
	// Otherwise it needs a full copy.
	CanContinue bool
}

// RepairSources returns the sources of the last repair, if it left gaps.
func (m *Manifest) RepairSources() (sources []RepairSource) {
	for word := range strings.FieldsSeq(m.Setting(settingRepairSources, "")) {
		var s RepairSource
		if _, err := fmt.Sscanf(word, repairSourceFormat, &s.Rev, &s.Stamp, &s.CanContinue); err == nil {
			sources = append(sources, s)
		}
	}
	return sources
}

// SetRepairSources replaces the recorded sources. An empty list removes the setting.
func (m *Manifest) SetRepairSources(sources []RepairSource) {
	var words []string
	for _, s := range sources {
		words = append(words, fmt.Sprintf(repairSourceFormat, uint64(s.Rev), uint64(s.Stamp), s.CanContinue))
	}
	m.Set(settingRepairSources, strings.Join(words, " "))
}
