package manifest

import (
	"fmt"
	"strings"

	"kvsh/engine"
)

// After a repair with loss, a database may lack keys that nobody has deleted. A later repair that
// uses its backup must not take those keys for deleted. So each such repair leaves a permanent mark
// in MANIFEST. An engine.Gap would not do, because it is dropped when its history is trimmed.

// settingLossMarks has a word for each LossMark, for example "5c01e2a7:2-7 90bb13f0:41-96". Every
// release copies it into its snapshots, and from there into restored databases and replicas.
const settingLossMarks = "repair.losses"

const lossMarkFormat = "%08x:%d-%d"

// A LossMark records a repair with loss.
type LossMark struct {
	ID          uint32     // the lower half of the copy ID (Identity.Copy) that the repair created
	First, Last engine.Rev // the lost writes are from these revisions; see IsEmpty
}

// IsEmpty reports whether the range of revisions is empty. The repair has then left an exact state,
// and has lost only settings, history or any transactions after Last.
func (mark LossMark) IsEmpty() bool { return mark.First == mark.Last+1 }

// LossMarks returns the marks of the database and of the copies that it descends from.
func (m *Manifest) LossMarks() (marks []LossMark) {
	for word := range strings.FieldsSeq(m.Setting(settingLossMarks, "")) {
		var mark LossMark
		// Ignore the error, because a word that cannot be parsed still marks a loss.
		_, _ = fmt.Sscanf(word, lossMarkFormat, &mark.ID, &mark.First, &mark.Last)
		marks = append(marks, mark)
	}
	return marks
}

// AddLossMark records that the repair that is creating m has lost writes from revision first up to
// m.Flushed.Rev. m must already have its new identity.
func (m *Manifest) AddLossMark(first engine.Rev) {
	word := fmt.Sprintf(lossMarkFormat, uint32(m.Ident.Copy), first, m.Flushed.Rev)
	m.Set(settingLossMarks, strings.TrimSpace(m.Setting(settingLossMarks, "")+" "+word))
}
