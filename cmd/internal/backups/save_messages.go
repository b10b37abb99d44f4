package backups

import (
	"errors"
	"fmt"
	"os"
	"slices"

	"kvsh/cmd/internal/message/exit"
	"kvsh/cmd/internal/message/notice"
	"kvsh/cmd/internal/serverbackup"
	"kvsh/engine"
	"kvsh/engine/backup"
	"kvsh/format"
)

// This file has the notes, warnings and errors of one run of "snapshot save DIR" (save.go). Most of
// them explain why --keep has left a file, or point out a sign that the database has lost data
// since an earlier snapshot.
//
// r.series lists the snapshots of the database, newest first, as they are after any saving and
// pruning so far. The parameter named before describes the directory at the start of the run.
// doc.go defines the terms copy and clone.

// summarize tells the user the outcome of the save, and what pruning has removed and left.
func (r *jobRun) summarize(outcome string, before inventory) {
	summary := outcome
	if r.removed > 0 {
		summary += "; removed " + format.Plural(int64(r.removed), "older file")
	}
	if n := r.countElsewhere(before); n > 0 && r.Keep != nil {
		summary += fmt.Sprintf("; left %s from another host or path", format.Plural(n, "snapshot"))
	}
	if n := r.countWaiting(); n > 0 {
		summary += fmt.Sprintf("; --keep waits before it prunes %s of an earlier copy at this path",
			format.Plural(n, "snapshot"))
	}
	if n := r.countWithLostWrites(); n > 0 && r.Keep != nil {
		summary += fmt.Sprintf("; left %s with writes that the database has lost", format.Plural(n, "snapshot"))
	}
	if n := r.countOfPredecessors(); n > 0 && r.Keep != nil {
		summary += fmt.Sprintf("; left %s of earlier databases at this path", format.Plural(n, "snapshot"))
	}

	r.notices.notef("%s", summary)
	r.warnOfLastHistory(r.series)
}

// warnOfLastHistory names the snapshots that --keep spares because no later snapshot has their
// history. The warning is repeated in every run: such a file may hold a value that the user has
// since erased from the database, and the user expects --keep to remove it from the backups too.
// If the job saves the history unasked, and so has done nothing wrong, it is only a note.
func (r *jobRun) warnOfLastHistory(series Series) {
	if r.Keep == nil {
		return
	}
	remedy := "a restore or a repair has cut the history since, so move that file to another directory"
	if !HasHistory(r.database.Info) {
		remedy = "add --history, or move that file away or remove it"
	}
	tell := r.notices.warnf
	if r.IsHistoryImplied && HasHistory(r.database.Info) {
		tell = r.notices.notef
	}
	for _, b := range series.lastWithHistory(r.historyKeep) {
		if !r.database.isManagedByUser(b) {
			tell("%s has history that no later snapshot has, and --keep leaves it; %s", b.Path, remedy)
		}
	}
}

// countElsewhere returns how many automatically named snapshots are left that come from a copy of
// the database, or from before it was moved.
func (r *jobRun) countElsewhere(before inventory) (n int64) {
	d := r.database
	for _, b := range before.all {
		if b.DatabaseID() != d.DatabaseID() || b.Name == "" {
			continue
		}
		wasOwn := before.own.has(&b)
		isOfCopyElsewhere := !wasOwn && !d.isAtLocationOf(b)
		isLeftFromOldPath := wasOwn && r.series.has(&b) && !d.hasPathOf(b)
		if isOfCopyElsewhere || isLeftFromOldPath {
			n++
		}
	}
	return n
}

// countWithLostWrites returns how many snapshots have writes that a repair or a failover has lost.
func (r *jobRun) countWithLostWrites() int64 {
	d := r.database
	return int64(len(filter(r.series, func(b Backup) bool { return d.forked.has(&b) || d.repairHasLostStateOf(b) })))
}

// countOfPredecessors returns how many snapshots come from the databases that this one has
// replaced. --keep prunes them only if the job rebuilds its database.
func (r *jobRun) countOfPredecessors() (n int64) {
	if r.life == nil {
		return 0
	}
	for _, earlier := range r.life.replaced {
		n += int64(len(earlier.saved))
	}
	return n
}

// countWaiting returns how many snapshots are due for pruning, but come from an earlier directory
// at this host and path, as before a restore. See pruneGuard.hasStopped.
func (r *jobRun) countWaiting() (n int64) {
	if r.Keep == nil {
		return 0
	}
	d := r.database
	guard := d.newPruneGuard(r.series)
	for _, b := range r.Keep.notKept(r.series) {
		isOfEarlierCopy := d.isAtLocationOf(b) && !sameDirectory(&d.Backup, &b)
		staysAnyway := d.isManagedByUser(b) || d.isBehind(b) || d.forked.has(&b) || d.repairHasLostStateOf(b)
		if isOfEarlierCopy && !staysAnyway && !guard.mayPrune(b) {
			n++
		}
	}
	return n
}

// savedText begins the message of a run that fails although it has saved the database.
func (r *jobRun) savedText() string {
	if r.DryRun {
		return "the backup would be saved"
	}
	return "the backup is saved"
}

