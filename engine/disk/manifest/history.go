package manifest

import (
	"fmt"

	"kvsh/engine"
)

// settingTrimmed is a hidden setting that distinguishes history that was trimmed on purpose from
// history that a restore or a repair has cut off. It holds the value of historyStart at the last
// call of MarkTrimmed. If the history begins anywhere else, it does not count as trimmed. Older
// releases preserve the setting unchanged.
const settingTrimmed = "trimmed"

// historyStart identifies the point at which the kept history begins, by its revision and stamp.
func (m *Manifest) historyStart() string {
	return fmt.Sprintf("%d %d", uint64(m.HistoryFrom), uint64(m.HistoryStamp))
}

// MarkTrimmed records that the history before HistoryFrom was removed on purpose.
func (m *Manifest) MarkTrimmed() { m.Set(settingTrimmed, m.historyStart()) }

// A History summarizes the kept history of a database or a snapshot, so that backups can be compared without reading them. It is
// zero for a snapshot that holds only a state.
type History struct {
	From      engine.Rev   // the first revision whose changes are kept
	Stamp     engine.Stamp // the commit time of the revision before From
	Copy      uint64       // the copy ID, which forget and repair change even if they add no revision
	IsTrimmed bool         // the history begins at From because of retention or compact, not a restore or a repair

	gaps string // the value of settingGaps
}

// History returns the summary of the kept history.
func (m *Manifest) History() History {
	return History{
		From: m.HistoryFrom, Stamp: m.HistoryStamp, Copy: m.Ident.Copy,
		IsTrimmed: m.Setting(settingTrimmed, "") == m.historyStart(),
		gaps:      m.Setting(settingGaps, ""),
	}
}

// Gaps returns the gaps that repairs have recorded in the history.
func (h History) Gaps() []engine.Gap { return parseGaps(h.gaps) }

const historyFormat = "%d.%d.%x.%t.%s"

// String encodes h as one word, for ParseHistory.
func (h History) String() string {
	return fmt.Sprintf(historyFormat, uint64(h.From), uint64(h.Stamp), h.Copy, h.IsTrimmed, h.gaps)
}

// ParseHistory parses the result of History.String. It reports no error, so a caller that must
// reject other text compares it with the result's String.
func ParseHistory(text string) (h History) {
	// Sscanf fails on the last field if there are no gaps, which is the usual case.
	_, _ = fmt.Sscanf(text, historyFormat, &h.From, &h.Stamp, &h.Copy, &h.IsTrimmed, &h.gaps)
	return h
}
