package session

import (
	"cmp"
	"path/filepath"
	"strings"
	"time"

	"kvsh/format"
)

// CopyHint is the hint for a damaged snapshot. Its command is CopyIntact.
const CopyHint = "another snapshot may be intact; copy the intact part of this one to a new database"

// OtherSnapshotHint is the hint for a damaged snapshot that repair cannot read.
const OtherSnapshotHint = "another snapshot may be intact"

// CopyIntact returns the words of a command that copies the intact part of the database at a path to a new database.
func CopyIntact(path string) []string {
	return []string{"-d", path, "repair", "--to", strings.TrimSuffix(path, filepath.Ext(path)) + "-repaired.kv"}
}

// NewestBackup returns the newest backup of a database in its directory and in backups/ there, or one without a path
// if there is none. isUsable may be nil, or reject backups. source identifies the database. If the database is
// damaged, source may be empty: then the names of the backups must match. Or it may be only the end of the identifier.
func NewestBackup(db, source string, isUsable func(*Backup) bool) (newest Backup) {
	name := DatabaseName(db)
	for _, dir := range []string{filepath.Dir(db), filepath.Join(filepath.Dir(db), "backups")} {
		list, _ := RecentBackups(dir) // no directory or no permission: no backup
		for _, b := range list {
			isOurs := strings.HasSuffix(b.Source, source)
			if source == "" {
				isOurs = cmp.Or(b.Name, DatabaseName(b.Path)) == name
			}
			if b.Err == nil && isOurs && (newest.Path == "" || b.Rev > newest.Rev) && (isUsable == nil || isUsable(&b)) {
				newest = b
			}
		}
	}
	return newest
}

func Ago(now, t time.Time) string {
	if now.Sub(t) < time.Second { // or in the future, by another clock
		return "just now"
	}
	return format.HumanAge(now, t) + " ago"
}
