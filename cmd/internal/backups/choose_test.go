package backups

import (
	"io/fs"
	"slices"
	"testing"
	"time"

	"kvsh/cmd/internal/times"
	"kvsh/engine"
	"kvsh/engine/backup"
	"kvsh/engine/disk/manifest"
)

// Stories count days from the beginning of 2020.
func dateOf(day int) time.Time { return time.Date(2020, 1, day, 0, 0, 0, 0, time.UTC) }

func stampOf(day int) engine.Stamp { return engine.Stamp(dateOf(day).UnixMilli()) << 16 }

// fileOf returns the path of the snapshot of a day, or "" for day 0.
func fileOf(day int) string {
	if day == 0 {
		return ""
	}
	return "nowhere/app" + dateOf(day).Format(TimeLayout) + Suffix
}

// saves returns the snapshots that a database saves on some days. The revision of each is its day.
func saves(d Database, days ...int) (files []Backup) {
	for _, day := range days {
		b := d.Backup
		b.Path, b.Created, b.Rev, b.Stamp = fileOf(day), dateOf(day), engine.Rev(day), stampOf(day)
		files = append(files, b)
	}
	return files
}

func unreadableFile(day int, err error) []Backup {
	return []Backup{{Path: fileOf(day), Name: "app", Err: err}}
}

// restoredFrom returns a database that was restored from the snapshot of a day.
func restoredFrom(day int, d Database) Database {
	d.Provenance.Restored = manifest.Restore{Stamp: stampOf(day), Copy: d.Place.Inode}
	return d
}

// lost returns what is known of a database after its directory is gone.
func lost(d Database) Database {
	d.Source, d.Place, d.Provenance.Restored = "", manifest.Place{}, manifest.Restore{}
	return d
}

