package manifest

import (
	"fmt"

	"kvsh/engine"
)

// settingTrimmed is a setting in MANIFEST that users do not see: the historyStart that TrimHistory last left. If the history
// begins anywhere else, the earlier part was not removed on purpose. Older releases keep the setting as it is.
const settingTrimmed = "trimmed"

func (m *Manifest) historyStart() string {
	return fmt.Sprintf("%d %d", uint64(m.HistoryFrom), uint64(m.HistoryStamp))
}

// MarkTrimmed records that the history before HistoryFrom was removed on purpose.
func (m *Manifest) MarkTrimmed() { m.Set(settingTrimmed, m.historyStart()) }

// A History summarizes the kept history of a database or a snapshot, so that backups can be compared without reading them. It is
// zero for a snapshot that holds only a state.
type History struct {
	From      engine.Rev   // the first revision whose changes are kept
	Stamp     engine.Stamp // of the revision before From
	Copy      uint64       // the number of the copy, which forget and repair change even if they make no revision
	IsTrimmed bool         // retention or compact has made the history begin at From, and not a restore or a repair

	gaps string // as in settingGaps
}

// History returns the summary of the kept history.
func (m *Manifest) History() History {
	return History{
		From: m.HistoryFrom, Stamp: m.HistoryStamp, Copy: m.Ident.Copy,
		IsTrimmed: m.Setting(settingTrimmed, "") == m.historyStart(),
		gaps:      m.Setting(settingGaps, ""),
	}
}

// Gaps returns what repairs have lost of the history.
func (h History) Gaps() []engine.Gap { return parseGaps(h.gaps) }

const historyFormat = "%d.%d.%x.%t.%s"

// String returns the fields as one word.
func (h History) String() string {
	return fmt.Sprintf(historyFormat, uint64(h.From), uint64(h.Stamp), h.Copy, h.IsTrimmed, h.gaps)
}

// ParseHistory parses the result of History.String. To detect other text, format the result again.
func ParseHistory(text string) (h History) {
	_, _ = fmt.Sscanf(text, historyFormat, &h.From, &h.Stamp, &h.Copy, &h.IsTrimmed, &h.gaps) // usually there are no gaps
	return h
}
