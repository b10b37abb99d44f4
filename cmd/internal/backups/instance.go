package backups

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"time"

	"kvsh/engine"
	"kvsh/engine/disk/manifest"
)

// Two copies of a database can save snapshots that look alike. Often only their timing shows
// whether one copy replaced the other, or both ran side by side. So this file reconstructs a
// timeline of when each instance (a database directory at one host and path) was in use, from its
// backup runs:
//
//	             Mon  Tue  Wed  Thu  Fri  Sat
//	instance A    x    x    x
//	instance B                   x    x         may be A after a move or a restore
//	instance C         x    x    x    x    x    concurrent with A and with B
//
// Concurrent instances never share a Series, which is the list of one database's backups. The
// timeline ignores the times that can only come from a wrong clock.

// An instance is one database directory at one host and path. A database that is moved, renamed or
// restored as a new database goes from one instance to the next. Two instances that were in use at
// the same time are concurrent: they hold two databases, however alike they look.
//
// For example, /srv/app.kv on the host web1 is one instance. If it is lost and then restored to the
// same path, the new directory is another instance. After restore --replace, it is normally still
// the same instance; see manifest.Manifest.Replace.
type instance struct {
	copyID   string            // the Source of its snapshots
	dirID    manifest.Place    // identifies the directory on its disk
	location manifest.Location // the host and the path
}

func (b *Backup) instance() instance {
	dirID := b.Place

	// On FAT and network file systems, the inode number may change with every mount. Only there is
	// Place.Path set, to a hash of the path below the mount point, and it replaces the inode.
	// Location.Path, in contrast, is a hash of the whole path.
	hasUnstableInode := dirID.Path != 0
	if hasUnstableInode {
		dirID = manifest.Place{Path: dirID.Path}
	}
	return instance{copyID: b.Source, dirID: dirID, location: b.Provenance.Location}
}

func (s instance) String() string { return fmt.Sprintf("%s/%s/%s", s.copyID, s.dirID, s.location) }

// directory returns the instance without its host and path.
func (s instance) directory() instance { return instance{copyID: s.copyID, dirID: s.dirID} }

// An observation is a state of a database, and the last time at which the database is known to have
// had it.
type observation struct {
	*Backup
	until time.Time
}

// A usePeriod is the time in which an instance was in use, from its first save to its last
// observation.
type usePeriod struct {
	start, end   time.Time
	observations []observation
}

func (s *usePeriod) add(state *Backup, until time.Time) {
	s.observations = append(s.observations, observation{Backup: state, until: until})
	if until.After(s.end) {
		s.end = until
	}
}

// areSeparateCopies reports whether two overlapping periods come from two copies of a database that
// ran side by side. A single copy can cause an overlap too, if its host name or its clock changes.
// a is the period that starts first.
func areSeparateCopies(a, b usePeriod) bool {
	firstA, firstB := a.observations[0], b.observations[0]
	switch {
	case firstA.DatabaseID() != firstB.DatabaseID():
		return false
	case firstA.Source != firstB.Source:
		return true
	case firstA.instance().directory() == firstB.instance().directory():
		// A laptop can alternate between two host names, but its states then continue each other.
		return a.contradicts(b) || b.contradicts(a)
	}

	// The directory was copied. If the clock was set back, the overlap may be an illusion.
	// Revisions and stamps still reveal later whether the copies have diverged.
	wasClockSetBack := a.sawClockSetBack(firstA.Stamp) || b.sawClockSetBack(firstA.Stamp)
	return !wasClockSetBack
}

// sawClockSetBack reports whether the clock may have been set back between the given commit and a
// state of the instance.
func (s usePeriod) sawClockSetBack(since engine.Stamp) bool {
	return slices.ContainsFunc(s.observations, func(o observation) bool { return o.Stamp.SetBackSince(since) })
}

// contradicts reports whether the two periods cannot be one history: at some time, s had a state
// that does not continue a snapshot that other had already saved.
func (s usePeriod) contradicts(other usePeriod) bool {
	for _, ours := range s.observations {
		for _, theirs := range other.observations {
			if ours.until.After(theirs.Created) && !ours.Continues(*theirs.Backup) {
				return true
			}
		}
	}
	return false
}

