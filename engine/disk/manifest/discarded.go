package manifest

import (
	"fmt"
	"strings"
	"time"

	"kvsh/engine"
)

// A restore takes a database back to a snapshot, and so discards the commits that were made after
// the snapshot. Backups of those commits may still exist. To recognize them, MANIFEST records the
// range of commit timestamps (engine.Stamp) that each restore has discarded.
//
// For example, restoring a snapshot with the stamp 100 at the stamp 250 adds the word "100-250".
// The database lacks every commit that is strictly between the two.

const (
	// settingDiscarded is a hidden setting with one such word for each restore, oldest first.
	// Snapshots include it, so it survives the next restore, whereas a Restore describes only the
	// latest one.
	settingDiscarded = "restored.discarded"
	discardedFormat  = "%d-%d"

	// maxDiscarded is the number of words that are kept. Without a limit, the setting would grow
	// forever in a database that is restored at every start.
	maxDiscarded = 16
)

// AddDiscarded records that a restore leaves out the commits between two stamps, both exclusive.
func (m *Manifest) AddDiscarded(after, before engine.Stamp) {
	words := strings.Fields(m.Setting(settingDiscarded, ""))
	words = append(words, fmt.Sprintf(discardedFormat, uint64(after), uint64(before)))
	words = words[max(len(words)-maxDiscarded, 0):]
	m.Set(settingDiscarded, strings.Join(words, " "))
}

// discarded yields the two stamps of each restore.
func (m *Manifest) discarded(yield func(after, before engine.Stamp) bool) {
	for word := range strings.FieldsSeq(m.Setting(settingDiscarded, "")) {
		var after, before engine.Stamp
		if _, err := fmt.Sscanf(word, discardedFormat, &after, &before); err == nil && !yield(after, before) {
			return
		}
	}
}

// HasDiscarded reports whether a restore is known to have left the commit with the given stamp out
// of a database.
func (m *Manifest) HasDiscarded(stamp engine.Stamp) bool {
	for after, before := range m.discarded {
		if after < stamp && stamp < before {
			return true
		}
	}
	return false
}

// TrimBefore returns the time up to which the history is older than keep at the time now. History
// does not age between the last commit of a snapshot and its restore. These pauses are not added
// up, or a database that is restored every day would keep its history for ever.
func (m *Manifest) TrimBefore(now time.Time, keep time.Duration) time.Time {
	limit := now.Add(-keep)
	earliest := limit
	for saved, restored := range m.discarded {
		if !limit.Before(restored.Time()) {
			continue
		}
		sinceRestore := max(now.Sub(restored.Time()), 0)
		if paused := saved.Time().Add(sinceRestore - keep); paused.Before(earliest) {
			earliest = paused
		}
	}
	return earliest
}
