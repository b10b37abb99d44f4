package backups

import (
	"errors"
	"slices"

	"kvsh/cmd/internal/dbpath"
	"kvsh/engine/backup"
)

// A doubt keeps restore from choosing a snapshot. Request.refusal turns it into an error message.
// The functions that check for a doubt return nil if there is none.
type doubt struct {
	reason reason

	// These are the snapshots that the doubt is about. Each reason describes their roles.
	file, other Backup
}

type reason int

const (
	// For these reasons, restore fails.
	noSnapshot      reason = iota + 1
	noNamesake             // --latest finds no file with the name of the database
	noneIntact             // file is damaged, and no candidate is intact
	tooEarly               // file has the earliest intact state; other, if any, is damaged and may be earlier
	datedInFuture          // --latest would take file
	mayBeUnreadable        // file may be the newest, but is encrypted or cannot be opened
	mayBeDamaged           // file is damaged, and may be newer than other

	// For these reasons, restore asks the user to choose between file and other.
	diverged         // an older copy of the directory was put back between them
	separateSeries   // they come from different databases or copies
	restoredCopy     // file comes from a restored copy, and other from its original
	concurrentCopies // their databases were in use at the same time
	silentCopy       // like concurrentCopies, but the database of other has stopped saving
	mayHaveMoved     // file was saved elsewhere, after other
	serverRolledBack // file lacks writes that other has
)

// unreadableFile returns the file that the doubt is about, if that cannot be read. d may be nil.
func (d *doubt) unreadableFile() (Backup, bool) {
	switch {
	case d == nil:
		return Backup{}, false
	case d.file.Err != nil:
		return d.file, true
	}
	return d.other, d.other.Err != nil
}

// checkDivergence returns a doubt if the newest snapshot does not continue another snapshot of the
// same copy. That happens when the user puts back an older copy of the directory. Either snapshot
// could then be the right one.
func (s Series) checkDivergence() *doubt {
	newest := s[0]
	for _, b := range s {
		if b.Source == newest.Source && !newest.Continues(b) {
			return &doubt{reason: diverged, file: newest, other: b}
		}
	}
	return nil
}

// doubtBetweenSeries returns the doubt about two competing series, given the newest snapshot of
// each.
func doubtBetweenSeries(a, b Backup) *doubt {
	switch {
	case a.isRestoredFrom(b):
		return &doubt{reason: restoredCopy, file: a, other: b}
	case b.isRestoredFrom(a):
		return &doubt{reason: restoredCopy, file: b, other: a}
	}
	return &doubt{reason: separateSeries, file: a, other: b}
}

// checkSite returns a doubt if the user's data may be at another site, that is, in another
// directory or at another host or path. own is the series of d. The files cannot settle two cases:
//
//   - Two copies ran at this host and path at the same time. A lost database could be either.
//   - The database may have moved away. That looks like a test copy until the original saves again.
func (o *Request) checkSite(d Database, own Series, all []Backup, t timeline) *doubt {
	own = o.withoutTooNew(own)
	if len(own) == 0 {
		return nil
	}

	// Compare with the last snapshot from this host and path, or else with the last in the series.
	last := own[0]
	if i := slices.IndexFunc(own, d.isAtLocationOf); i >= 0 {
		last = own[i]
	}
	isStillHere := d.isAtSiteOf(last)
	if isStillHere && !d.hasLog() {
		return nil // The database is damaged, not gone.
	}

	for _, b := range latestSavedFirst(all) {
		isFromOtherSite := b.DatabaseID() == last.DatabaseID() && b.site() != last.site()
		if !isFromOtherSite || o.isTooNew(b) {
			continue
		}

		ranHereConcurrently := d.isAtLocationOf(b) && t.areConcurrent(b.site(), last.site())
		mayBeTheLostCopy := ranHereConcurrently && !isStillHere
		switch {
		case mayBeTheLostCopy && !t.isAbandonedTrial(&b, &last):
			return doubtBetweenCopies(last, b, t)
		case d.mayHaveMovedTo(b, last, own, t):
			return &doubt{reason: mayHaveMoved, file: b, other: last}
		}
	}
	return nil
}

// doubtBetweenCopies returns the doubt about the snapshots of two concurrent copies.
func doubtBetweenCopies(last, other Backup, t timeline) *doubt {
	otherSilence := last.LastRun().Sub(t.spanOf(&other).end)
	if otherSilence > waitForDirectory {
		return &doubt{reason: silentCopy, file: last, other: other}
	}
	return &doubt{reason: concurrentCopies, file: last, other: other}
}

// mayHaveMovedTo reports whether the database may have moved to the site of b after it saved the
// snapshot last. In that case, last is stale.
func (d Database) mayHaveMovedTo(b, last Backup, own Series, t timeline) bool {
	isNewer := b.Stamp > last.Stamp && b.Created.After(t.spanOf(&last).end)
	if !isNewer || t.separates(own, &b) {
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
	case isRestoredFromOlderState && d.isAtSiteOf(last):
		// The database is still here, and has changes that the restored copy never had.
		return false
	case t.isFreshCopy(&b, &last):
		return false
	}

	wasWrittenSince := d.lastUse.After(t.spanOf(&b).start)
	return !wasWrittenSince || sameDirectory(&d.Backup, &b)
}

// checkRollback returns a doubt if a server has restarted from an old dump, and has since counted
// past the revision of an earlier snapshot. The files alone then look like one history, although
// only that snapshot has the lost writes.
func (o *Request) checkRollback(d Database, own Series) *doubt {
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
			return &doubt{reason: serverRolledBack, file: newest, other: b}
		}
	}
	return nil
}
