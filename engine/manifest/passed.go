package manifest

import (
	"fmt"

	"kvsh/engine"
)

// settingPassed is a setting in MANIFEST that users do not see: the fields of an engine.Passed, for the commits that are in
// the tables. Version 0.1.0 keeps it as it is.
const settingPassed = "passed"

// Passed returns which time has passed, as far as the commits in the tables prove it.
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

// settingClockSteps is a setting in MANIFEST that users do not see. Older releases keep it as it is.
const settingClockSteps = "clock.steps"

// ClockSteps returns the summary of the steps of the clock in the trimmed history. See engine.Timeline.Summary.
func (m *Manifest) ClockSteps() string { return m.Setting(settingClockSteps, "") }
