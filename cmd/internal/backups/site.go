package backups

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"time"

	"kvsh/engine"
	"kvsh/engine/manifest"
)

// A site is one database directory at one host and path. A database that is moved, renamed or
// restored goes from one site to the next. Two sites that were in use at the same time are
// concurrent: they hold two databases, however alike they look.
type site struct {
	source   string            // the copy of the database
	place    manifest.Place    // the directory on its disk
	location manifest.Location // the host and the path
}

func (b *Backup) site() site {
	place := b.Place
	if place.Path != 0 {
		// On this file system, the inode number may change with every mount, so leave it out.
		place = manifest.Place{Path: place.Path}
	}
	return site{source: b.Source, place: place, location: b.Provenance.Location}
}

func (s site) String() string { return fmt.Sprintf("%s/%s/%s", s.source, s.place, s.location) }

// directory returns the site without its host and path.
func (s site) directory() site { return site{source: s.source, place: s.place} }

// An observation is a state of a database, and the last time at which the database is known to have
// had it.
type observation struct {
	*Backup
	until time.Time
}

// A span is the period in which a site was in use, from its first save to its last observation.
type span struct {
	start, end   time.Time
	observations []observation
}

func (s *span) add(state *Backup, until time.Time) {
	s.observations = append(s.observations, observation{Backup: state, until: until})
	if until.After(s.end) {
		s.end = until
	}
}

// areSeparateCopies reports whether two overlapping spans come from two copies of a database that
// ran side by side. A single copy can cause an overlap too, if its host name or its clock changes.
func areSeparateCopies(a, b span) bool {
	firstA, firstB := a.observations[0], b.observations[0]
	switch {
	case firstA.DatabaseID() != firstB.DatabaseID():
		return false
	case firstA.Source != firstB.Source:
		return true
	case firstA.site().directory() == firstB.site().directory():
		// A laptop can alternate between two host names, but its states then form one history.
		return a.contradicts(b) || b.contradicts(a)
	}

	// The directory was copied. If the clock was set back, the overlap may be an illusion.
	// Revisions and stamps still reveal later whether the copies have diverged.
	wasClockSetBack := a.sawClockSetBack(firstA.Stamp) || b.sawClockSetBack(firstA.Stamp)
	return !wasClockSetBack
}

// sawClockSetBack reports whether the clock may have been set back between the given commit and a
// state of the site.
func (s span) sawClockSetBack(since engine.Stamp) bool {
	return slices.ContainsFunc(s.observations, func(o observation) bool { return o.Stamp.SetBackSince(since) })
}

// contradicts reports whether the site had a state that does not continue a snapshot that the other
// site had saved by then.
func (s span) contradicts(other span) bool {
	for _, ours := range s.observations {
		for _, theirs := range other.observations {
			if ours.until.After(theirs.Created) && !ours.Continues(*theirs.Backup) {
				return true
			}
		}
	}
	return false
}

// A timeline knows when each site was in use, and which sites were concurrent.
type timeline struct {
	spans      map[site]span
	concurrent map[site][]site
}

// timelineOf returns the timeline of some backups, and of a database that may have been used since
// its last backup. d may be the zero Database.
func timelineOf(all []Backup, d Database) timeline {
	t := timeline{spans: make(map[site]span), concurrent: make(map[site][]site)}
	for _, b := range slices.Backward(latestSavedFirst(all)) {
		t.addBackup(&b)
	}
	t.addLastUse(d)

	// Pruning may have removed the snapshots that showed an overlap, so also take the pairs of
	// concurrent sites that earlier saves have recorded.
	t.markOverlaps()
	for _, pair := range recordedPairs(all) {
		t.setConcurrent(pair[0], pair[1])
	}
	return t
}

// spanOf returns the span of the site that saved b. It is zero if no time of that site is credible.
func (t timeline) spanOf(b *Backup) span { return t.spans[b.site()] }

// addBackup extends the span of the site that saved b, unless its clock was wrong. Backups must be
// added in the order of their creation.
func (t timeline) addBackup(b *Backup) {
	lastRun := b.LastRun()
	if isFuture(lastRun) || b.isBackdated() {
		return
	}

	s := t.spanOf(b)
	s.start = cmp.Or(s.start, b.Created)
	s.add(b, lastRun)
	t.spans[b.site()] = s
}

// addLastUse extends the span of the database's site, if it has one, to the database's last use.
func (t timeline) addLastUse(d Database) {
	s, hasSpan := t.spans[d.site()]
	isLastUseKnown := !d.lastUse.IsZero() && !isFuture(d.lastUse)
	if !hasSpan || !isLastUseKnown {
		return
	}

	current := d.Backup
	current.Created = d.lastUse
	s.add(&current, d.lastUse)
	t.spans[d.site()] = s
}

