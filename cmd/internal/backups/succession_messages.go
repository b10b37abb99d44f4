package backups

import (
	"fmt"
	"path/filepath"
	"strings"

	"kvsh/cmd/internal/dbpath"
	"kvsh/cmd/internal/message/exit"
	"kvsh/cmd/internal/message/notice"
	"kvsh/cmd/internal/message/quote"
	"kvsh/engine/backup"
	"kvsh/engine/ospath"
	"kvsh/format"
)

// This file tells the user about a database that has replaced another (succession.go). kvsh cannot
// know whether that was an accident, so the messages give two commands: one that brings the earlier
// database back, and one that starts afresh. Both can be reversed. They have absolute paths,
// because the user may copy them from cron's mail.

// standInError returns the error of a backup job or a monitor for the stand-in at path, whose life
// is l. If path is "", the database is not known.
func standInError(path string, l *life) *exit.Error {
	lost := l.standsInFor.last
	subject := path
	if path == "" {
		subject = "the database in " + l.last.Path
	}

	message := fmt.Sprintf("%s seems to have taken the place of a lost database: it began with %s, and %s has %s",
		subject, keysText(l.first.keys), lost.Path, keysText(lost.Keys))
	return &exit.Error{Code: exit.No, Msg: message, Hint: waysOut(path, l, lost)}
}

// replacementWarning returns the warning about the database at path, whose life l may follow a
// loss.
func replacementWarning(path string, l *life) notice.Notice {
	previous := l.predecessor.last
	ways := waysOut(path, l, previous)
	text := fmt.Sprintf("%s is not the database that %s was taken from, which had %s; %s",
		path, previous.Path, keysText(previous.Keys), ways.Text)
	return notice.Warning(text, ways.Commands...)
}

func keysText(keys int64) string {
	if keys == UnknownKeys {
		return "an unknown number of keys"
	}
	return format.Plural(keys, "key")
}

// waysOut returns the advice for the database at path, which may be "" if it is not known. l is its
// life, and lost is the snapshot to go back to.
func waysOut(path string, l *life, lost Backup) notice.Notice {
	afresh := moveAwayCommand(l)
	if path == "" {
		return notice.Note("if the earlier database was lost, restore that file; to start afresh, move its snapshots away", afresh)
	}

	restore := func(how string) notice.Command {
		return notice.Sh("kvsh", dbpath.Absolute(path), "restore", dbpath.Absolute(lost.Path), how)
	}
	if dbpath.IsURL(path) {
		// A server has no --replace. The database stays the new one, so the snapshots must go too.
		text := "copy its keys back, in each column family"
		if HasHistory(lost.Info) {
			text = "restore that file with --history to a new name, or give up its history and " + text
		}
		return notice.Note("if the earlier database was lost, "+text, restore("--all"),
			afresh.WithLabel(notice.Indent+"after that, or to start afresh, move its snapshots away"))
	}

	text, putBack := "put it back", restore("--replace")
	if HasHistory(lost.Info) {
		text, putBack = "stop the programs that use this one, and put it back", putBackWithHistory(path, l, lost)
	}
	return notice.Note("check that its disk is mounted; if the earlier database was lost, "+text, putBack,
		afresh.WithLabel(notice.Indent+"or, to start afresh, move its snapshots away"))
}

// putBackWithHistory returns a command that moves the database at path aside, and restores lost in
// its place. restore --replace would leave out the history. If path is a link, the link stays.
//
// The name for the database is the same every night, and nothing is moved if it is taken. So if the
// user runs the command again, it retries a restore that has failed, and otherwise changes nothing.
func putBackWithHistory(path string, l *life, lost Backup) notice.Command {
	db := dbpath.Canonical(path)
	aside := backup.KeptName(db, l.first.time)
	return notice.Written(fmt.Sprintf("test -e %[1]s || mv %[2]s %[1]s; kvsh -d %[2]s restore %[3]s",
		quote.ForSh(aside), quote.ForSh(db), quote.ForSh(dbpath.Absolute(lost.Path))))
}

// moveAwayCommand returns a command that moves the snapshots of all the predecessors of l into a
// subdirectory, where kvsh does not look for them.
func moveAwayCommand(l *life) notice.Command {
	const subdirectory = "earlier"

	var names []string
	for _, earlier := range l.replaced {
		for _, b := range earlier.saved {
			names = append(names, quote.ForSh(filepath.Base(b.Path)))
			if HasChecksum(b.Path) {
				names = append(names, quote.ForSh(filepath.Base(b.Path)+ChecksumSuffix))
			}
		}
	}

	dir := quote.ForSh(dbpath.Absolute(ospath.Dir(l.last.Path)))
	return notice.Written(fmt.Sprintf("(cd %s && mkdir -p %s && mv -n -- %s %[2]s)", dir, subdirectory, strings.Join(names, " ")))
}

// latestIsOfStandIn returns the refusal of restore --latest, which would take newest, the snapshot
// of a stand-in. lost is the last snapshot of the lost database.
func (o *Request) latestIsOfStandIn(newest, lost Backup) error {
	refusal := exit.Refusedf("the latest snapshot, %s, has %s, and its database seems to have taken the place of a lost one",
		newest.Path, keysText(newest.Keys))
	refusal.Hint = notice.Note("restore the lost database, which had "+keysText(lost.Keys), notice.Run(o.Command(lost.Path)...),
		notice.Run(o.Command(newest.Path)...).WithLabel(notice.Indent+"or go on with the new one"))
	return refusal
}

// latestIsOfOtherCopy returns the refusal of restore --latest, which would take newest, the snapshot
// of a copy that has run beside the requested database. own is the last snapshot of that database.
func (o *Request) latestIsOfOtherCopy(newest, own Backup) error {
	refusal := exit.Refusedf("the latest snapshot, %s, is of a copy that has run elsewhere, side by side with this database", newest.Path)
	refusal.Hint = notice.Note("restore the last snapshot from this host and path", notice.Run(o.Command(own.Path)...),
		notice.Run(o.Command(newest.Path)...).WithLabel(notice.Indent+"or go on with the other copy"))
	return refusal
}
