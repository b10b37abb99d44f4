package session

import (
	"slices"
	"strings"

	"kvsh/engine/manifest"
	"kvsh/engine/vfs"
)

// A Identity has what is needed to recognize the backups of a database.
type Identity struct {
	Name   string // see DatabaseName
	Source string // see backup.Info; empty if the database is missing or too damaged to tell
	Place  manifest.Place
}

// Identify describes the database at a path, which need not exist.
func Identify(path string) Identity {
	d := Identity{Name: DatabaseName(path)}
	dir := vfs.At(vfs.OS, path)
	if man, err := manifest.Read(dir); err == nil {
		d.Source, d.Place = man.Ident.Source(), man.PlaceOf(dir)
	}
	return d
}

// ID returns the identifier that all copies of the database share, or "" if it is not known.
func (d Identity) ID() string {
	id, _, _ := strings.Cut(d.Source, "-")
	return id
}

// DatabaseID returns the identifier that all copies of the saved database share, or "" if the backup cannot be read.
func (b *Backup) DatabaseID() string { return Identity{Source: b.Source}.ID() }

// Made reports whether a backup was made of this very database, under whichever name.
func (d Identity) Made(b Backup) bool {
	return b.Err == nil && b.Source == d.Source && d.Place.Saved(b.Place, b.Created)
}

// Candidates returns the backups that may be meant for the database: those that it has made, those with its name, and
// files with a name of the user's choice unless they are of another database. If there is no backup of the first two
// kinds, nothing tells them apart, and it returns all.
func (d Identity) Candidates(all []Backup) []Backup {
	isOwn := func(b Backup) bool { return b.Name == d.Name || d.Made(b) }
	if !slices.ContainsFunc(all, isOwn) {
		return all
	}
	ids := map[string]bool{"": true, d.ID(): true} // a file that cannot be read may be of any database
	for _, b := range all {
		if isOwn(b) {
			ids[b.DatabaseID()] = true
		}
	}
	return slices.DeleteFunc(slices.Clone(all), func(b Backup) bool { return !isOwn(b) && (b.Name != "" || !ids[b.DatabaseID()]) })
}
