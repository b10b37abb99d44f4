package recovery

import (
	"context"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"kvsh/cmd/internal/backups"
	"kvsh/cmd/internal/dbpath"
	"kvsh/cmd/internal/message/notice"
	"kvsh/cmd/internal/session"
	"kvsh/engine/backup"
	"kvsh/engine/ospath"
	"kvsh/engine/setting"
	"kvsh/format"

	"golang.org/x/sys/unix"
)

// This file has the last step of a full restore to a directory. backup.Restore creates a new
// database. With --replace, backup.RestoreInPlace swaps the restored database in, and keeps the old
// one under another name. Both read only a plain snapshot file, so any other source is first copied
// to a temporary file.

// An installJob creates or replaces a local database from a source, and reports the result.
type installJob struct {
	session *session.Session
	request *backups.Request
	source  backups.Source

	// endProgress removes the progress display, which must happen before the report.
	endProgress func()
}

// An installation describes a database that has been restored.
type installation struct {
	info    backup.Info
	path    string     // the path of the restored database
	oldPath string     // the new path of the replaced database, if there was one
	marker  syncMarker // what the next sync will do; zero without --replace
}

// run installs the source at target, as the user who must own the database.
func (j installJob) run(ctx context.Context, target string) error {
	// The type installer explains dir and name.
	install := func(snapshot, dir, name string, options backup.Options) error {
		result, err := j.installSnapshot(ctx, snapshot, name, options)
		if err != nil {
			return withSourceName(err, snapshot, j.source.Path)
		}
		j.endProgress()
		j.report(result, dir)
		return nil
	}

	options := backup.Options{
		OnNotice: j.session.NoticesOf(target),
		Wait:     j.session.Settings.EngineWait(),
		IsMove:   isMove(ctx, j.source, j.request),
	}
	if user, ok := ownerOfRestored(target, j.source.Backup); ok {
		return restoreForUser(ctx, user, j.source, target, options, install)
	}
	return withSnapshot(ctx, j.source, unpackDirectory(target), func(snapshot string) error {
		return install(snapshot, "", target, options)
	})
}

// isDatabase reports whether a source is a directory or a server, and not a snapshot.
func isDatabase(source backups.Source) bool {
	return dbpath.IsURL(source.Path) || dbpath.IsDatabase(source.Path)
}

// isMove reports whether a restore takes the newest state of a live database, and so leaves no
// commit behind whose revision it would have to skip. A replica may lack the last commits.
func isMove(ctx context.Context, source backups.Source, request *backups.Request) bool {
	if !isDatabase(source) || !request.At.IsNow() {
		return false
	}
	if source.DB == nil {
		return true
	}
	settings, err := source.DB.Settings(ctx)
	isReplica := slices.ContainsFunc(settings, func(s setting.Setting) bool { return s.Name == setting.Replica && s.Value == "on" })
	return err == nil && !isReplica
}

// unpackDirectory returns the directory in which a restore to target normally keeps the temporary
// plain copy of a snapshot. That is the parent of target, or target itself if only target is
// writable, as for a volume that is mounted in a read-only directory.
func unpackDirectory(target string) string {
	isWritable := func(dir string) bool { return unix.Access(dir+"/.", unix.W_OK) == nil }
	parent := ospath.Dir(target)
	if !isWritable(parent) && isWritable(target) {
		return target
	}
	return parent
}

// installSnapshot creates or replaces the database at target from a plain snapshot file.
func (j installJob) installSnapshot(ctx context.Context, snapshot, target string, options backup.Options) (*installation, error) {
	if !j.request.Replace {
		info, err := backup.Restore(ctx, snapshot, target, options)
		return &installation{info: info, path: target}, err
	}

	// If the database is synced, the keys that --replace changes are normally marked as newly
	// written, so that the next sync spreads the restore instead of undoing it.
	marker := syncMarker{s: j.session, path: target}
	options.Amend = func(draft func() (string, error)) error { return marker.amend(ctx, draft) }
	info, oldPath, err := backup.RestoreInPlace(ctx, snapshot, target, options)
	return &installation{info: info, path: target, oldPath: oldPath, marker: marker}, err
}

// report tells the user what was restored, and how to reverse a replacement. If the process has
// left the user's working directory, the paths in result are relative to dir. Otherwise dir is
// empty.
func (j installJob) report(result *installation, dir string) {
	s := j.session
	path := ospath.Join(dir, result.path)
	text := restoredText(path, result.info)

	hasReplaced := result.oldPath != ""
	if !hasReplaced {
		if j.request.History || backups.HasHistory(result.info) {
			text += historyPhrase(result.info)
		}
		s.Note(text)
		result.marker.report()
		j.noteHistoryLeftBehind(result, path)
		return
	}

	// The old path is already absolute if the target is a link to an absolute path.
	oldPath := result.oldPath
	if !filepath.IsAbs(oldPath) {
		oldPath = ospath.Join(dir, oldPath)
	}
	if strings.HasPrefix(oldPath, "-") {
		oldPath = "./" + oldPath // The commands below must not take it for a flag.
	}
	s.Note(text + "; the old database is " + oldPath)
	result.marker.report()
	j.noteHistoryLeftBehind(result, path)

	// Suggest diff only if the marker has compared the two databases, and has found changed keys.
	isOldKnownReadable := result.marker.marked > 0 && !result.marker.isDamaged
	if isOldKnownReadable {
		s.Tell(notice.Tip("to see which keys have changed", notice.Run("diff", oldPath)))
	}
	goBack := notice.Run("restore", "--replace", oldPath)
	s.Tell(notice.Tip("the history stays in the old database, so undo cannot reverse this; to go back", goBack))
}

// noteHistoryLeftBehind says how to get the history of the source, if the database at path lacks
// it although the user has not asked for that.
func (j installJob) noteHistoryLeftBehind(result *installation, path string) {
	hasReplaced := result.oldPath != ""
	hasArrived := backups.HasHistory(result.info) && !hasReplaced
	switch {
	case hasArrived || j.request.History || j.request.NoHistory:
	case backups.HasHistory(result.info) || backups.HasHistory(j.source.Info):
		j.session.Note(replaceLeavesHistory(j.source, j.request, path))
	case isDatabase(j.source):
		j.session.Note("the restored database starts without history; to get it, restore with --history to a new directory")
	}
}

func restoredText(target string, info backup.Info) string {
	committed := info.Stamp.Time().Local().Format(time.DateTime)
	return fmt.Sprintf("restored %s: revision %d of %s, %s", target, info.Rev, committed, format.Plural(info.Keys, "key"))
}
