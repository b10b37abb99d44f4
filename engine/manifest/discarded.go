package manifest

import (
	"fmt"
	"strings"

	"kvsh/engine"
)

// settingDiscarded is a hidden setting with a word for each restore that has led to the state of a
// database, oldest first. A word has the stamp of the snapshot and a stamp for the restore itself.
// The database lacks every commit between the two. Snapshots carry the setting along, so it
// outlives the next restore, unlike a Restore.
const (
	settingDiscarded = "restored.discarded"
	discardedFormat  = "%d-%d"

	// maxDiscarded bounds the setting of a database that is restored at every start.
	maxDiscarded = 16
)

// AddDiscarded records that a restore leaves out the commits between two stamps.
func (m *Manifest) AddDiscarded(after, before engine.Stamp) {
	words := strings.Fields(m.Setting(settingDiscarded, ""))
	words = append(words, fmt.Sprintf(discardedFormat, uint64(after), uint64(before)))
	words = words[max(len(words)-maxDiscarded, 0):]
	m.Set(settingDiscarded, strings.Join(words, " "))
}

// HasDiscarded reports whether a restore is known to have left the commit with the given stamp out
// of a database.
func (m *Manifest) HasDiscarded(stamp engine.Stamp) bool {
	for word := range strings.FieldsSeq(m.Setting(settingDiscarded, "")) {
		var after, before engine.Stamp
		if _, err := fmt.Sscanf(word, discardedFormat, &after, &before); err != nil {
			continue
		}
		if after < stamp && stamp < before {
			return true
		}
	}
	return false
}
