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
	isNamed := s.Settings.DB != "" || inEnvironment
	if isNamed {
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
		if isNamed || name == "" {
			continue
		}
		if err := checkNamesakes(s, place, name, groups[name], now, maxAge); err != nil {
			return err
		}
	}
	return nil
}

// checkNamesakes returns an error unless each of the databases that are saved under one name has a current backup. For
// a copy of a database it only warns, because the copy may be the same database before it was moved or restored.
func checkNamesakes(s *session.Session, place, name string, all []backups.Backup, now time.Time, maxAge time.Duration) error {
	const advice = "if it is no longer in use, move its snapshots to another directory"
	sameDatabase := func(a, b backups.Backup) bool { return a.Database() == b.Database() }
	sameCopy := func(a, b backups.Backup) bool { return a.IsOfSame(b) }
	for _, database := range partition(all, sameDatabase) {
		if err := checkCurrent(place, "one of the databases named "+name, database, now, maxAge); err != nil {
			return err.WithHint("check that its backup job runs; " + advice)
		}
		for _, one := range partition(database, sameCopy) {
			if err := checkCurrent(place, "one copy of "+name, one, now, maxAge); err != nil {
				s.Warn(err.Msg + "; " + advice)
			}
		}
	}
	return nil
}

// partition groups backups. Each one joins the first group whose first member it belongs with.
func partition(all []backups.Backup, belongs func(first, b backups.Backup) bool) (groups [][]backups.Backup) {
	for _, b := range all {
		i := slices.IndexFunc(groups, func(group []backups.Backup) bool { return belongs(group[0], b) })
		if i < 0 {
			groups = append(groups, []backups.Backup{b})
		} else {
			groups[i] = append(groups[i], b)
		}
	}
	return groups
}

// hadState reports whether the history of the database has the state in a backup. So a backup from before the database was
// moved to another disk still counts.
func hadState(ctx context.Context, s *session.Session, b backups.Backup) bool {
	db, err := s.Files()
	return err == nil && db.Source() == b.Source && db.Follows(ctx, b.Rev, b.Stamp) == nil
}

func checkCurrent(place, name string, all []backups.Backup, now time.Time, maxAge time.Duration) *session.Error {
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
