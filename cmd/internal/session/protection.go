package session

import (
	"cmp"
	"strings"

	"kvsh/cmd/internal/dbconn"
	"kvsh/cmd/internal/dbpath"
	"kvsh/cmd/internal/message/quote"
)

// --dry-run and --readonly promise that the database does not change, so they must also hold for
// any kvsh that the command starts, however indirectly. A program therefore gets protectVariable,
// which pairs each of these flags with the database that it protects:
//
//	\ndry-run\n/data/shop.kv\nreadonly\nredis://cache/app
//
// A kvsh that finds its database there runs each command as if it had that flag, and cannot turn it
// off. Other databases stay writable, and so does the copy that the command try makes. A nested
// command appends its own pairs.

const protectVariable = "KVSH_PROTECT"

// The names of the flags in protectVariable.
const (
	dryRunFlag   = "dry-run"
	readOnlyFlag = "readonly"
)

// An inheritance is what the kvsh processes above this one have put in its environment.
type inheritance struct {
	protected string // the value of protectVariable
	isTried   bool   // TryVariable is set
}

// inheritance reads the environment only once, because every line of a script needs the result.
func (s *Session) inheritance() *inheritance {
	if s.inherited == nil {
		s.inherited = &inheritance{protected: s.Getenv(protectVariable), isTried: s.Getenv(TryVariable) != ""}
	}
	return s.inherited
}

// Protect turns on --dry-run or --readonly for the running command, if the open transaction began
// with that flag, or if a parent process protects the database that the command may write to. name
// is that database as the user gave it, or "" for the session's database.
func (s *Session) Protect(name string) {
	p := s.DB.Tx().Protection().Or(s.inheritedProtection(name))
	if p.DryRun {
		s.Settings.DryRun = true
	}
	if p.ReadOnly {
		s.Settings.ReadOnly, s.Settings.readOnlyIsGiven = true, true
	}
}

// Protection returns the flags that are in force for the session's database, from whatever source.
func (s *Session) Protection() dbconn.Protection {
	given := dbconn.Protection{DryRun: s.Settings.DryRun, ReadOnly: s.IsReadOnlyByChoice()}
	return given.Or(s.DB.Tx().Protection()).Or(s.inheritedProtection(""))
}

// inheritedProtection returns the flags with which parent processes protect a database. name is as
// for Protect.
func (s *Session) inheritedProtection(name string) (p dbconn.Protection) {
	pairs := s.inheritance().protected
	if pairs == "" {
		return p
	}
	path := s.Database(cmp.Or(name, s.namedPath()))
	for rest := strings.Split(pairs, "\n"); len(rest) > 2; rest = rest[2:] {
		flag, protected := rest[1], unquotePath(rest[2])
		if dbpath.IsSameDatabase(path, protected) {
			p = p.Or(dbconn.Protection{DryRun: flag == dryRunFlag, ReadOnly: flag == readOnlyFlag})
		}
	}
	return p
}

// protectingEnvironment returns the variable that makes a program inherit p for the databases at
// paths, or nil if the environment of this process says enough.
func (s *Session) protectingEnvironment(p dbconn.Protection, paths ...string) []string {
	added := ""
	for _, path := range paths {
		// The database in memory of another process is a different one.
		if path == "" || dbpath.IsMemory(path) {
			continue
		}
		name := dbpath.Absolute(path)
		if dbpath.IsURL(path) {
			name = quote.HidePasswords(path)
		}

		inherited := s.inheritedProtection(path)
		if p.DryRun && !inherited.DryRun {
			added += encodePair(dryRunFlag, name)
		}
		if p.ReadOnly && !inherited.ReadOnly {
			added += encodePair(readOnlyFlag, name)
		}
	}

	if added == "" {
		return nil
	}
	return []string{protectVariable + "=" + s.inheritance().protected + added}
}
