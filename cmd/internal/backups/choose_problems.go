package backups

import (
	"errors"
	"slices"

	"kvsh/cmd/internal/dbpath"
	"kvsh/engine/backup"
)

// A problem keeps restore from choosing a snapshot, for example because the newest file is damaged.
// Request.refusal turns it into an error message. The functions that check for a problem return nil
// if there is none.
//
// Most of the checks in this file ask whether the user's data may have continued outside the newest
// snapshot of the Series, which lists the backups of the database newest first. They compare
// instances: an instance is one database directory at one host and path (instance.go).
type problem struct {
	reason reason

	// These are the snapshots that the problem is about. Each reason describes their roles.
	file, other Backup
}

type reason int

const (
	// For these reasons, restore fails.
	noSnapshot      reason = iota + 1
	noFileWithName         // --latest finds no file with the name of the database
	noneIntact             // file is damaged, and no candidate is intact
	tooEarly               // file has the earliest intact state; other, if any, is damaged and may be earlier
	datedInFuture          // --latest would take file
	savedByStandIn         // --latest would take file; other is the last snapshot of the lost database
	savedBeside            // --latest would take file; other is from this host and path, and the two ran side by side
	mayBeUnreadable        // file may be the newest, but is encrypted or cannot be opened
	mayBeDamaged           // file is damaged, and may be newer than other

	// For these reasons, restore asks the user to choose between file and other.
	diverged         // an older copy of the directory was put back between them
	separateSeries   // they come from two databases, which may be copies
	restoredCopy     // file comes from a restored copy, and other from its original
	concurrentCopies // their databases were in use at the same time
	inactiveCopy     // like concurrentCopies, but the database of other has stopped saving
	mayHaveMoved     // file was saved elsewhere, after other
	serverRolledBack // file lacks writes that other has
)

// unreadableFile returns the first of the problem's two files that cannot be read, if there is one.
// p may be nil.
func (p *problem) unreadableFile() (Backup, bool) {
	switch {
	case p == nil:
		return Backup{}, false
	case p.file.Err != nil:
		return p.file, true
	}
	return p.other, p.other.Err != nil
}

// checkDivergence returns a problem if the newest snapshot does not continue a snapshot with
// the same copy ID. That happens when the user puts back an older copy of the directory. Either
// snapshot could then be the right one.
func (s Series) checkDivergence() *problem {
	newest := s[0]
	for _, b := range s {
		if b.Source == newest.Source && !newest.Continues(b) {
			return &problem{reason: diverged, file: newest, other: b}
		}
	}
	return nil
}

// conflictBetweenSeries returns the problem with two competing series, given the newest snapshot of
// each.
func conflictBetweenSeries(a, b Backup) *problem {
	switch {
	case a.isRestoredFrom(b):
		return &problem{reason: restoredCopy, file: a, other: b}
	case b.isRestoredFrom(a):
		return &problem{reason: restoredCopy, file: b, other: a}
	}
	return &problem{reason: separateSeries, file: a, other: b}
}

// checkOtherInstances returns a problem if the user's data may be in another instance, that is, in
// another directory or at another host or path. own is the series of d. The files cannot settle two
// cases:
//
//   - Two copies ran at this host and path at the same time. A lost database could be either.
//   - The database may have moved away. That looks like a test copy until the original saves again.
func (o *Request) checkOtherInstances(d Database, own Series, all []Backup, t timeline) *problem {
	own = o.withoutTooNew(own)
	if len(own) == 0 {
		return nil
	}

	// Compare with the last snapshot from this host and path, or else with the last in the series.
	last := own[0]
	if i := slices.IndexFunc(own, d.isAtLocationOf); i >= 0 {
		last = own[i]
	}

	isStillHere := d.isSameInstance(last)
	if isStillHere && !d.hasLog() {
		return nil // The database is damaged, but it has neither moved nor been lost.
	}

	for _, b := range latestSavedFirst(all) {
		isFromOtherInstance := b.DatabaseID() == last.DatabaseID() && b.instance() != last.instance()
		if !isFromOtherInstance || o.isTooNew(b) {
			continue
		}

		ranHereConcurrently := d.isAtLocationOf(b) && t.areConcurrent(b.instance(), last.instance())
		mayBeTheLostCopy := ranHereConcurrently && !isStillHere
		switch {
		case mayBeTheLostCopy && !t.isOldTestRestore(&b, &last):
			return conflictBetweenCopies(last, b, t)
		case d.mayHaveMovedTo(b, last, own, t):
			return &problem{reason: mayHaveMoved, file: b, other: last}
		}
	}
	return nil
}

// conflictBetweenCopies returns the problem with the snapshots of two copies that were in use at
// the same time. If the other copy stopped saving well before the last run, it may have been a
// test.
func conflictBetweenCopies(last, other Backup, t timeline) *problem {
	otherInactivity := last.LastRun().Sub(t.periodOf(&other).end)
	if otherInactivity > waitForDirectory {
		return &problem{reason: inactiveCopy, file: last, other: other}
	}
	return &problem{reason: concurrentCopies, file: last, other: other}
}

// mayHaveMovedTo reports whether d may have moved to the instance that saved b, after d saved the
// snapshot last. Restoring last would then bring back stale data. own is the series of d.
func (d Database) mayHaveMovedTo(b, last Backup, own Series, t timeline) bool {
	isNewer := b.Stamp > last.Stamp && b.Created.After(t.periodOf(&last).end)
	if !isNewer || t.isConcurrentWithSeries(own, &b) {
		return false
	}
	if own.has(&b) {
		// b may come from a clone of the disk, which matters only if restore would choose b.
		wouldBeChosen := b.Path == own[0].Path
		return wouldBeChosen && !d.Continues(b)
	}

	// Rule out the cases in which b comes from a mere copy.
	isCopyOfOlderState := b.Source == last.Source && !b.Continues(last)
	isRestoredFromOlderState := !sameRestore(&b, &last) && !b.isRestoredFrom(last)
	switch {
	case isCopyOfOlderState:
		return false
	case isRestoredFromOlderState && d.isSameInstance(last):
		// The database is still here, and has changes that the restored copy never had.
		return false
	case t.looksLikeTestCopy(&b, &last):
		return false
	}

	// A write to d after the other instance began to save shows that d stayed in use. That does not
	// rule out a move if both are the same directory.
	wasWrittenSince := d.lastUse.After(t.periodOf(&b).start)
	return !wasWrittenSince || sameDirectory(&d.Backup, &b)
}

// checkRollback returns a problem if a server has restarted from an old dump, and its revisions
// have since passed the revision of an earlier snapshot. The files alone then look like one
// unbroken history, although only that earlier snapshot has the lost writes.
func (o *Request) checkRollback(d Database, own Series) *problem {
	if !dbpath.IsURL(d.Path) || !d.hasLog() {
		return nil
	}
	saved := filter(o.withoutTooNew(own), func(b Backup) bool { return b.Source == d.Source })
	if len(saved) == 0 {
		return nil
	}

	// After a rollback, the server's log has the state of the newest snapshot, but contradicts at
	// least one older snapshot.
	newest, older := saved[0], saved[1:]
	if d.follows(&newest) != nil {
		return nil
	}
	for _, b := range older {
		if errors.Is(d.follows(&b), backup.ErrOtherHistory) {
			return &problem{reason: serverRolledBack, file: newest, other: b}
		}
	}
	return nil
}
