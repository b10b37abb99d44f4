package recovery

import (
	"strings"

	"kvsh/engine/setting"
)

// An Answer says whether the writer of a transaction was told that it is committed.
type Answer string

// The answers are stored in repair.log, so they must never change.
const (
	Acknowledged      Answer = "had been acknowledged"
	NeverAcknowledged Answer = "never acknowledged"
	MaybeAcknowledged Answer = "may have been acknowledged"
)

// TornAnswer returns whether the first transaction of the torn tail had been acknowledged.
func (e *LogEnd) TornAnswer() Answer {
	switch {
	case e.isTailLeftover:
		return MaybeAcknowledged
	case e.Lost > e.End.Rev:
		return Acknowledged
	case e.Current || e.Man.Setting(setting.Fsync, setting.Always) == setting.Always:
		return NeverAcknowledged // MARK is exact, or a writer syncs before it answers
	}
	return MaybeAcknowledged
}

// ParseNote splits a note of repair.log into the reason and the answer. Older versions did not write the answer.
func ParseNote(note string) (reason string, answer Answer) {
	for _, answer := range []Answer{Acknowledged, NeverAcknowledged, MaybeAcknowledged} {
		if reason, ok := strings.CutSuffix(note, "; "+string(answer)); ok {
			return reason, answer
		}
	}
	return note, MaybeAcknowledged
}
