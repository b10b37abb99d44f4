package backup

import (
	"fmt"
	"strings"

	"kvsh/engine"
	"kvsh/engine/manifest"
)

// settingDiscarded is a hidden setting with a word for each restore that has led to the state of a
// database, oldest first. A word has the stamp of the snapshot and a stamp for the restore itself.
// The database lacks every commit between the two. Snapshots carry the setting along, so it
// outlives the next restore, unlike a manifest.Restore.
const (
	settingDiscarded = "restored.discarded"
	discardedFormat  = "%d-%d"

	// maxDiscarded bounds the setting of a database that is restored at every start.
	maxDiscarded = 16
)

// addDiscarded records that a restore leaves out the commits between two stamps.
func addDiscarded(man *manifest.Manifest, after, before engine.Stamp) {
	words := strings.Fields(man.Setting(settingDiscarded, ""))
	words = append(words, fmt.Sprintf(discardedFormat, uint64(after), uint64(before)))
	words = words[max(len(words)-maxDiscarded, 0):]
	man.Set(settingDiscarded, strings.Join(words, " "))
}

// HasDiscarded reports whether a restore is known to have left the commit with the given stamp out
// of a database. It is for kvsh itself, which keeps the backups of such commits.
func HasDiscarded(man *manifest.Manifest, stamp engine.Stamp) bool {
	for word := range strings.FieldsSeq(man.Setting(settingDiscarded, "")) {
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
