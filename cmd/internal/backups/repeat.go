package backups

import (
	"time"

	"kvsh/cmd/internal/dbpath"
)

// A run normally saves nothing if the database has not changed. This file has the exceptions, in
// which it saves a repeat: a new file with the same content. For a nightly job without --keep, and
// a database that last changed on Sunday:
//
//	after the run on   the directory has the files of
//	Monday             Monday
//	Tuesday            Monday and Tuesday
//	Wednesday          Monday and Wednesday

// repeatAfter is the age at which a job without --keep saves an unchanged database again. It is a
// little less than a day, so that a nightly job does so at each run.
const repeatAfter = 20 * time.Hour

// needsRepeat reports whether the run must save a repeat of unchanged, which is up to date. all
// holds the snapshots in the directory.
func (r *jobRun) needsRepeat(unchanged Backup, all []Backup) bool {
	// The copy of a snapshot keeps its date, so a repeat would be no more recent.
	if dbpath.IsSnapshot(r.Path) {
		return false
	}

	// Without --keep, the user may prune by age, as with find -mtime. That would delete the only
	// backup of an idle database. To touch the file instead would upset rclone --immutable.
	if r.Keep == nil && time.Since(unchanged.Created) >= repeatAfter {
		return true
	}

	// If the latest file is of a database that had replaced this one, restore --latest must learn
	// that the user has put this one back, or has chosen it by a restore.
	latest := filter(latestSavedFirst(all), r.database.hasPathOf)
	if len(latest) == 0 || isFuture(latest[0].Created) {
		return false
	}
	isOwn := r.database.hasDatabaseID(latest[0]) && sameRestore(&r.database.Backup, &latest[0])
	return !isOwn && lifeOf(latest[0], all).predecessor != nil
}

// removeEarlierRepeats removes the files that a new repeat of unchanged makes needless. The first
// file with that content is not among them, so an idle database has two files.
//
// The user has not asked for a removal, so it is no error if the directory only accepts new files.
func (r *jobRun) removeEarlierRepeats(unchanged Backup) {
	if r.ReadOnly {
		return
	}
	sameContent := filter(latestSavedFirst(r.series), func(b Backup) bool {
		hasSameState := b.Rev == unchanged.Rev && b.Stamp == unchanged.Stamp && b.hasSameHistory(&unchanged)
		isOfThisJob := sameDirectory(&r.database.Backup, &b) && r.database.hasPathOf(b) && !r.database.isManagedByUser(b)
		return isOfThisJob && hasSameState && r.hasCurrentSettings(b) && !r.database.repairHasLostStateOf(b)
	})

	pruneErr := r.pruneErr
	r.remove(sameContent[:max(len(sameContent)-1, 0)])
	r.pruneErr = pruneErr
}
