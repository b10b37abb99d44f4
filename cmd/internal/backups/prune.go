package backups

import (
	"context"
	"errors"
	"fmt"
	"io"
	"math"
	"slices"
	"time"

	"kvsh/engine"
	"kvsh/engine/backup"
	"kvsh/engine/disk/manifest"
	"kvsh/engine/disk/snapshotfile"
	"kvsh/engine/disk/table"
)

// This file decides which snapshots "snapshot save DIR --keep" deletes. It looks only at the Series
// of the Database that is being saved, which lists its backups newest first. (For a database that a
// job rebuilds, see jobRun.pruneEarlierRounds.) The retention rules (KeepRules) go by date alone, so
// three precautions protect the files that may be irreplaceable:
//
//  1. A pruneGuard exempts files from the rules, for example if they may belong to another copy.
//  2. Snapshots with changes that a restore has discarded are counted separately, and so are the
//     snapshots with writes that were lost otherwise, as in a failover.
//  3. A snapshot stays if it is needed to recognize the discarded snapshots in the next run.
//
// States are compared by their Stamp, which is the timestamp of their last commit.

const day = 24 * time.Hour

// A series may include snapshots from another directory or path. They may come from a database that
// is still in use, which would show at its next backup run. So they are pruned only after that
// directory or path has had no run for this long.
const (
	waitForDirectory = 2 * day  // another directory at this path, at least; see hasStopped
	waitForPath      = 30 * day // this directory at another path, as before a move
)

// snapshotsToPrune returns the snapshots that --keep deletes from own, which is the series of d.
func (d Database) snapshotsToPrune(own Series, rules KeepRules) []Backup {
	if rules == nil {
		return nil
	}
	guard := d.newPruneGuard(own)

	// A restore may have been a mistake, and a failover may have lost writes. So the later snapshots
	// must never displace the only file with those changes.
	discarded := d.discardedByRestore(own)
	forked := filter(own, func(b Backup) bool { return d.forked.has(&b) && !discarded.has(&b) })
	continued := filter(own, func(b Backup) bool { return !discarded.has(&b) && !forked.has(&b) })
	toPrune := slices.Concat(
		rules.notKept(filter(continued, guard.mayPrune)),
		rules.notKept(filter(discarded, guard.mayPrune)),
		rules.notKept(filter(forked, guard.mayPrune)),
	)
	return d.spareRestoreEvidence(own, discarded, toPrune)
}

// A pruneGuard decides to which snapshots of a series the retention rules apply. Snapshots record
// their host and path as hashes, which are the keys of the maps.
type pruneGuard struct {
	db         Database
	otherHosts map[uint64]bool // the hosts in the series, other than the host of db

	// These say when the backup job last ran for each directory and path in the series. The key of
	// a directory is an instance without its host and path.
	lastRunOfDirectory map[instance]time.Time
	lastRunAtPath      map[uint64]time.Time

	firstSaves firstSaves

	// newestAtPath has the file with the newest snapshot from each path.
	newestAtPath map[uint64]string
}

func directoryOf(b *Backup) instance { return b.instance().directory() }
func pathHashOf(b *Backup) uint64    { return b.Provenance.Location.Path }
func hostHashOf(b *Backup) uint64    { return b.Provenance.Location.Host }

func (d Database) newPruneGuard(own Series) pruneGuard {
	const unknownHost = 0
	guard := pruneGuard{
		db:                 d,
		otherHosts:         make(map[uint64]bool),
		lastRunOfDirectory: lastRuns(own, directoryOf),
		lastRunAtPath:      lastRuns(own, pathHashOf),
		firstSaves:         firstSavesOf(own),
		newestAtPath:       make(map[uint64]string),
	}
	// Go from the oldest snapshot to the newest, so that the newest of each path is the one left in
	// the map.
	for _, b := range slices.Backward(own) {
		guard.newestAtPath[pathHashOf(&b)] = b.Path
		host := hostHashOf(&b)
		if host != unknownHost && host != hostHashOf(&d.Backup) {
			guard.otherHosts[host] = true
		}
	}
	return guard
}

