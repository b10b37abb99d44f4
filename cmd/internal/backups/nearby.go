package backups

import (
	"cmp"
	"os"
	"slices"
	"strings"

	"kvsh/engine/ospath"
)

// kvsh sometimes mentions a backup although the user has named no backup directory, as in the
// command info and in the hint for a damaged database. This file looks for a backup in the usual
// places. For /srv/notes.kv, these are /srv and /srv/backups. The search is best effort, and treats
// a directory that it cannot read as empty.

// Nearby returns the backups of any database that are in the parent directory of d, or in its
// subdirectory backups, sorted as by List. If the path of d is a link, it looks beside the link and
// beside its target. To be quick, it leaves out older compressed backups, unless it notices a
// damaged file with the name of d.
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
	return d.LikelyBackups(d.listNearby(listForRestore), "")
}

// likelyName returns the Name, or guesses it from a file name that the user has chosen.
func (b *Backup) likelyName() string { return cmp.Or(b.Name, NameOf(withoutEncoding(b.Path))) }

// listNearby calls listDir once for each distinct directory that Nearby searches.
func (d Database) listNearby(listDir func(string) ([]Backup, error)) (all []Backup) {
	parent := ospath.Parent(d.Path)
	realParent := ospath.Parent(ospath.ResolveLinks(d.Path))
	dirs := []string{parent, ospath.Join(parent, "backups"), realParent, ospath.Join(realParent, "backups")}

	var seen []os.FileInfo
	for _, dir := range dirs {
		info, _ := os.Stat(dir)
		if slices.ContainsFunc(seen, func(other os.FileInfo) bool { return os.SameFile(info, other) }) {
			continue
		}
		seen = append(seen, info)
		list, _ := listDir(dir)
		all = append(all, list...)
	}

	Sort(all)
	return all
}

// LikelyBackups returns the series of d among all, like SeriesIn. If d has no series, it returns
// the backups that may be from before a move: the backups with its Source (database ID and copy
// ID), or with its name if the Source is unknown.
//
// source stands in for d.Source if that is empty. It may be just the end of a Source, which is all
// that is known of a database without a manifest.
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

// NewestNearby returns the newest nearby backup that is likely to be of the database at path, or
// the zero Backup. LikelyBackups explains source.
func NewestNearby(path, source string) Backup {
	d := Identify(path)
	likely := d.LikelyBackups(d.Nearby(), source)
	if len(likely) > 0 {
		return likely[0]
	}
	return Backup{}
}