// divergedError returns the error about a snapshot that the database does not descend from.
func (r *jobRun) divergedError(b Backup) error {
	return &exit.Error{
		Code: exit.No,
		Msg:  fmt.Sprintf("%s, but %s has a different history: the database was replaced with an older copy", r.savedText(), b),
		Hint: notice.Hint("that file may have the only copy of the lost writes: " +
			"compare it with diff, and restore the keys that you need. " +
			"Then move that file to another directory, so that restore knows which state is the newest"),
	}
}

// adviseOnNewSnapshot adds the notices that apply only if the run has written a file.
func (r *jobRun) adviseOnNewSnapshot(saved Backup, before inventory) {
	r.notices = append(r.notices, HistoryNotes(r.DB)...)
	r.warnOfRollback(before)
	r.warnOfRestore(before.own)
	r.warnOfGrowth(before.all, saved)
	noteEncryptionChange(&r.notices, saved, before.own)
}

// warnOfRestore warns if a restore has discarded changes that the previous snapshot has, so it
// warns only at the first save after the restore. earlier is the series before the run.
func (r *jobRun) warnOfRestore(earlier Series) {
	discarded := r.database.discardedByRestore(earlier)
	if len(discarded) > 0 && discarded[0].Path == earlier[0].Path {
		r.notices.warnf("%s was restored to a state before %s; --keep counts that file separately from the new snapshots",
			r.Path, discarded[0])
	}
}

// rollbackWarning is the format of the warning about a snapshot that has diverged from a later
// state of the same directory. Its arguments are that snapshot, and the path with the later state.
const rollbackWarning = "%s has changes that %s lacks: " +
	"either the database was replaced with an older copy, or one of the two is a clone"

// warnOfRollback warns if the database has diverged from the previous snapshot of its directory,
// and that snapshot was saved from another host or path. At the first save from a new host or path,
// a rollback looks the same as a new clone. The snapshot is then outside the series, so
// checkDescent does not see it.
func (r *jobRun) warnOfRollback(before inventory) {
	d := r.database
	saved := latestSavedFirst(before.all)
	isFirstSaveHere := !slices.ContainsFunc(saved, d.isSameInstance)
	ofThisDirectory := filter(saved, func(b Backup) bool { return sameDirectory(&d.Backup, &b) })
	if !isFirstSaveHere || len(ofThisDirectory) == 0 {
		return
	}

	// A clone that is already known to run beside the database needs no warning.
	previous := &ofThisDirectory[0]
	if d.isClone(previous) && !timelineOf(before.all, Database{}).isConcurrentWithSeries(before.own, previous) {
		r.notices.warnf(rollbackWarning, previous, r.Path)
	}
}

// warnOfDamagedFiles warns of damaged snapshots with the name of the database.
func (r *jobRun) warnOfDamagedFiles(all []Backup) {
	for _, b := range all {
		if b.Name == r.database.Name {
			r.warnOfDamage(b.Path, b.Err)
		}
	}
}

// warnOfDamage warns if err says that an earlier snapshot is damaged.
func (r *jobRun) warnOfDamage(path string, err error) {
	switch {
	case !errors.Is(err, engine.ErrDamaged):
	case canRebuild(path):
		r.notices.warnf("%s is damaged, but restore can rebuild it from parity; check the disk", path)
	default:
		r.notices.warnf("%s is damaged; check the disk, and remove the file with snapshot rm", path)
	}
}

// SavedText describes a snapshot that was just saved.
func SavedText(saved backup.Info, to Recipients) string {
	text := fmt.Sprintf("%s: revision %d, %s, %s",
		saved.Path, saved.Rev, format.Plural(saved.Keys, "key"), format.HumanSize(saved.Size))
	if HasHistory(saved) {
		text += ", with history"
	}
	if len(to) > 0 {
		text += ", encrypted"
	}
	return text
}

// noteEncryptionChange tells the user if the previous snapshot was encrypted, and the one that was
// just saved is unencrypted or has other recipients. If the new snapshot is encrypted, it also says
// how many unencrypted snapshots remain. earlier is sorted newest first.
//
// A plain snapshot can follow an encrypted one only if that is the first among plain ones; see
// Database.EncryptedBackupIn.
func noteEncryptionChange(n *Notices, saved Backup, earlier []Backup) {
	earlier = filter(earlier, func(b Backup) bool { return b.Name == saved.Name })
	if len(earlier) == 0 {
		return
	}

	previous := earlier[0]
	wasEncrypted, isEncrypted := previous.Recipients != "", saved.Recipients != ""
	switch {
	case wasEncrypted && !isEncrypted:
		n.warnf("%s is not encrypted, unlike the previous snapshot; is --encrypt-to missing?", saved.Path)
	case wasEncrypted && previous.Recipients != saved.Recipients:
		n.notef("the recipients have changed; earlier snapshots still need the earlier keys")
	}

	// Count only the files that --keep has not removed.
	var plain int64
	for _, b := range earlier {
		if _, err := os.Stat(b.Path); err == nil && b.Encoding != Encrypted {
			plain++
		}
	}
	if plain > 0 && isEncrypted {
		n.notef("the directory still has %s of this database", format.Plural(plain, "unencrypted snapshot"))
	}
}

// HistoryNotes returns what to tell the user after a snapshot of db was written.
func HistoryNotes(db DB) (n Notices) {
	if server, ok := db.(*serverbackup.Server); ok && !server.WithHistory {
		n.notef("a snapshot has no history unless you add --history; earlier revisions stay on the server")
	}
	return n
}