// mayPrune reports whether the retention rules apply to a snapshot of the series.
func (g pruneGuard) mayPrune(b Backup) bool {
	switch {
	case g.db.isManagedByUser(b), g.mayBeFromClone(b):
		return false
	case g.db.repairHasLostStateOf(b):
		return false
	case g.db.isBehind(b):
		// The database is an incomplete replica, so b has data that it still lacks.
		return false
	}

	isSameDirectory := sameDirectory(&g.db.Backup, &b)
	isSamePath := g.db.hasPathOf(b)
	switch {
	case isSameDirectory && isSamePath:
		return true
	case isSamePath:
		return g.hasStopped(directoryOf(&b))
	case isSameDirectory:
		// The last snapshot from before a move stays for good.
		path := pathHashOf(&b)
		return b.Path != g.newestAtPath[path] && isInactive(g.lastRunAtPath[path], waitForPath)
	}
	// Both the directory and the path differ, so b may belong to another database.
	return false
}

// hasStopped reports whether an earlier directory at the path of the database seems to be out of
// use. It may instead be the original, on a machine with the same host name, and the database its
// test copy. The longer it had been saving, the longer a pause may be, and the more its files are
// worth. A directory that lasted for one run, as in a container, gets only the shortest wait.
func (g pruneGuard) hasStopped(directory instance) bool {
	lastRun := g.lastRunOfDirectory[directory]
	timeInUse := lastRun.Sub(g.firstSaves[directory.String()].time)
	return isInactive(lastRun, min(max(timeInUse, waitForDirectory), waitForPath))
}

// mayBeFromClone reports whether b may come from a clone of the virtual machine, which has the same
// directory on another host. That is assumed only if the series has exactly one other host. With
// three or more host names, the names evidently change all the time, as in containers.
func (g pruneGuard) mayBeFromClone(b Backup) bool {
	return len(g.otherHosts) == 1 && g.otherHosts[hostHashOf(&b)]
}

// isManagedByUser reports whether --keep never removes b, because the file is not named after the
// database, or the user has compressed or encrypted it.
func (d Database) isManagedByUser(b Backup) bool { return b.Name != d.Name || b.isEncodedByUser() }

// isEncodedByUser reports whether the user has compressed or encrypted the file. The files that
// kvsh encrypts record their recipients.
func (b *Backup) isEncodedByUser() bool { return b.Encoding != Plain && b.Recipients == "" }

// repairHasLostStateOf reports whether b has a state that a repair could not recover.
func (d Database) repairHasLostStateOf(b Backup) bool {
	// A repair records the lost revisions twice: as a gap in the history, and as a loss mark. A
	// later restore or repair may drop the gap along with the history, but it keeps the loss mark.
	marks := filter(d.lossMarks, func(mark manifest.LossMark) bool { return mark.First <= b.Rev && b.Rev <= mark.Last })
	if len(marks) > 0 {
		// A snapshot that has the marks was saved after the repair, and so lacks the data too.
		saved := b.readLossMarks(context.Background())
		return slices.ContainsFunc(marks, func(mark manifest.LossMark) bool { return !slices.Contains(saved, mark) })
	}

	// An Inexact gap may lack changes to the data. Any other gap lacks only the details of its
	// commits: when, by whom and why they were made.
	return slices.ContainsFunc(d.gaps, func(gap engine.Gap) bool { return gap.Inexact && gap.Has(b.Rev) })
}

// readLossMarks returns the loss marks in a snapshot, or nil if it is damaged or encrypted.
func (b *Backup) readLossMarks(ctx context.Context) (marks []manifest.LossMark) {
	_ = withContent(ctx, b.Path, nil, func(content *io.SectionReader) error {
		t, err := table.OpenReader(content, b.Path)
		if err != nil {
			return err
		}
		defer t.Release()
		marks = snapshotfile.ManifestOf(&t.Info).LossMarks()
		return nil
	})
	return marks
}

