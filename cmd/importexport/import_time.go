package importexport

import (
	"context"
	"time"

	"kvsh/cmd/internal/dbpath"
	"kvsh/cmd/internal/message/exit"
	"kvsh/cmd/internal/session"
	"kvsh/cmd/internal/times"
	"kvsh/engine/local"
	"kvsh/engine/setting"
)

// import --time backdates the commit, so that old versions of a file can be imported as history.
// The engine refuses a time that is too early, such as one before the newest revision, with a
// local.TooEarlyError. This file validates the flag, and explains that refusal.

// parseImportTime parses the value of --time. It also checks that the import can be backdated: it
// must be a commit of its own, to a database in a directory, and not to the copy that the try
// command makes.
func parseImportTime(s *session.Session, text string) (time.Time, error) {
	t, err := times.ParseTime(text)
	if err != nil {
		return t, err
	}

	switch {
	case t.After(time.Now()):
		return t, exit.Usagef("--time is in the future")
	case t.UTC().Year() < 1971:
		// The engine would take such a time for a clock that was never set.
		return t, exit.Usagef("--time is before 1971 (UTC)")
	case s.DB.InTx() || s.TriedCopy() != "":
		return t, exit.Usagef("--time cannot be used inside a transaction or try")
	case dbpath.IsURL(s.Path()) || dbpath.IsMemory(s.Path()):
		return t, exit.Refusedf("--time needs a database in a directory, and not in memory or on a server")
	}
	return t, nil
}

// checkDryRunTime returns the error that a dry run would get for its time if it really committed. t
// is the value of --time, or zero without that flag.
func (f *loadedFile) checkDryRunTime(ctx context.Context, s *session.Session, t time.Time) error {
	wouldCommit := f.written.Dry && f.hasChanges()
	if t.IsZero() || !wouldCommit {
		return nil
	}

	// A database that does not exist yet, or that is fresh from init with the default history.keep,
	// accepts any time.
	if !dbpath.IsDatabase(s.Path()) || s.DB.AcceptsArchive(ctx) {
		return nil
	}
	db, err := s.Files()
	if err != nil {
		return err
	}
	return db.CheckCommitTime(ctx, t)
}

// refuseEarlyTime adds the exit status and a hint to the engine's refusal of --time.
func refuseEarlyTime(early *local.TooEarlyError) error {
	refusal := exit.Refusedf("--time %v", early)
	if early.Newest.IsZero() {
		// The obstacle is the setting history.keep, and not a newer revision.
		return refusal.WithHint("to keep every version", "config", setting.Keep, "forever")
	}
	return refusal.WithHint("import old versions into a new database, oldest first")
}
