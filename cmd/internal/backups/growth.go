package backups

import (
	"fmt"
	"slices"
	"time"

	"kvsh/cmd/internal/message/notice"
	"kvsh/format"
)

// --keep prunes only the series of the database that is being saved. A database that starts in a
// new container for each deployment, with a new host name and no volume, begins a new series each
// time. No job prunes the earlier series, so the directory grows without bound. This file warns of
// that.
//
// It counts instances: an instance is one database directory at one host and path (instance.go).

const (
	// minInstancesLeftBehind is how many instances must have left files behind before kvsh warns. A
	// single move or a new machine leaves files too, and deserves no warning.
	minInstancesLeftBehind = 5

	// growthWarningInterval is the minimum time between two warnings about one database ID.
	growthWarningInterval = 7 * day
)

// warnOfGrowth warns if the database keeps leaving files behind that --keep may not prune. It
// checks only at the first save of an instance, because later saves leave nothing more behind. all
// holds the backups from before the run, and saved is the new snapshot.
func (r *jobRun) warnOfGrowth(all []Backup, saved Backup) {
	if r.Keep == nil || slices.ContainsFunc(all, func(b Backup) bool { return b.instance() == saved.instance() }) {
		return
	}
	left, instances := r.database.leftBehind(all)
	if instances < minInstancesLeftBehind || len(r.Keep.notKept(left)) == 0 {
		return
	}
	if last := saved.lastWarning(); time.Since(last) < growthWarningInterval && !isFuture(last) {
		return
	}

	text := fmt.Sprintf("snapshots are piling up: --keep may not prune %s from earlier hosts, paths or copies of this database. "+
		"Save from a fixed path and, in a container, with a fixed host name that is different for each deployment. To see the files",
		format.Plural(int64(len(left)), "file"))
	r.notices = append(r.notices, notice.Warning(text, notice.Run("snapshot", "ls", r.Dir)))
	_ = r.dir.withSystemPath(saved).recordWarning(time.Now()) // At worst, the warning is repeated.
}

// leftBehind returns the snapshots with the database ID of d that no job prunes any more, the latest
// first, and the number of their instances. Only instances that were in use one after another
// count, because concurrent ones may just save rarely.
func (d Database) leftBehind(all []Backup) (left Series, instances int) {
	// The candidates are the files in the database's own series that are exempt from pruning, and
	// the files in other series whose job has stopped.
	own := d.SeriesIn(all)
	guard := d.newPruneGuard(own)
	candidates := slices.DeleteFunc(slices.Clone(own), guard.mayPrune)
	for _, s := range allSeries(all) {
		lastRun := lastRuns(s, (*Backup).DatabaseID)[d.DatabaseID()]
		if isInactive(lastRun, waitForDirectory) {
			candidates = append(candidates, slices.DeleteFunc(s, func(b Backup) bool { return own.has(&b) })...)
		}
	}

	// If the database has saved from this host and path before, this run adds nothing to the files
	// from elsewhere. Then only the files from here that are outside its series count.
	hasSavedHere := slices.ContainsFunc(all, d.isAtLocationOf)
	t := timelineOf(all, Database{})
	seen := make(map[instance]bool)
	for _, b := range latestSavedFirst(candidates) {
		if b.Name == "" || b.isEncodedByUser() || t.isConcurrentWithSeries(left, &b) {
			continue
		}
		if isInactive(t.periodOf(&b).end, waitForDirectory) && (!hasSavedHere || (d.isAtLocationOf(b) && !own.has(&b))) {
			left = append(left, b)
			seen[b.instance()] = true
		}
	}
	return left, len(seen)
}