// findForked returns the snapshots in own with writes that the database has lost, although no
// restore has discarded them. That happens if a lagging replica is promoted, or if a repair has to
// drop the end of the log:
//
//	the lost database   1  2  3  4         its snapshots of 3 and 4 are forked
//	the replica         1  2  3' 4' 5'
//
// The log shows the fork only until its history expires, so a run records the result in the
// last-run file. d must have its log.
func (d Database) findForked(own Series) Series {
	return filter(own, func(b Backup) bool {
		err := d.follows(&b)
		if err == nil {
			return false
		}

		// A restore may restart the revisions, and a replica that is behind may still catch up.
		isComparable := sameRestore(&d.Backup, &b) && !d.isBehind(b)
		isContradicted := errors.Is(err, backup.ErrOtherHistory) || errors.Is(err, engine.ErrNotYet)
		return (isComparable && isContradicted) || b.isRecordedAsForked()
	})
}

func (b *Backup) isRecordedAsForked() bool { return slices.Contains(b.lastRunLines(), b.forkedLine()) }

const forkedPrefix = "forked "

func (b *Backup) forkedLine() string {
	return fmt.Sprintf("%s%s %d %d", forkedPrefix, b.Source, b.Rev, uint64(b.Stamp))
}

// discardedByRestore returns the snapshots in own with changes that a restore has discarded. Here,
// these are the snapshots of Tuesday and Wednesday:
//
//	Mon   Tue   Wed   (restore of Mon)   Thu   Fri
//
// A database and each of its snapshots record the last restore in Provenance.Restored. Going back
// through the series, that field changes wherever a restore took place.
func (d Database) discardedByRestore(own Series) Series {
	var discarded Series
	restore := d.Provenance.Restored

	// survivesUpTo is the last commit that has survived all the restores passed so far.
	survivesUpTo := engine.Stamp(math.MaxUint64)
	for _, b := range own {
		isBeforeRestore := b.Provenance.Restored != restore
		if isBeforeRestore {
			survivesUpTo = min(survivesUpTo, restore.Stamp)
			restore = b.Provenance.Restored
		}
		if b.Stamp > survivesUpTo || d.hasDiscarded(&b) {
			discarded = append(discarded, b)
		}
	}
	return discarded
}

// spareRestoreEvidence returns toPrune without the snapshots that discardedByRestore will need in
// the next run. A database may record only its last restore, so an earlier restore is known only
// from the snapshots that followed it:
//
//	Mon   Tue   (restore of Mon)   Wed   Thu   (restore of Thu)   Fri
//
// Only Wed and Thu show that Tue has discarded changes. If both were pruned, the next run would
// take Tue for an ordinary old snapshot, and prune it too. So the newer of the two stays.
func (d Database) spareRestoreEvidence(own, discarded, toPrune Series) Series {
	stays := func(b Backup) bool { return !toPrune.has(&b) }
	for _, b := range filter(discarded, stays) {
		// b needs no evidence if the database's own last restore shows that it was discarded, or if
		// --keep would not remove it anyway.
		isKnownToDatabase := b.Stamp > d.Provenance.Restored.Stamp
		if isKnownToDatabase || d.isManagedByUser(b) {
			continue
		}

		newer := own[:own.index(&b)]
		evidence := filter(newer, func(later Backup) bool {
			return !sameRestore(&later, &b) && b.Stamp > later.Provenance.Restored.Stamp
		})
		if len(evidence) > 0 && !slices.ContainsFunc(evidence, stays) {
			spared := evidence[0]
			toPrune = filter(toPrune, func(other Backup) bool { return other.Path != spared.Path })
		}
	}
	return toPrune
}