func TestChoose(t *testing.T) {
	var (
		app, moved, copied, secondCopy = at(1, 1, 1), at(1, 1, 2), at(2, 1, 2), at(2, 1, 1)
		testRestore, newMachine        = restoredFrom(1, secondCopy), restoredFrom(2, at(2, 2, 1))
		recreated, server              = secondCopy, app
		latest                         = Request{Latest: true, Databases: []string{"app.kv"}}
		atRev2                         = Request{At: times.Moment{Rev: 2}}
		join                           = slices.Concat[[]Backup]
	)
	recreated.Source = "new-2"
	server.Path = "redis://server/app"
	server.follows = func(b *Backup) error {
		if b.Rev == 2 {
			return backup.ErrOtherHistory
		}
		return nil
	}
	putBack := saves(app, 1, 3, 4)
	putBack[2].Rev = 2
	large := app
	large.Keys = 300
	savedLate := saves(app, 2)
	savedLate[0].Created = dateOf(4)

	type outcome struct {
		reason      reason // 0 if restore takes file
		file, other string
	}
	takes := func(day int) outcome { return outcome{file: fileOf(day)} }
	problems := func(r reason, day, otherDay int) outcome { return outcome{r, fileOf(day), fileOf(otherDay)} }

	for story, c := range map[string]struct {
		files   []Backup
		db      Database // zero if the user names none
		request Request
		want    outcome
	}{
		"lost the database": {
			files: saves(app, 1, 2, 3), db: lost(app), want: takes(3),
		},
		"wants an earlier revision": {
			files: saves(app, 1, 2, 3), db: app, request: atRev2, want: takes(2),
		},
		"wants a revision before the first backup": {
			files: saves(app, 3, 4), db: app, request: atRev2, want: problems(tooEarly, 3, 0),
		},
		"wants a revision whose backup is damaged": {
			files: join(unreadableFile(2, engine.ErrDamaged), saves(app, 3)), db: app, request: atRev2, want: problems(tooEarly, 3, 2),
		},
		"never saved": {
			db: app, want: problems(noSnapshot, 0, 0),
		},
		"moved the database": {
			files: join(saves(app, 1, 2), saves(moved, 3)), db: lost(moved), want: takes(3),
		},
		"moved the database, and restores at the old path": {
			files: join(saves(app, 1, 2), saves(moved, 3)), db: lost(app), want: problems(mayHaveMoved, 3, 2),
		},
		"saved a test copy once": {
			files: join(saves(app, 1, 2), saves(copied, 3)), db: lost(app), want: takes(2),
		},
		"runs a test copy beside the original": {
			files: join(saves(app, 1, 3), saves(copied, 2, 4)), db: lost(app), want: takes(3),
		},
		"runs a test copy, and names no database": {
			files: join(saves(app, 1, 3), saves(copied, 2, 4)), want: problems(separateSeries, 4, 3),
		},
		"runs two containers with one name": {
			files: join(saves(app, 1, 3), saves(secondCopy, 2, 4)), db: lost(app), want: problems(concurrentCopies, 4, 3),
		},
		"runs two containers, and the database in one is damaged": {
			files: join(saves(app, 1, 3), saves(secondCopy, 2, 4)), db: app, want: takes(3),
		},
		"runs two containers, and says --latest": {
			files: join(saves(app, 1, 3), saves(secondCopy, 2, 4)), request: latest, want: takes(4),
		},
		"tried a restore last week": {
			files: join(saves(app, 1, 9), saves(testRestore, 2)), db: lost(app), want: problems(inactiveCopy, 9, 2),
		},
		"tried a restore months ago": {
			files: join(saves(app, 1, 90), saves(testRestore, 2)), db: lost(app), want: takes(90),
		},
		"replaced the machine": {
			files: join(saves(app, 1, 2), saves(newMachine, 3)), want: takes(3),
		},
		"replaced the machine, and restores on the old one": {
			files: join(saves(app, 1, 2), saves(newMachine, 3)), db: lost(app), want: problems(restoredCopy, 3, 2),
		},
		"lost the database, and a script created an empty one": {
			files: join(saves(app, 1, 2), saves(recreated, 3)), db: recreated, want: problems(separateSeries, 3, 2),
		},
		"lost the database, and says --latest after a script created an empty one": {
			files: join(saves(large, 1, 2), saves(recreated, 3)), request: latest, want: problems(savedByStandIn, 3, 2),
		},
		"put back an older copy of the directory": {
			files: putBack, db: app, want: problems(diverged, 3, 4),
		},
		"restarted the server from an old dump": {
			files: saves(server, 1, 2, 3), db: server, want: problems(serverRolledBack, 3, 2),
		},
		"has an old backup that is damaged": {
			files: join(unreadableFile(1, engine.ErrDamaged), saves(app, 2)), db: app, want: takes(2),
		},
		"finds the last backup damaged": {
			files: join(saves(app, 1), unreadableFile(2, engine.ErrDamaged)), db: app, want: problems(mayBeDamaged, 2, 1),
		},
		"finds the only backup damaged": {
			files: unreadableFile(1, engine.ErrDamaged), db: app, want: problems(noneIntact, 1, 0),
		},
		"may not read the last backup": {
			files: join(saves(app, 1), unreadableFile(2, fs.ErrPermission)), db: app, want: problems(mayBeUnreadable, 2, 0),
		},
		"has no key for an old backup": {
			files: join(unreadableFile(1, ErrLocked), saves(app, 2)), db: app, want: takes(2),
		},
		"has no key for the last backup": {
			files: join(saves(app, 1), unreadableFile(2, ErrLocked)), db: app, want: problems(mayBeUnreadable, 2, 0),
		},
		"says --latest for a revision before the first backup": {
			files: saves(app, 3, 4), request: Request{Latest: true, Databases: latest.Databases, At: atRev2.At}, want: problems(tooEarly, 3, 0),
		},
		"restored a copy, and the original saved its old state again": {
			files: join(savedLate, saves(newMachine, 3)), want: problems(restoredCopy, 3, 2),
		},
		"uses a server that never went back": {
			files: saves(server, 1, 3), db: server, want: takes(3),
		},
		"says --latest for another database": {
			files: saves(app, 1), request: Request{Latest: true, Databases: []string{"other.kv"}}, want: problems(noFileWithName, 0, 0),
		},
		"says --latest after the clock was wrong": {
			files: saves(app, 1, 50_000), request: latest, want: problems(datedInFuture, 50_000, 0),
		},
	} {
		Sort(c.files)
		chosen, why := c.request.choose(choiceInput{c.files, c.db, c.db.SeriesIn(c.files)})
		got := outcome{file: chosen.Path}
		if why != nil {
			got = outcome{why.reason, why.file.Path, why.other.Path}
		}
		if got != c.want {
			t.Errorf("the user %s: choose() = %+v, want %+v", story, got, c.want)
		}
	}
}
