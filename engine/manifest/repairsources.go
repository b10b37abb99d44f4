package manifest

import (
	"fmt"
	"strings"

	"kvsh/engine"
)

// settingRepairSources is a setting in MANIFEST that users do not see. It has a word for each RepairSource of the last repair.
// Older releases keep it as it is.
const (
	settingRepairSources = "repair.sources"
	repairSourceFormat   = "%d.%d.%t"
)

// A RepairSource is the last commit of a copy whose values a repair has taken. A replica that still ends with this commit has no
// current value that the repair has lost, whatever the gaps suggest.
type RepairSource struct {
	Rev   engine.Rev
	Stamp engine.Stamp

	// CanContinue means that the records after Rev, including the placeholders for lost ones, lead from the state of that copy to
	// the repaired state. Otherwise a replica needs a full copy.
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

// SetRepairSources stores what RepairSources returns.
func (m *Manifest) SetRepairSources(sources []RepairSource) {
	var words []string
	for _, s := range sources {
		words = append(words, fmt.Sprintf(repairSourceFormat, uint64(s.Rev), uint64(s.Stamp), s.CanContinue))
	}
	m.Set(settingRepairSources, strings.Join(words, " "))
}
