package recovery

import (
	"strings"

	"kvsh/engine/setting"
)

// An Answer says whether a transaction that recovery removes from the log was acknowledged, that
// is, whether its writer was told that it is committed. It tells the user whether the removal has
// lost a write that somebody relies on.
type Answer string

// The answers are stored in repair.log, so they must never change.
const (
	Acknowledged      Answer = "had been acknowledged"
	NeverAcknowledged Answer = "never acknowledged"
	MaybeAcknowledged Answer = "may have been acknowledged"
)

// TornAnswer returns whether the first transaction of the torn tail, the bytes after the last good
// record, had been acknowledged.
func (e *LogEnd) TornAnswer() Answer {
	switch {
	case e.isTailLeftover:
		// The tail comes from a newer state of the database, which was overwritten with an older
		// copy.
		return MaybeAcknowledged
	case e.Lost > e.End.Rev:
		// MARK points past the end of the log.
		return Acknowledged
	case e.Current || e.Man.Setting(setting.Fsync, setting.Always) == setting.Always:
		// Either MARK is exact and does not cover the tail, or writers sync before they
		// acknowledge, so that an acknowledged record could not have been torn.
		return NeverAcknowledged
	}
	return MaybeAcknowledged
}

// ParseNote splits a note of repair.log, which has the form "REASON; ANSWER". Older versions did
// not write the answer, so a note without one gives MaybeAcknowledged.
func ParseNote(note string) (reason string, answer Answer) {
	for _, answer := range []Answer{Acknowledged, NeverAcknowledged, MaybeAcknowledged} {
		if reason, ok := strings.CutSuffix(note, "; "+string(answer)); ok {
			return reason, answer
		}
	}
	return note, MaybeAcknowledged
}