// A timeline knows when each instance was in use, and which instances were concurrent.
type timeline struct {
	periods    map[instance]usePeriod
	concurrent map[instance][]instance // symmetric: each pair is listed under both instances
}

// timelineOf returns the timeline of some backups, and of a database that may have been used since
// its last backup. d may be the zero Database.
func timelineOf(all []Backup, d Database) timeline {
	t := timeline{periods: make(map[instance]usePeriod), concurrent: make(map[instance][]instance)}
	for _, b := range slices.Backward(latestSavedFirst(all)) {
		t.addBackup(&b)
	}
	t.addLastUse(d)

	// Pruning may have removed the snapshots that showed an overlap, so also take the pairs of
	// concurrent instances that earlier saves have recorded.
	t.markOverlaps()
	for _, pair := range recordedConcurrent(all) {
		t.setConcurrent(pair[0], pair[1])
	}
	return t
}

// periodOf returns the period of the instance that saved b. It is zero if no time of that instance
// is credible.
func (t timeline) periodOf(b *Backup) usePeriod { return t.periods[b.instance()] }

// addBackup extends the period of the instance that saved b, unless its clock was wrong. Backups
// must be added in the order of their creation.
func (t timeline) addBackup(b *Backup) {
	lastRun := b.LastRun()
	if isFuture(lastRun) || b.isBackdated() {
		return
	}

	s := t.periodOf(b)
	s.start = cmp.Or(s.start, b.Created)
	s.add(b, lastRun)
	t.periods[b.instance()] = s
}

// addLastUse extends the period of the database's instance, if it has one, to the database's last
// use.
func (t timeline) addLastUse(d Database) {
	s, hasPeriod := t.periods[d.instance()]
	isLastUseKnown := !d.lastUse.IsZero() && !isFuture(d.lastUse)
	if !hasPeriod || !isLastUseKnown {
		return
	}

	current := d.Backup
	current.Created = d.lastUse
	s.add(&current, d.lastUse)
	t.periods[d.instance()] = s
}

// markOverlaps marks two instances as concurrent if they are separate copies whose periods overlap.
func (t timeline) markOverlaps() {
	byStart := func(a, b instance) int { return t.periods[a].start.Compare(t.periods[b].start) }
	instances := slices.SortedFunc(maps.Keys(t.periods), byStart)
	for i, earlier := range instances {
		for _, later := range instances[i+1:] {
			overlaps := t.periods[earlier].end.After(t.periods[later].start)
			if !overlaps {
				break // The remaining instances start no earlier.
			}
			if areSeparateCopies(t.periods[earlier], t.periods[later]) {
				t.setConcurrent(earlier, later)
			}
		}
	}
}

func (t timeline) setConcurrent(a, b instance) {
	if !t.areConcurrent(a, b) {
		t.concurrent[a] = append(t.concurrent[a], b)
		t.concurrent[b] = append(t.concurrent[b], a)
	}
}

func (t timeline) areConcurrent(a, b instance) bool { return slices.Contains(t.concurrent[a], b) }

// isConcurrentWithSeries reports whether b is from an instance that is concurrent with an instance
// of the series.
func (t timeline) isConcurrentWithSeries(s Series, b *Backup) bool {
	others := t.concurrent[b.instance()]
	isConcurrent := func(member Backup) bool { return slices.Contains(others, member.instance()) }
	return len(others) > 0 && slices.ContainsFunc(s, isConcurrent)
}

// waitForConcurrentCopy is how long a concurrent copy must have been inactive, that is, without a
// backup run, before restore disregards it.
const waitForConcurrentCopy = 30 * day

