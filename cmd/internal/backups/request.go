package backups

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"kvsh/cmd/internal/dbpath"
	"kvsh/cmd/internal/serverbackup"
	"kvsh/cmd/internal/times"
	"kvsh/engine/local"
)

// This file describes what the user asks of restore, and finds out which database that is about.
// A directory may hold the backups of several databases, each in a Series of its own, and restore
// must choose from the right one.

// A Request says which state to restore, and how. Most of its fields are the flags of restore.
type Request struct {
	At        times.Moment // the revision or time of the state
	To        string       // the new database, as it was typed; empty without --to
	Target    string       // the path or URL that To stands for
	Replace   bool         // replace an existing database
	DryRun    bool         // change nothing
	History   bool         // restore the whole history, or fail
	NoHistory bool         // restore no history, as --history=false asks
	Latest    bool         // take the newest file with the name of the database, whatever its series
	KeyFlags  []string     // the flags that select keys, as they were typed; nil for a full restore

	// Selects reports whether KeyFlags select a key. It is nil for a full restore.
	Selects func(family, key string) bool

	// TakesHistory means that the target is a new directory, which may get a history without
	// --history.
	TakesHistory bool

	// IsForRepair means that the state is not restored, but is one of the sources of a repair.
	IsForRepair bool

	// Databases has the paths or URLs of the databases whose backups are wanted, in the order of
	// preference.
	Databases []string

	// UsesDefaultDB means that the user has named no database, so Databases begins with the
	// default.
	UsesDefaultDB bool

	// OpenServer opens a URL in Databases.
	OpenServer func(url string) (*serverbackup.Server, error)
}

// Command returns the words of a command that restores another backup in the same way. It leaves
// out --at and --latest, which choose the backup.
func (o *Request) Command(from string) []string {
	words := append([]string{"restore", from}, o.KeyFlags...)
	if o.History {
		words = append(words, "--history")
	} else if o.NoHistory {
		words = append(words, "--history=false")
	}
	if o.Replace {
		words = append(words, "--replace")
	} else if o.To != "" {
		words = append(words, "--to", o.To)
	}
	if o.DryRun {
		words = append(words, "--dry-run")
	}
	return words
}

// AtFlag returns the flag --at with its value, or nil if the request is for the newest state.
func (o *Request) AtFlag() []string {
	switch {
	case o.At.Rev != 0:
		return []string{"--at", fmt.Sprint(o.At.Rev)}
	case !o.At.IsNow():
		return []string{"--at", o.At.Time.Format(time.RFC3339Nano)}
	}
	return nil
}

// collectChoiceInput finds the first wanted database that has a series among all, the snapshots in
// the directory. That database stays open until the caller calls release, so that Request.choose
// can consult its log.
func (o *Request) collectChoiceInput(all []Backup) (_ choiceInput, release func()) {
	if o.Latest {
		// --latest ignores the series, so it needs no database.
		return choiceInput{all: all}, releaseNothing
	}

	for _, path := range o.wantedDatabases(all) {
		db, release := o.identifyWithLog(path)
		if own := db.SeriesIn(all); own != nil {
			return choiceInput{all: all, db: db, own: own}, release
		}
		release()
	}
	return choiceInput{all: all}, releaseNothing
}

func releaseNothing() {}

// wantedDatabases returns the paths whose backups are wanted, in the order of preference. That is
// o.Databases, unless the user has named no database and the target of --to has backups of its own.
// So "restore backups --to notes.kv" takes the backups of notes.kv if there are any, and otherwise
// the backups of the default database.
func (o *Request) wantedDatabases(all []Backup) []string {
	if !o.UsesDefaultDB || o.Target == "" {
		return o.Databases
	}

	// Tab completion adds a slash to the path, and a save then names its files differently. So try
	// the target with and without a slash.
	target := strings.TrimRight(o.Target, "/")
	spellings := []string{o.Target, target, target + "/"}
	hasNamedFiles := func(path string) bool { return slices.ContainsFunc(all, namedAfter(path)) }

	hasSeries := Identify(target).SeriesIn(all) != nil
	isNamedLikeDefault := NameOf(target) == NameOf(o.Databases[0])
	hasOwnFiles := !isNamedLikeDefault && slices.ContainsFunc(spellings, hasNamedFiles)
	if hasSeries || hasOwnFiles {
		return spellings
	}
	return o.Databases
}

// identifyWithLog describes the database at path. If it can be opened, the description includes
// what its log says, and is valid until release. Errors are ignored, because a damaged database is
// a common reason for a restore.
func (o *Request) identifyWithLog(path string) (_ Database, release func()) {
	described := Identify(path)
	var db interface {
		DB
		Close() error
	}
	var err error
	switch {
	case dbpath.IsURL(path):
		db, err = o.OpenServer(path)
	case described.isIdentified():
		db, err = local.Open(path, local.Options{ReadOnly: true})
	default:
		return described, releaseNothing
	}
	if err != nil {
		return described, releaseNothing
	}

	described, _ = described.WithLog(context.Background(), db)
	return described, func() { db.Close() }
}
