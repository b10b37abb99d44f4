package backups

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"time"

	"kvsh/engine/manifest"
)

// A site is one database directory at one host and path. A database that is moved, renamed or restored goes from one site to
// the next. Two sites that were in use at the same time are concurrent: they hold two databases, however alike those look.
type site struct {
	source   string
	place    manifest.Place
	location manifest.Location
}

func (b *Backup) site() site {
	place := b.Place
	if place.Path != 0 { // the inode number may change with every mount
		place = manifest.Place{Path: place.Path}
	}
	return site{b.Source, place, b.Provenance.Location}
}

func (s site) String() string { return fmt.Sprintf("%s/%s/%s", s.source, s.place, s.location) }

// directory returns the site without its host and path.
func (s site) directory() site { return site{source: s.source, place: s.place} }

// A use is a state of a database, and the last time at which the database is known to have had it.
type use struct {
	*Backup
	until time.Time
}

// A span is the time in which a site was in use.
type span struct {
	first, last time.Time
	uses        []use
}

func (s *span) add(u use) {
	s.uses = append(s.uses, u)
	if u.until.After(s.last) {
		s.last = u.until
	}
}

// isBeside tells a copy that ran beside its original from a laptop that changes its host name, or a clock that was set back. In
// all three cases the spans overlap, but only the first has two databases.
func (s span) isBeside(other span) bool {
	a, b := s.uses[0], other.uses[0]
	switch {
	case a.DatabaseID() != b.DatabaseID():
		return false
	case a.Source != b.Source:
		return true
	case a.site().directory() == b.site().directory(): // a laptop can alternate between two host names
		return s.contradicts(other) || other.contradicts(s)
	}
	// If the clock was set back, the overlap may be an illusion. Revisions and stamps still tell whether these copies have diverged.
	return !slices.ContainsFunc(slices.Concat(s.uses, other.uses), func(u use) bool { return u.Stamp.SetBackSince(a.Stamp) })
}

// contradicts reports whether the site had a state that does not continue what the other site had saved by then.
func (s span) contradicts(other span) bool {
	for _, u := range s.uses {
		for _, earlier := range other.uses {
			if u.until.After(earlier.Created) && !u.Continues(*earlier.Backup) {
				return true
			}
		}
	}
	return false
}

// A timeline knows when each site was in use.
type timeline struct {
	spans      map[site]span
	concurrent map[site][]site
}

// timelineOf returns the timeline of some backups, and of a database that may have been used since its last backup. d may be
// the zero Database.
func timelineOf(all []Backup, d Database) timeline {
	t := timeline{spans: make(map[site]span), concurrent: make(map[site][]site)}
	for _, b := range slices.Backward(latestSavedFirst(all)) {
		until := b.LastRun()
		if isFuture(until) || b.isBackdated() {
			continue
		}
		s := t.spans[b.site()]
		s.first = cmp.Or(s.first, b.Created)
		s.add(use{&b, until})
		t.spans[b.site()] = s
	}
	if s, ok := t.spans[d.site()]; ok && !d.lastUse.IsZero() && !isFuture(d.lastUse) {
		current := d.Backup
		current.Created = d.lastUse
		s.add(use{&current, d.lastUse})
		t.spans[d.site()] = s
	}
	t.findOverlaps()
	for _, pair := range recordedPairs(all) {
		t.setConcurrent(pair[0], pair[1])
	}
	return t
}

// findOverlaps finds the concurrent sites by their spans.
func (t timeline) findOverlaps() {
	sites := slices.SortedFunc(maps.Keys(t.spans), func(a, b site) int { return t.spans[a].first.Compare(t.spans[b].first) })
	for i, a := range sites {
		for _, b := range sites[i+1:] {
			if !t.spans[a].last.After(t.spans[b].first) {
				break
			}
			if t.spans[a].isBeside(t.spans[b]) {
				t.setConcurrent(a, b)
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
	return len(others) > 0 && slices.ContainsFunc(s, func(member Backup) bool { return slices.Contains(others, member.site()) })
}

// waitForConcurrentCopy is how long a concurrent copy must have been silent before restore disregards it.
const waitForConcurrentCopy = 30 * day

// isAbandonedTrial covers the user who tried a restore beside the original and gave it up. It reports whether b is of such a trial,
// long before the backup last. A copy that existed for longer than it has been silent may be the original, whose job has stopped.
func (t timeline) isAbandonedTrial(b, last *Backup) bool {
	location := b.Provenance.Location
	isAtSameLocation := location != manifest.Location{} && location == last.Provenance.Location
	if !isAtSameLocation || !t.areConcurrent(b.site(), last.site()) {
		return false
	}
	began := time.UnixMilli(max(time.Unix(0, b.Place.Born).UnixMilli(), b.Provenance.Restored.Stamp.Time().UnixMilli()))
	ended := t.spans[b.site()].last
	return !ended.IsZero() && t.spans[last.site()].last.Sub(ended) > max(waitForConcurrentCopy, ended.Sub(began))
}

// isFreshCopy covers the user who saves a test copy once, as b, and loses the original soon after its backup last. The original
// has hardly had the chance to save again, so its silence does not suggest a move.
func (t timeline) isFreshCopy(b, last *Backup) bool {
	if b.DatabaseID() != last.DatabaseID() || sameDirectory(b, last) || b.Provenance.Location == last.Provenance.Location {
		return false
	}
	copied := t.spans[b.site()]
	delay := copied.last.Sub(t.spans[last.site()].last)
	return copied.first.Equal(copied.last) && delay > 0 && delay < waitForDirectory && !b.isSettled()
}

// mayBeRolledBack covers a disk that was reset to an older image, and came back under another host name or path. That looks like
// a clone, but b, which was saved before the site of last was first used, may have the only copy of the lost writes.
func (t timeline) mayBeRolledBack(b, last *Backup) bool {
	isEarlier := t.spans[b.site()].last.Before(t.spans[last.site()].first)
	return isEarlier && sameDirectory(last, b) && t.areConcurrent(b.site(), last.site())
}

// neighbors returns the sites that are known to hold another database than d, whose series is own. A database that is restored
// beside a test server is no more related to that server than its predecessor was.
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
