package manifest

import (
	"fmt"
	"strings"
	"time"

	"kvsh/engine"
)

// The repair of a damaged database may lose part of its history. It writes an empty record, a
// placeholder, in place of each lost one, and lists the affected revisions as gaps (engine.Gap).
// Two hidden settings of MANIFEST are about gaps:
//
//   - settingGaps lists the known gaps. Older releases did not record them, so readers also search
//     the log for placeholders.
//   - settingGapless says how far that search has come without finding any, so that it need not be
//     repeated.

// settingGaps holds a list such as "log:2-3,state:2-7,end:7-7". The kinds are:
//
//	log       the records are lost
//	state     the states may lack changes (Gap.Inexact)
//	end       later transactions may be lost (Gap.OpenEnd)
//	unproven  the states rely on a doubtful snapshot (Gap.Unproven)
const settingGaps = "repair.gaps"

// RebuiltBefore returns an upper bound on the time at which the database was created or last
// repaired. It adds a second because Ident.Created is rounded down to a second.
func (m *Manifest) RebuiltBefore() time.Time { return m.Ident.Created.Add(time.Second) }

// Gaps returns the gaps that repairs have recorded. Older releases did not record them.
func (m *Manifest) Gaps() []engine.Gap { return parseGaps(m.Setting(settingGaps, "")) }

// parseGaps parses a value of settingGaps, and skips malformed items.
func parseGaps(text string) []engine.Gap {
	var gaps []engine.Gap
	for field := range strings.SplitSeq(text, ",") {
		kind, revs, _ := strings.Cut(field, ":")
		gap := engine.Gap{OpenEnd: kind == "end", Unproven: kind == "unproven"}
		gap.Inexact = kind == "state" || gap.OpenEnd || gap.Unproven
		if _, err := fmt.Sscanf(revs, "%d-%d", &gap.First, &gap.Last); err == nil {
			gaps = append(gaps, gap)
		}
	}
	return gaps
}

// SetGaps records gaps. It leaves out those that end before the kept history.
func (m *Manifest) SetGaps(gaps []engine.Gap) {
	var fields []string
	for _, gap := range gaps {
		kind := "log"
		switch {
		case gap.OpenEnd:
			kind = "end"
		case gap.Unproven:
			kind = "unproven"
		case gap.Inexact:
			kind = "state"
		}
		if gap.Last >= m.FirstReadable() {
			fields = append(fields, fmt.Sprintf("%s:%d-%d", kind, gap.First, gap.Last))
		}
	}
	m.Set(settingGaps, strings.Join(fields, ","))
}

// settingGapless holds the ID of a copy (Identity.Copy), and the revision up to which the history
// of that copy is known to have no placeholder.
//
// A repair keeps the setting, although it may turn any record into a placeholder. That is safe
// because a repair also changes the copy ID, and Gapless ignores the value of another copy.
const settingGapless = "gapless"

const gaplessFormat = "%x %d"

// Gapless returns the revision up to which the kept history was read without finding a placeholder
// for a lost record. It returns 0 if nothing is known about this copy.
func (m *Manifest) Gapless() (upTo engine.Rev) {
	var ofCopy uint64
	_, err := fmt.Sscanf(m.Setting(settingGapless, ""), gaplessFormat, &ofCopy, &upTo)
	if err != nil || ofCopy != m.Ident.Copy {
		return 0
	}
	return upTo
}

// SetGapless records that every kept record up to a revision was read, and that none of them is a
// placeholder. The revision 0 removes the setting. m must have its final identity.
func (m *Manifest) SetGapless(upTo engine.Rev) {
	value := ""
	if upTo != 0 {
		value = fmt.Sprintf(gaplessFormat, m.Ident.Copy, upTo)
	}
	m.Set(settingGapless, value)
}
