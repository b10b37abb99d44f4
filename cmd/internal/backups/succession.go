package backups

import (
	"cmp"
	"slices"
	"time"

	"kvsh/engine/disk/manifest"
)

// If a database is lost, the next write creates a new one at its path, and the backup job goes on
// to save that. The new database is then a stand-in: its snapshots are intact and recent, but they
// lack the user's data. This file recognizes a stand-in, so that the job and its monitor fail, and
// restore --latest stops.
//
// The user may also have replaced the database on purpose. Only the number of keys tells the two
// apart, and only at first, because a stand-in grows and any database may shrink. So the first
// snapshot of a database is compared with the last snapshot of its predecessor:
//
//	keys in each snapshot, with | for a new database
//	300 310 | 1 200 900           a stand-in, however much it grows
//	300 310 | 1 200 | 150         another stand-in, because the 310 keys are still missing
//	300 310 | 310 9               exported and imported again, and drained later
//	300 | 280 | 40                a job that rebuilds its database, on a quiet night
//
// The verdict lasts until the user restores a snapshot, or moves the earlier snapshots away.

// A life is the time for which one database, with all its copies, has been saved from one path.
type life struct {
	saved       Series // its snapshots, sorted as by latestSavedFirst
	first       firstSave
	last        Backup    // the snapshot that was saved last
	lastRun     time.Time // the LastRun of that snapshot
	hasOneState bool      // every run has found the same state

	replaced    []*life // the earlier databases whose place this one has taken
	predecessor *life   // the one among them that was saved last, or nil
	standsInFor *life   // the lost database, or nil if this one is no stand-in
}

// lifeIn returns the life of the database, and through it the lives of its predecessors. It returns
// nil if all has no snapshot of the database from its path.
func (d Database) lifeIn(all []Backup) *life {
	byID := make(map[string]Series)
	for _, b := range filter(latestSavedFirst(all), d.hasPathOf) {
		byID[b.DatabaseID()] = append(byID[b.DatabaseID()], b)
	}
	var lives []*life
	for _, saved := range byID {
		lives = append(lives, newLife(saved))
	}
	slices.SortFunc(lives, func(a, b *life) int {
		return cmp.Or(a.start().Compare(b.start()), cmp.Compare(a.last.Path, b.last.Path))
	})

	// Each verdict depends on the earlier ones, so go from the oldest database to the newest.
	for i, l := range lives {
		if l.last.DatabaseID() == d.DatabaseID() {
			// The database knows when it was created, and may have been restored since its last save.
			l.last.Provenance.Restored = d.Provenance.Restored
			l.succeed(lives[:i], d.Created)
			return l
		}
		l.succeed(lives[:i], l.first.time)
	}
	return nil
}

// lifeOf is like lifeIn for the database that has saved b, which must be among all.
func lifeOf(b Backup, all []Backup) *life {
	saver := Database{Backup: b}
	saver.Created = firstSavesOf(filter(all, b.hasDatabaseID)).earliest().time
	return saver.lifeIn(all)
}

// hasDatabaseID reports whether other has the database ID of b.
func (b *Backup) hasDatabaseID(other Backup) bool { return b.DatabaseID() == other.DatabaseID() }

// newLife returns the life that some snapshots show. They are sorted as by latestSavedFirst.
func newLife(saved Series) *life {
	l := &life{saved: saved, first: firstSavesOf(saved).earliest(), last: saved[0], lastRun: saved[0].LastRun()}
	wasPruned := l.first.time.Before(saved.oldest().Created)
	hasOtherState := func(b Backup) bool { return b.Stamp != l.last.Stamp }
	l.hasOneState = !wasPruned && !slices.ContainsFunc(saved, hasOtherState)
	return l
}

// start returns the time of the first save. If a wrong clock has put that in the future, it returns
// the zero time, so that a database that begins today still comes later.
func (l *life) start() time.Time {
	if isFuture(l.first.time) {
		return time.Time{}
	}
	return l.first.time
}

// length returns the time from the first run of the backup job to the last.
func (l *life) length() time.Duration { return l.lastRun.Sub(l.first.time) }

// succeed finds the predecessor of l among the lives that began earlier, and decides whether l is a
// stand-in. created is when the database of l was created, or else first saved.
func (l *life) succeed(earlier []*life, created time.Time) {
	if l.last.wasRestored() {
		return // A database that somebody has restored is there on purpose.
	}

	current := l.last
	current.Created = created
	l.replaced = filter(earlier, func(other *life) bool { return current.hasTakenPlaceOf(&other.last, other.lastRun) })
	if len(l.replaced) == 0 {
		return
	}
	previous := slices.MaxFunc(l.replaced, func(a, b *life) int { return a.last.Created.Compare(b.last.Created) })
	l.predecessor = previous

	switch {
	case previous.standsInFor != nil && l.beganWithUnderHalfOf(previous.standsInFor):
		l.standsInFor = previous.standsInFor
	case l.last.Rev == 0 && previous.length() == 0:
		// Only init and an empty import create a database without a commit, and a run refuses the
		// former. So this may be the second night of a job that rebuilds, and a quiet one.
	case l.beganWithUnderHalfOf(previous) && !previous.isOfRebuildingJob():
		l.standsInFor = previous
	}
}

// wasRestored reports whether the database of b is the result of a restore.
func (b *Backup) wasRestored() bool { return b.Provenance.Restored != manifest.Restore{} }

