package backups

import (
	"fmt"
	"maps"
	"slices"
	"time"
)

// A firstSave describes the first snapshot that a database directory has saved. It shows how long
// the directory has been in use (prune.go), and with how many keys a database began
// (succession.go). --keep soon removes that snapshot, so a run records it in the last-run file.
// Without that record, the oldest remaining snapshot has to do.
type firstSave struct {
	directory string // as the last-run file spells it; begins with the database ID
	keys      int64  // may be UnknownKeys
	time      time.Time
}

const firstSavePrefix = "first "

func (f firstSave) line() string {
	return fmt.Sprintf("%s%s %d %s", firstSavePrefix, f.directory, f.keys, f.time.UTC().Format(time.RFC3339Nano))
}

// parseFirstSave parses the result of firstSave.line for a directory with the given database ID.
func parseFirstSave(line, databaseID string) (f firstSave, ok bool) {
	var rest, when string
	if _, err := fmt.Sscanf(line, firstSavePrefix+databaseID+"%s %d %s", &rest, &f.keys, &when); err != nil {
		return f, false
	}
	saved, err := time.Parse(time.RFC3339Nano, when)
	f.directory, f.time = databaseID+rest, saved
	return f, err == nil
}

// firstSaves holds the first saves of the directories of one database, by firstSave.directory.
type firstSaves map[string]firstSave

// firstSavesOf returns the first saves that some snapshots of one database show, and those in their
// last-run files. The latter may include directories without a snapshot.
func firstSavesOf(saved []Backup) firstSaves {
	firsts := make(firstSaves)
	isRead := make(map[string]bool) // by last-run file
	for _, b := range saved {
		firsts.add(firstSave{directory: directoryOf(&b).String(), keys: b.Keys, time: b.Created})
		if b.Name == "" || isRead[b.lastRunFile()] {
			continue
		}
		isRead[b.lastRunFile()] = true
		for _, line := range b.lastRunLines() {
			if recorded, ok := parseFirstSave(line, b.DatabaseID()); ok {
				firsts.add(recorded)
			}
		}
	}
	return firsts
}

// add adds a save, unless an earlier one of its directory is known.
func (firsts firstSaves) add(f firstSave) {
	if known, ok := firsts[f.directory]; !ok || f.time.Before(known.time) {
		firsts[f.directory] = f
	}
}

// earliest returns the first save of the database. firsts must not be empty.
func (firsts firstSaves) earliest() firstSave {
	return slices.MinFunc(slices.Collect(maps.Values(firsts)), func(a, b firstSave) int { return a.time.Compare(b.time) })
}

// recordFirstSaves records the first save of each directory among saved, which are the snapshots
// with the database ID of b. It forgets the other directories of the database, except the first.
func (b *Backup) recordFirstSaves(saved []Backup) error {
	if len(saved) == 0 {
		return nil
	}
	firsts := firstSavesOf(saved)
	lines := []string{firsts.earliest().line()}
	for _, other := range saved {
		lines = append(lines, firsts[directoryOf(&other).String()].line())
	}
	return b.updateLines(firstSavePrefix+b.DatabaseID(), lines)
}
