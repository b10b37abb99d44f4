package cmd

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	"kvsh/cmd/backups"
	"kvsh/cmd/session"
)

// clockSlack is how far in the future a backup may seem to be, because the clocks of two machines differ. One that is
// further ahead does not count as current, or it would hide a stopped job until that time.
const clockSlack = time.Hour

// checkAge returns an error unless the intact backups from one place include a current one. If the user has named a
// database, the backup must be of that database. Otherwise every database that is saved there regularly needs one.
func checkAge(ctx context.Context, s *session.Session, place string, intact []backups.Backup, maxAge time.Duration) error {
	groups := make(map[string][]backups.Backup) // by the name of the database
	_, inEnvironment := s.LookupEnv("KVSH_DB")
	if s.Settings.DB != "" || inEnvironment {
		db := backups.Identify(s.Path())
		groups[s.Path()] = slices.DeleteFunc(slices.Clone(intact), func(b backups.Backup) bool {
			if db.Source == "" { // it is missing, or on another machine
				return b.Name != db.Name
			}
			return !db.Made(b) && !hadState(ctx, s, b)
		})
	} else {
		for _, b := range intact {
			groups[b.Name] = append(groups[b.Name], b)
		}
		if len(groups) > 1 {
			delete(groups, "") // files that somebody saved once, by hand
		}
	}
	now := time.Now()
	for _, name := range slices.Sorted(maps.Keys(groups)) {
		if err := checkCurrent(place, name, groups[name], now, maxAge); err != nil {
			return err
		}
	}
	return nil
}

// hadState reports whether the history of the database has the state in a backup. So a backup from before the database was
// moved to another disk still counts.
func hadState(ctx context.Context, s *session.Session, b backups.Backup) bool {
	db, err := s.Files()
	return err == nil && db.Source() == b.Source && db.Follows(ctx, b.Rev, b.Stamp) == nil
}

func checkCurrent(place, name string, all []backups.Backup, now time.Time, maxAge time.Duration) error {
	var newest backups.Backup
	var lastRun time.Time
	for _, b := range all {
		if run := b.LastRun(); run.After(lastRun) && run.Before(now.Add(clockSlack)) {
			newest, lastRun = b, run
		}
	}
	of := ""
	if name != "" {
		of = " of " + name
	}
	e := &session.Error{Code: session.ExitNo, Hint: "check that the backup job runs, and that its disk is mounted"}
	switch {
	case len(all) == 0:
		e.Msg = fmt.Sprintf("%s has no intact backup%s", session.Quoted(place), of)
	case newest.Path == "":
		e.Msg, e.Hint = fmt.Sprintf("all backups%s in %s are dated in the future", of, session.Quoted(place)), "check the clock"
	case now.Sub(lastRun) > maxAge:
		e.Msg = fmt.Sprintf("no current backup%s: the last run was %s, with %s", of, session.Ago(now, lastRun), newest.Path)
	default:
		return nil
	}
	return e
}
