package recovery

import (
	"fmt"

	"kvsh/cmd/internal/backups"
	"kvsh/cmd/internal/message/exit"
	"kvsh/cmd/internal/session"
	"kvsh/engine"
	"kvsh/engine/disk/recovery"
	"kvsh/engine/vfs"
	"kvsh/format"
)

// This file has the parts of a damage report that check and repair share: the search for a backup
// that is newer than the database, and the count of affected keys.
//
// A newer backup matters because intact files can still be incomplete. If the log ends at revision
// 90 and a backup of the same database has revision 100, then the directory is an incomplete or
// older copy, or the two have diverged. No checksum can show that.

// shownFaults limits how many damaged places are shown to a person.
const shownFaults = 20

// newerBackup returns the newest backup of the session's database that has a later revision than
// the database's log. The result has an empty Path if there is no such backup, or if the database
// cannot be inspected.
//
// It searches given, or if given is empty, beside the database and in backups/ there. Normally only
// the database's own series counts, which is the backups that were saved from it. mayBeCopy means
// that the directory may be an incomplete copy of another one. If it has no series, the backups of
// the original then count instead.
func newerBackup(s *session.Session, given []backups.Backup, mayBeCopy bool) (newer backups.Backup) {
	db := backups.Identify(s.Path())
	// Source holds the database ID and the copy ID, without which no backup can be matched.
	if db.Source == "" {
		return newer
	}

	if len(given) == 0 {
		given = db.Nearby()
	}
	if mayBeCopy {
		given = db.LikelyBackups(given, "")
	} else {
		given = db.SeriesIn(given)
	}

	// Read the end of the log after listing the backups. In the other order, a commit and a backup
	// by other processes in between would make the database look outdated.
	dir := vfs.At(vfs.OS, s.Path())
	end, err := recovery.Inspect(dir, vfs.BootOf(dir))
	if err != nil {
		return newer
	}
	for _, b := range given {
		if b.Source == db.Source && b.Rev > max(end.End.Rev, newer.Rev) {
			newer = b
		}
	}
	return newer
}

// behindError says that a backup is newer than the database, whose log ends at rev.
func behindError(s *session.Session, newer backups.Backup, rev engine.Rev) *exit.Error {
	return &exit.Error{
		// The error does not wrap engine.ErrDamaged, because no file is damaged.
		Code: exit.Damaged,
		Msg:  fmt.Sprintf("%s ends at revision %d, but its backup %s is newer: the database is an incomplete or older copy, or the two have diverged", s.Path(), rev, newer),
	}
}

// unverifiedNames accompanies keys that were read from a record that fails its checksum.
const unverifiedNames = "key names read from a damaged record are unverified and may be wrong"

// A keyCount is what is known about the number of affected keys.
type keyCount struct {
	min, max int64
	isOpen   bool // there may be more than max
}

// text says how many keys are affected, as in "up to 5 keys affected" or "5 of 200 keys affected".
// total is the number of keys in the database, or 0 if that is unknown. Unless isExact is set,
// total is only an upper bound.
func (c keyCount) text(total int64, isExact bool) string {
	switch {
	case c.isOpen && c.min == 0:
		return "an unknown number of keys affected"
	case c.isOpen:
		return "at least " + format.HumanPlural(c.min, "key") + " affected"
	case c.min < c.max:
		return "up to " + format.HumanPlural(c.max, "key") + " affected"
	case total == 0:
		return format.HumanPlural(c.max, "key") + " affected"
	}

	of := "of"
	if !isExact {
		of = "of at most"
	}
	return fmt.Sprintf("%s %s %s affected", format.HumanCount(c.max), of, format.HumanPlural(max(total, c.max), "key"))
}