// isOldTestRestore reports whether b comes from a test restore that the user gave up long ago.
// original is the last backup of the database that stayed in use.
func (t timeline) isOldTestRestore(b, original *Backup) bool {
	ranBesideOriginal := sameLocation(b, original) && t.areConcurrent(b.instance(), original.instance())
	testEnd := t.periodOf(b).end
	if !ranBesideOriginal || testEnd.IsZero() {
		return false
	}

	// A copy that existed for longer than it has been inactive may be the real database, whose
	// backup job has stopped.
	lifetime := testEnd.Sub(b.earliestStartOfCopy())
	inactivity := t.periodOf(original).end.Sub(testEnd)
	return inactivity > waitForConcurrentCopy && inactivity > lifetime
}

// earliestStartOfCopy returns a lower bound on when the copy that saved b came into being. It is no
// older than its directory, nor than the state from which it was restored.
func (b *Backup) earliestStartOfCopy() time.Time {
	directoryCreated := time.Unix(0, b.Place.Born)
	restoredState := b.Provenance.Restored.Stamp.Time()
	return time.UnixMilli(max(directoryCreated.UnixMilli(), restoredState.UnixMilli()))
}

// looksLikeTestCopy reports whether b seems to come from a test copy, and not from the database
// after a move. Such a copy is at another host or path, and has saved just once, soon after the
// original. original is the last backup from the old instance.
func (t timeline) looksLikeTestCopy(b, original *Backup) bool {
	isCopy := b.DatabaseID() == original.DatabaseID() && !sameDirectory(b, original)
	isElsewhere := b.Provenance.Location != original.Provenance.Location
	if !isCopy || !isElsewhere {
		return false
	}

	// If the copy saved soon after the original, the original has hardly had the chance to save
	// again. Its inactivity then does not suggest a move.
	copyPeriod := t.periodOf(b)
	delay := copyPeriod.end.Sub(t.periodOf(original).end)
	savedSoonAfter := 0 < delay && delay < waitForDirectory

	// A moved database keeps saving. Even if only one of its snapshots is left, its instance is
	// recorded as being in regular use.
	savedOnce := copyPeriod.start.Equal(copyPeriod.end)
	return savedSoonAfter && savedOnce && !b.isInRegularUse()
}

// mayBeRolledBack reports whether the disk that saved b may then have been reset to an older image,
// and have gone on to save the snapshot later under another host name or path. That looks like a
// clone of the disk, but b may be the only file with the lost writes.
func (t timeline) mayBeRolledBack(b, later *Backup) bool {
	looksLikeClone := sameDirectory(later, b) && t.areConcurrent(b.instance(), later.instance())
	stoppedEarlier := t.periodOf(b).end.Before(t.periodOf(later).start)
	return looksLikeClone && stoppedEarlier
}

// separateInstances returns the instances that are known to hold another database than d, whose
// series is own. They include the instances that were concurrent with any earlier instance of the
// series. So a database that is restored beside a test server stays separate from that server.
func (d Database) separateInstances(all []Backup, own Series) []instance {
	t := timelineOf(all, d)
	var found []instance
	for _, b := range latestSavedFirst(all) {
		isSeparate := t.areConcurrent(d.instance(), b.instance()) || d.isClone(&b) || t.isConcurrentWithSeries(own, &b)
		if isSeparate && !slices.Contains(found, b.instance()) {
			found = append(found, b.instance())
		}
	}
	return found
}

// isFuture reports whether a time can only come from a wrong clock.
func isFuture(t time.Time) bool { return time.Until(t) >= maxClockSkew }

// isBackdated reports whether a snapshot claims to be older than the data in it.
func (b *Backup) isBackdated() bool {
	latest := b.Created.Add(maxClockSkew)
	return b.Stamp.Time().After(latest) || b.Provenance.Restored.Stamp.Time().After(latest)
}

// lastRuns returns the last run of each group of backups. It ignores times in the future.
func lastRuns[K comparable](all []Backup, group func(*Backup) K) map[K]time.Time {
	last := make(map[K]time.Time)
	for _, b := range all {
		if run := b.LastRun(); run.After(last[group(&b)]) && !isFuture(run) {
			last[group(&b)] = run
		}
	}
	return last
}

// isInactive reports whether the time of a last run is known, and longer ago than wait.
func isInactive(lastRun time.Time, wait time.Duration) bool {
	return !lastRun.IsZero() && time.Since(lastRun) > wait
}
