package importexport

import (
	"context"
	"time"

	"kvsh/cmd/internal/dbpath"
	"kvsh/cmd/internal/exit"
	"kvsh/cmd/internal/session"
	"kvsh/cmd/internal/times"
	"kvsh/engine/local"
	"kvsh/engine/setting"
)

// parseImportTime parses the value of --time, and checks that the import will be a commit of its own in a directory.
func parseImportTime(s *session.Session, text string) (time.Time, error) {
	t, err := times.ParseTime(text)
	if err != nil {
		return t, err
	}
	switch {
	case t.After(time.Now()):
		return t, exit.Usagef("--time is in the future")
	case t.UTC().Year() < 1971: // the engine would take it for a clock that was never set
		return t, exit.Usagef("--time is before 1971 (UTC)")
	case s.DB.InTx() || s.TriedCopy() != "":
		return t, exit.Usagef("--time cannot be used inside a transaction or try")
	case dbpath.IsURL(s.Path()) || dbpath.IsMemory(s.Path()):
		return t, exit.Refusedf("--time needs a database in a directory, and not in memory or on a server")
	}
	return t, nil
}

// checkDryRunTime gives a dry run the error that the real commit would get for t, the value of --time.
func (f *loadedFile) checkDryRunTime(ctx context.Context, s *session.Session, t time.Time) error {
	wouldCommit := f.written.Dry && f.hasChanges()
	if t.IsZero() || !wouldCommit {
		return nil
	}
	if !dbpath.IsDatabase(s.Path()) || s.DB.AcceptsArchive(ctx) {
		return nil // a new database accepts any time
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
		return refusal.WithHint("to keep every version", "config", setting.Keep, "forever")
	}
	return refusal.WithHint("import old versions into a new database, oldest first")
}
