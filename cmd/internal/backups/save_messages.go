package backups

import (
	"errors"
	"fmt"
	"os"
	"slices"

	"kvsh/cmd/internal/exit"
	"kvsh/cmd/internal/notice"
	"kvsh/engine"
	"kvsh/engine/backup"
	"kvsh/format"
)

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
		summary += fmt.Sprintf("; --keep waits two days before it prunes %s of an earlier copy at this path",
			format.Plural(n, "snapshot"))
	}

	r.notices.notef("%s", summary)
	r.warnOfLastHistory(r.series)
}

// warnOfLastHistory names the snapshots that --keep spares for their history. Every run does so,
// because such a file may also hold a value that the user has erased since, and believes to be
// pruned.
func (r *jobRun) warnOfLastHistory(series Series) {
	if r.Keep == nil {
		return
	}
	remedy := "a restore or a repair has cut the history since, so move that file to another directory"
	if !HasHistory(r.database.Info) {
		remedy = "add --history, or move that file away or remove it"
	}
	for _, b := range series.lastWithHistory(r.historyKeep) {
		if !r.database.isManagedByUser(b) {
			r.notices.warnf("%s has history that no later snapshot has, and --keep leaves it; %s", b.Path, remedy)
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

// countWaiting returns how many snapshots are left only because the earlier copy that saved them
// was still in use recently.
func (r *jobRun) countWaiting() (n int64) {
	if r.Keep == nil {
		return 0
	}
	d := r.database
	guard := d.newPruneGuard(r.series)
	for _, b := range r.Keep.notKept(r.series) {
		isOfEarlierCopy := d.isAtLocationOf(b) && !sameDirectory(&d.Backup, &b)
		staysAnyway := d.isManagedByUser(b) || d.isBehind(b)
		if isOfEarlierCopy && !staysAnyway && !guard.mayPrune(b) {
			n++
		}
	}
	return n
}

// divergedError returns the error about a snapshot that the database does not descend from.
func (r *jobRun) divergedError(b Backup) error {
	outcome := "the backup is saved"
	if r.DryRun {
		outcome = "the backup would be saved"
	}
	return &exit.Error{
		Code: exit.No,
		Msg:  fmt.Sprintf("%s, but %s has a different history: the database was replaced with an older copy", outcome, b),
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

// warnOfRestore warns, at the first save after a restore, if the database lacks changes that an
// earlier snapshot has.
func (r *jobRun) warnOfRestore(earlier Series) {
	discarded := r.database.discardedByRestore(earlier)
	if len(discarded) > 0 && discarded[0].Path == earlier[0].Path {
		r.notices.warnf("%s was restored to a state before %s; --keep counts that file separately from the new snapshots",
			r.Path, discarded[0])
	}
}

// rollbackWarning is about a snapshot that has diverged from a later state of the same
// directory.
const rollbackWarning = "%s has changes that %s lacks: " +
	"either the database was replaced with an older copy, or one of the two is a clone"

// warnOfRollback warns if the previous snapshot has diverged from its directory. At the first
// save from a host or path, a rollback looks the same as a new clone, so checkDescent does not see
// that snapshot.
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

// warnOfOtherFiles warns of damaged snapshots with the name of the database, and of a lost database
// that it has replaced.
func (r *jobRun) warnOfOtherFiles(all []Backup) {
	if b, ok := r.database.lostPredecessor(all, r.series); ok {
		had := ""
		if b.Keys != UnknownKeys {
			had = ", which had " + format.Plural(b.Keys, "key")
		}
		r.notices.warnf("%s is not the database that %s was taken from%s. "+
			"If the original was lost or its disk is not mounted, "+
			"restore that file; otherwise move the old snapshots to another directory", r.Path, b, had)
	}

	for _, b := range all {
		if b.Name == r.database.Name {
			r.warnOfDamage(b.Path, b.Err)
		}
	}
}

// warnOfDamage warns if err says that an earlier snapshot is damaged.
func (r *jobRun) warnOfDamage(path string, err error) {
	if errors.Is(err, engine.ErrDamaged) {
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

// noteEncryptionChange tells the user if the snapshot that was just saved is encrypted differently
// from the earlier ones in its directory, which are sorted newest first.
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
