package backups

import (
	"cmp"
	"os"
	"slices"
	"strings"

	"kvsh/engine/backup"
	"kvsh/engine/ospath"
)

// Nearby returns the backups beside the database and in backups/ there, sorted as by List.
// If the path is a link, it looks beside the link and beside its target. To be quick, it leaves out
// older compressed backups, unless it notices a damaged file.
func (d Database) Nearby() []Backup {
	recent := d.listNearby(listRecent)
	if slices.ContainsFunc(recent, func(b Backup) bool { return b.Name == d.Name && b.isDamaged() }) {
		return d.listNearby(List)
	}
	return recent
}

// Alternatives returns the backups near b that seem to be of the same database, newest first. They
// may include b.
func (b *Backup) Alternatives() []Backup {
	d := Database{Backup: *b}
	d.Name = b.likelyName()
	return d.LikelyBackups(d.listNearby(List), "")
}

// likelyName returns the Name, or guesses it from a file name that the user has chosen.
func (b *Backup) likelyName() string { return cmp.Or(b.Name, NameOf(withoutEncoding(b.Path))) }

// listNearby calls listDir once for each distinct directory that Nearby searches.
func (d Database) listNearby(listDir func(string) ([]Backup, error)) (all []Backup) {
	parent := ospath.Parent(d.Path)
	realParent := ospath.Parent(backup.ResolveLinks(d.Path))
	dirs := []string{parent, ospath.Join(parent, "backups"), realParent, ospath.Join(realParent, "backups")}

	var seen []os.FileInfo
	for _, dir := range dirs {
		info, _ := os.Stat(dir)
		if slices.ContainsFunc(seen, func(other os.FileInfo) bool { return os.SameFile(info, other) }) {
			continue
		}
		seen = append(seen, info)
		list, _ := listDir(dir) // A missing or unreadable directory has no backups.
		all = append(all, list...)
	}

	Sort(all)
	return all
}

// LikelyBackups is like SeriesIn, but for a database without a series, it returns the backups that
// may be from before it was moved. source replaces d.Source if that is empty, and may be only the
// end of the identifier.
func (d Database) LikelyBackups(all []Backup, source string) []Backup {
	if own := d.SeriesIn(all); own != nil {
		return own
	}

	source = cmp.Or(d.Source, source)
	if source == "" {
		return filter(all, func(b Backup) bool { return b.Err == nil && b.likelyName() == d.Name })
	}
	return filter(all, func(b Backup) bool { return b.Err == nil && strings.HasSuffix(b.Source, source) })
}

// NewestIn returns the newest snapshot in dir that belongs to the database at path. If none belongs
// to that database, it returns the newest snapshot of any database.
func NewestIn(dir, path string) (newest Backup, ok bool) {
	all, _ := listRecent(dir) // A missing or unreadable directory has no backups.
	readable := latestSavedFirst(all)
	if len(readable) == 0 {
		return Backup{}, false
	}
	if own := Identify(path).SeriesIn(all); own != nil {
		return own[0], true
	}
	return readable[0], true
}

// NewestNearby returns the newest of the LikelyBackups that are Nearby, or one without a path.
func NewestNearby(path, source string) Backup {
	d := Identify(path)
	likely := d.LikelyBackups(d.Nearby(), source)
	if len(likely) > 0 {
		return likely[0]
	}
	return Backup{}
}
