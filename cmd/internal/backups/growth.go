package backups

import (
	"fmt"
	"slices"
	"time"

	"kvsh/cmd/internal/notice"
	"kvsh/format"
)

const (
	// A move or a new machine leaves some files behind once. That deserves no warning until it has happened this often.
	minInstancesLeftBehind = 5

	growthWarningInterval = 7 * day
)

// warnOfGrowth warns if the database keeps leaving files behind that --keep may not prune. That can
// only happen when an instance saves for the first time. all holds the backups from before the run.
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
	_ = r.dir.withSystemPath(saved).recordWarning(time.Now()) // at worst, the warning is repeated
}

// leftBehind returns the snapshots with the database ID of d that no job prunes any more, the latest
// first, and the number of their instances. Only instances that were in use one after another
// count, because concurrent ones may just save rarely.
func (d Database) leftBehind(all []Backup) (left Series, instances int) {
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
	// from elsewhere.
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