// hasTakenPlaceOf reports whether the database that b describes may have replaced the database that
// saved old from the same path, and whose job last ran at lastRun. b.Created must be the time at
// which the database was created.
func (b *Backup) hasTakenPlaceOf(old *Backup, lastRun time.Time) bool {
	// A database on another host counts only if it stopped saving before this one was created. The
	// extra second allows for Created, which a manifest truncates to whole seconds.
	return sameLocation(b, old) || lastRun.Before(b.Created.Add(time.Second))
}

// beganWithUnderHalfOf reports whether the first snapshot of l has fewer than half the keys in the
// last snapshot of old. If either count is unknown, it assumes so.
func (l *life) beganWithUnderHalfOf(old *life) bool {
	isUnknown := l.first.keys == UnknownKeys || old.last.Keys == UnknownKeys
	return isUnknown || 2*l.first.keys < old.last.Keys
}

// maxRoundLength allows for a job that rebuilds its database once a week. A database that has been
// saved for longer counts as lasting, whatever came before it.
const maxRoundLength = 8 * day

// isOfRebuildingJob reports whether l seems to be one round of a job that removes its database and
// builds it again. The end of such a life is no loss.
func (l *life) isOfRebuildingJob() bool {
	previous := l.predecessor
	switch {
	case previous == nil, l.length() > maxRoundLength:
		return false
	case l.length() == 0:
		return true // The job saves each database once.
	case l.hasOneState && previous.hasOneState && (l.length() <= 2*previous.length() || previous.isOfRebuildingJob()):
		return true // The job saves more often than it rebuilds, if only at weekends.
	}

	// If a job also changes its databases, it takes a third round to show the habit. A round that
	// lasts far longer than the two before it shows that the habit has ended.
	second := previous.predecessor
	return second != nil && l.length() <= 2*max(previous.length(), second.length())
}

// prunableRounds returns the earlier lives whose snapshots --keep may remove, because a job has
// rebuilt the database since. l may be nil. These rounds are spared:
//
//   - The predecessor of l, and any round that a far smaller one has followed, may have been lost.
//   - A round that has changed between saves may hold more than the job can rebuild.
//   - The first rounds are the evidence of the habit. Without them, the next round would be
//     compared with a database that was in lasting use.
func (l *life) prunableRounds() (rounds []*life) {
	if l == nil || l.isStandIn() || l.predecessor == nil || !l.predecessor.isOfRebuildingJob() {
		return nil
	}
	for next := l.predecessor; next.predecessor != nil; next = next.predecessor {
		round := next.predecessor
		isRoutine := round.hasOneState && round.isOfRebuildingJob() && round.predecessor.isOfRebuildingJob()
		if isRoutine && !round.isStandIn() && !next.beganWithUnderHalfOf(round) {
			rounds = append(rounds, round)
		}
	}
	return rounds
}

// isStandIn reports whether l is the life of a stand-in. l may be nil.
func (l *life) isStandIn() bool { return l != nil && l.standsInFor != nil }

// mayFollowLoss reports whether l has replaced a database that was in lasting use. That may have
// been a loss even if l is no stand-in, because l may have grown before its first save. l may be
// nil.
func (l *life) mayFollowLoss() bool {
	if l == nil || l.predecessor == nil {
		return false
	}
	return l.predecessor.length() > 0 && !l.predecessor.isOfRebuildingJob()
}

// standInThatSaved returns the life of the database that saved b, if that is a stand-in, and the
// lost database has not come back and saved since. Otherwise it returns nil.
func standInThatSaved(b Backup, all []Backup) *life {
	l := lifeOf(b, all)
	if !l.isStandIn() {
		return nil
	}
	lastOfLost := l.standsInFor.last.Created
	if lastOfLost.After(b.Created) && !isFuture(lastOfLost) {
		return nil
	}
	return l
}

// withoutPastStandIns returns all without the snapshots of the stand-ins for a database that has
// come back since, as after a night on which its disk was not mounted.
func withoutPastStandIns(all []Backup) []Backup {
	type present struct {
		newest Backup
		began  time.Time // its database's first save
	}
	byPath := make(map[uint64]present)
	isPast := make(map[string]bool)

	saved := latestSavedFirst(all)
	for _, b := range saved {
		if _, isKnown := isPast[b.DatabaseID()]; isKnown {
			continue
		}
		now, hasNewer := byPath[b.Provenance.Location.Path]
		if !hasNewer {
			byPath[b.Provenance.Location.Path] = present{b, firstSavesOf(filter(saved, b.hasDatabaseID)).earliest().time}
			isPast[b.DatabaseID()] = false
		} else if b.Created.After(now.began) {
			l := lifeOf(b, all)
			isPast[b.DatabaseID()] = l.isStandIn() && now.newest.hasDatabaseID(l.standsInFor.last)
		}
	}
	return filter(all, func(b Backup) bool { return b.Err != nil || !isPast[b.DatabaseID()] })
}

// rebuiltDatabases returns the IDs of the databases that a job has since replaced on purpose, by
// building them again. No run for them is due any more.
func rebuiltDatabases(series []Series, all []Backup) map[string]bool {
	isRebuilt := make(map[string]bool)
	for _, s := range series {
		if isRebuilt[s[0].DatabaseID()] {
			continue
		}
		l := lifeOf(s[0], all)
		if l.isStandIn() || l.mayFollowLoss() {
			continue
		}
		for _, earlier := range l.replaced {
			if sameLocation(&l.last, &earlier.last) && earlier.lastRun.Before(l.first.time) {
				isRebuilt[earlier.last.DatabaseID()] = true
			}
		}
	}
	return isRebuilt
}