// markOverlaps marks two sites as concurrent if they are separate copies whose spans overlap.
func (t timeline) markOverlaps() {
	byStart := func(a, b site) int { return t.spans[a].start.Compare(t.spans[b].start) }
	sites := slices.SortedFunc(maps.Keys(t.spans), byStart)
	for i, earlier := range sites {
		for _, later := range sites[i+1:] {
			overlaps := t.spans[earlier].end.After(t.spans[later].start)
			if !overlaps {
				break // The remaining sites start no earlier.
			}
			if areSeparateCopies(t.spans[earlier], t.spans[later]) {
				t.setConcurrent(earlier, later)
			}
		}
	}
}

func (t timeline) setConcurrent(a, b site) {
	if !t.areConcurrent(a, b) {
		t.concurrent[a] = append(t.concurrent[a], b)
		t.concurrent[b] = append(t.concurrent[b], a)
	}
}

func (t timeline) areConcurrent(a, b site) bool { return slices.Contains(t.concurrent[a], b) }

// separates reports whether b is from a site that is concurrent with a site of the series.
func (t timeline) separates(s Series, b *Backup) bool {
	others := t.concurrent[b.site()]
	isConcurrent := func(member Backup) bool { return slices.Contains(others, member.site()) }
	return len(others) > 0 && slices.ContainsFunc(s, isConcurrent)
}

// waitForConcurrentCopy is how long a concurrent copy must have been silent, that is, without a
// backup run, before restore disregards it.
const waitForConcurrentCopy = 30 * day

// isAbandonedTrial reports whether b comes from a trial restore that the user gave up long ago.
// original is the last backup of the database that stayed in use.
func (t timeline) isAbandonedTrial(b, original *Backup) bool {
	ranBesideOriginal := sameLocation(b, original) && t.areConcurrent(b.site(), original.site())
	trialEnd := t.spanOf(b).end
	if !ranBesideOriginal || trialEnd.IsZero() {
		return false
	}

	// A copy that existed for longer than it has been silent may be the real database, whose backup
	// job has stopped.
	lifetime := trialEnd.Sub(b.earliestStartOfCopy())
	silence := t.spanOf(original).end.Sub(trialEnd)
	return silence > waitForConcurrentCopy && silence > lifetime
}

// earliestStartOfCopy returns a lower bound on when the copy that saved b came into being. It is no
// older than its directory, nor than the state from which it was restored.
func (b *Backup) earliestStartOfCopy() time.Time {
	directoryCreated := time.Unix(0, b.Place.Born)
	restoredState := b.Provenance.Restored.Stamp.Time()
	return time.UnixMilli(max(directoryCreated.UnixMilli(), restoredState.UnixMilli()))
}

// isFreshCopy reports whether b seems to come from a test copy, and not from the database after a
// move. original is the last backup from the old site.
func (t timeline) isFreshCopy(b, original *Backup) bool {
	isCopy := b.DatabaseID() == original.DatabaseID() && !sameDirectory(b, original)
	isElsewhere := b.Provenance.Location != original.Provenance.Location
	if !isCopy || !isElsewhere {
		return false
	}

	// If the copy saved soon after the original, the original has hardly had the chance to save
	// again. Its silence then does not suggest a move.
	copySpan := t.spanOf(b)
	delay := copySpan.end.Sub(t.spanOf(original).end)
	savedSoonAfter := 0 < delay && delay < waitForDirectory

	// A moved database keeps saving. Even if only one of its snapshots is left, its site is
	// recorded as settled.
	savedOnce := copySpan.start.Equal(copySpan.end)
	return savedSoonAfter && savedOnce && !b.isSettled()
}

// mayBeRolledBack reports whether the disk may have been reset to an older image after it saved b,
// and have come back under the host name and path of current. That looks like a clone, but b may
// have the only copy of the lost writes.
func (t timeline) mayBeRolledBack(b, current *Backup) bool {
	looksLikeClone := sameDirectory(current, b) && t.areConcurrent(b.site(), current.site())
	stoppedBeforeCurrent := t.spanOf(b).end.Before(t.spanOf(current).start)
	return looksLikeClone && stoppedBeforeCurrent
}

// neighbors returns the sites that are known to hold another database than d, whose series is own.
// They include the sites that were concurrent with any earlier site of the series. So a database
// that is restored beside a test server stays separate from that server.
func (d Database) neighbors(all []Backup, own Series) []site {
	t := timelineOf(all, d)
	var found []site
	for _, b := range latestSavedFirst(all) {
		isNeighbor := t.areConcurrent(d.site(), b.site()) || d.isClone(&b) || t.separates(own, &b)
		if isNeighbor && !slices.Contains(found, b.site()) {
			found = append(found, b.site())
		}
	}
	return found
}

// isFuture reports whether a time can only come from a wrong clock.
func isFuture(t time.Time) bool { return time.Until(t) >= clockSlack }

// isBackdated reports whether a snapshot claims to be older than the data in it.
func (b *Backup) isBackdated() bool {
	latest := b.Created.Add(clockSlack)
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

// isSilent reports whether the time of a last run is known, and longer ago than wait.
func isSilent(lastRun time.Time, wait time.Duration) bool {
	return !lastRun.IsZero() && time.Since(lastRun) > wait
}
