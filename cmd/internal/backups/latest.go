package backups

import (
	"fmt"
	"slices"
	"strings"

	"kvsh/cmd/internal/dbpath"
	"kvsh/cmd/internal/exit"
	"kvsh/cmd/internal/notice"
	"kvsh/cmd/internal/quote"
)

// latest returns the snapshot that --latest takes. Like "restic restore latest", it goes by the time of the save alone.
func (o *Request) latest(all []Backup, dir string) (Backup, error) {
	named := o.namesakes(all)
	if len(named) == 0 && len(all) > 0 {
		return Backup{}, exit.Refusedf("%s holds no snapshot with the name of this database", quote.Word(dir)).
			WithHint("--latest takes a file called NAME-TIME.kvs; name the database that was saved, or the file to restore")
	}
	saved := slices.DeleteFunc(latestSavedFirst(named), o.isLater)
	if len(saved) == 0 {
		return newestOf(named, dir, o) // the error says why
	}
	newest := saved[0]
	if isFuture(newest.Created) {
		return newest, exit.Refusedf("%s is dated in the future", newest.Path).
			WithHint("check the clock; if it is right, name the file to restore, and move that one to another directory")
	}
	// A file that cannot be read stops the restore, unless its name says that it is older.
	mayBeNewer := slices.DeleteFunc(named, func(b Backup) bool { return b.Err == nil || b.isNamedBefore(newest) })
	return newestOf(append(mayBeNewer, newest), dir, o)
}

// namesakes returns the files that "snapshot save" has named after the requested database. If the user has not named a
// database, the only name in the directory will do.
func (o *Request) namesakes(all []Backup) []Backup {
	byName := make(map[string][]Backup)
	var lastName string
	for _, b := range all {
		if b.Name != "" {
			byName[b.Name], lastName = append(byName[b.Name], b), b.Name
		}
	}
	for _, path := range o.For {
		for _, spelling := range []string{path, strings.TrimRight(path, "/")} { // tab completion adds a slash
			if named := byName[dbpath.Name(spelling)]; named != nil {
				return named
			}
		}
	}
	if o.IsUnnamed && len(byName) == 1 {
		return byName[lastName]
	}
	return nil
}

// warnOfSetback warns if the file that --latest has taken may lack the user's data: a lost database was created again, a
// stale copy was the last to save, or two copies both took writes, as in a rolling update.
func (o *Request) warnOfSetback(n *Notices, chosen Backup, all []Backup) {
	earlier := slices.DeleteFunc(latestSavedFirst(o.namesakes(all)), o.isLater)[1:]
	if len(earlier) > 0 && earlier[0].DatabaseID() != chosen.DatabaseID() {
		n.warnf("%s is the newest snapshot, but the one before it is of another database: %s", chosen.Path, earlier[0])
		return
	}
	for _, b := range earlier { // a clock that was set back can put the latest state anywhere
		isAhead := b.Stamp > chosen.Stamp || (b.Source == chosen.Source && b.Rev > chosen.Rev)
		if isAhead && b.DatabaseID() == chosen.DatabaseID() {
			n.warnf("%s is the newest snapshot, but %s has a later state", chosen, b)
			return
		}
	}
	if len(earlier) > 0 && earlier[0].Provenance.Restored != chosen.Provenance.Restored && !chosen.isRestoredFrom(earlier[0]) {
		n.warnf("%s is the newest snapshot, but %s is of another copy, and may have writes that it lacks", chosen, earlier[0])
	}
}

// latestAlternative returns the end of the hint with which restore asks the user to choose a file.
func (o *Request) latestAlternative(all []Backup, dir string) notice.Command {
	b, err := o.latest(all, dir)
	if err != nil {
		return notice.Command{Label: fmt.Sprintf("%s--latest cannot choose either: %v", notice.Indent, err)}
	}
	words := slices.Concat(o.Command(dir), o.AtFlag(), []string{"--latest"})
	return notice.Run(words...).WithLabel(notice.Indent + "or always take the newest file, which is now " + b.Path)
}
