package recovery

import (
	"fmt"

	"kvsh/cmd/internal/backups"
	"kvsh/cmd/internal/exit"
	"kvsh/cmd/internal/session"
	"kvsh/engine"
	"kvsh/engine/recovery"
	"kvsh/engine/vfs"
	"kvsh/format"
)

// This file has what check, repair and other commands say about a database that is damaged or may have lost the end of its log.

// shownFaults limits how many damaged places are shown to a person.
const shownFaults = 20

// newerBackup returns the newest backup of the database that has a later revision than its log, or one without a path. It
// looks among the given backups, and if there are none, beside the database and in backups/ there. If there is reason to
// think that the database is an incomplete copy, the backups of the original count too.
func newerBackup(s *session.Session, given []backups.Backup, mayBeCopy bool) (newer backups.Backup) {
	db := backups.Identify(s.Path())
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
	// Read the end of the log after the backups: other processes may be writing and saving.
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
		Code: exit.Damaged, // without engine.ErrDamaged, because no file is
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

// text says how many keys are affected. total is the number of keys in the database, an upper bound unless isExact, or 0
// if it is unknown.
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
