package serverbackup

import (
	"context"
	"errors"
	"fmt"
	"io"
	"iter"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"kvsh/cmd/internal/serverid"
	"kvsh/engine"
	"kvsh/engine/backup"
	"kvsh/engine/disk/manifest"
	"kvsh/engine/disk/snapshotfile"
	"kvsh/engine/disk/table"
	"kvsh/engine/history"
	"kvsh/engine/local"
	"kvsh/engine/progress"
	"kvsh/engine/remote"
	"kvsh/engine/remote/transfer"
	"kvsh/engine/setting"
	"kvsh/engine/syncer"
)

// This file restores a snapshot to a database on a Redis or etcd server. The target must have no
// keys, unless an unfinished restore has left them. There are two cases:
//
//	target                  method   the restored keys                 history
//	new                     create   keep their revisions and dates    restored on request
//	all keys were deleted   refill   count as new writes               the target keeps its own
//
// In the second case, the keys must be new writes in order to win over the deletes.
//
// Only a new database also gets the sync metadata. That is the version of each key's last write,
// from which the command sync tells which of two databases has the newer value, or that their
// writes conflict.

// Restore verifies the plain snapshot at the path snapshot, and restores it into the empty
// database at url. Like a restored directory, the database becomes a new copy of the database in
// the snapshot. Of the settings, it gets only history.keep, which a refill never shortens.
//
// If withHistory is set, the database gets every state in the snapshot, or the error is a
// transfer.ErrPartialHistory. isMove is as in backup.Options, and counts only with the history.
func Restore(ctx context.Context, snapshot string, server remote.Backups, url string, withHistory, isMove bool) (backup.Info, error) {
	info, err := verifyUnmapped(ctx, snapshot)
	if err != nil {
		return info, err
	}
	isNew, err := CheckTarget(ctx, server, url, withHistory)
	if err != nil {
		return info, err
	}

	return info, snapshotfile.WithContent(snapshot, func(content *io.SectionReader) error {
		t, err := table.OpenReader(content, filepath.Base(snapshot))
		if err != nil {
			return err
		}
		defer t.Release()

		// A move keeps the fork that an earlier restore has planned.
		man := snapshotfile.ManifestOf(&t.Info)
		if !isMove {
			man.PlanFork(time.Now())
		}
		fork, _ := man.ForkAfter(info.Rev)

		r := serverRestore{
			server: server, path: snapshot, info: info, reader: transfer.NewReader(t, withHistory), fork: fork,
			keep:     man.Setting(setting.Keep, setting.DefaultKeep),
			identity: restoredIdentity(ctx, &t.Info, server, url),
		}
		defer r.reader.Close()

		if isNew {
			return r.create(ctx, withHistory)
		}
		return r.refill(ctx)
	})
}

// ErrNeedsNewName is the cause of a transfer.ErrPartialHistory if the keys of the target were all
// deleted.
var ErrNeedsNewName = errors.New("only a new name can take a history")

// CheckTarget is like the server's CanRestore, but also refuses to restore a history into a
// database that has its own.
func CheckTarget(ctx context.Context, server remote.Backups, url string, withHistory bool) (isNew bool, err error) {
	isNew, err = server.CanRestore(ctx)
	if err == nil && withHistory && !isNew {
		err = fmt.Errorf("%w: %s has been in use, and %w", transfer.ErrPartialHistory, url, ErrNeedsNewName)
	}
	return isNew, err
}

// A serverRestore is the state of Restore.
type serverRestore struct {
	server   remote.Backups
	path     string // of the snapshot
	info     backup.Info
	reader   *transfer.Reader
	fork     engine.Rev // as in transfer.Image
	keep     string     // the setting history.keep in the snapshot
	identity string     // the text of the serverid.Identity that the database gets
}

// create restores into a new database.
func (r *serverRestore) create(ctx context.Context, withHistory bool) error {
	image, err := r.image(ctx, withHistory)
	if err != nil {
		return err
	}
	hasHistory := r.info.History.From != 0
	if err := r.addPendingSyncMetadata(ctx, withHistory && hasHistory); err != nil {
		return err
	}
	return r.server.Restore(ctx, image)
}

// image describes the new database. It reads no keys yet: the server calls image.Newest to get the
// keys, and then image.Log, if that is set, to get the commits.
func (r *serverRestore) image(ctx context.Context, withHistory bool) (image *transfer.Image, err error) {
	image = &transfer.Image{Rev: r.info.Rev, Stamp: r.info.Stamp, Fork: r.fork, Keep: r.keep, Identity: r.identity}
	if !withHistory {
		isWanted := liveUserKeysAnd(history.SyncFamily, history.ConflictFamily, history.IncrementFamily)
		image.Newest = func(put putEntry) error { return r.copyKeys(ctx, isWanted, put) }
		return image, nil
	}

	// A history also needs the deleted and the expired keys.
	isWanted := func(e *engine.Entry) bool { return !isServerOnly(e.Key) }
	image.Newest = func(put putEntry) error { return r.copyKeys(ctx, isWanted, put) }
	image.Log = func(put putCommit) error { return r.reader.Log(ctx, put) }
	image.Outline, err = r.reader.Outline()
	return image, err
}

// These are the functions with which a server receives a key and a commit.
type (
	putEntry  = func(engine.Entry) error
	putCommit = func(engine.Commit, iter.Seq[transfer.Change]) error
)

// addPendingSyncMetadata adds the sync metadata for the writes in the snapshot that were not synced
// yet. It does nothing if the database has never been synced.
//
// The next sync would derive the versions of those writes from the copy that made them, but a
// server does not record that copy, and other versions would cause false conflicts. So this
// computes the metadata that sync would write (package syncer calls it notes), and adds it to the
// keys that r.reader yields. withTombstones includes the deletes in the snapshot's history.
func (r *serverRestore) addPendingSyncMetadata(ctx context.Context, withTombstones bool) error {
	db, err := local.Open(r.path, local.Options{ReadOnly: true, MustExist: true})
	if err != nil {
		return err
	}
	defer db.Close()

	isSynced, err := syncer.IsSynced(ctx, db)
	if err != nil || !isSynced {
		return err
	}
	if !withTombstones {
		return syncer.PendingNotes(ctx, db, r.reader.AddNote)
	}

	// The state of a snapshot lacks the tombstones of deleted keys. They are only in the temporary
	// database into which db unpacks its history, so read that instead.
	files, path, err := db.LogFiles(ctx)
	if err != nil {
		return err
	}
	unpacked, err := local.Open(path, local.Options{FS: files, ReadOnly: true, MustExist: true})
	if err != nil {
		return err
	}
	defer unpacked.Close()
	return syncer.PendingNotes(ctx, unpacked, r.reader.AddNote)
}

// refill restores into a database whose keys were all deleted.
func (r *serverRestore) refill(ctx context.Context) error {
	// The new commits get later stamps than the snapshot, even if the clock is behind.
	return r.server.Refill(ctx, r.info.Stamp, func(put putEntry) error {
		if err := r.copyKeys(ctx, liveUserKeysAnd(), put); err != nil {
			return err
		}
		if err := r.extendRetention(ctx); err != nil {
			return err
		}
		return r.server.SetIdentity(ctx, r.identity)
	})
}

// liveUserKeysAnd returns a filter for the keys that are neither deleted nor expired. It accepts
// the user's column families, and any of kvsh's own families that reserved lists.
func liveUserKeysAnd(reserved ...string) func(*engine.Entry) bool {
	now := time.Now()
	return func(e *engine.Entry) bool {
		family, _, _ := strings.Cut(e.Key, "\x00")
		return e.Live(now) && (!engine.IsReserved(family) || slices.Contains(reserved, family))
	}
}

// copyKeys calls put with the newest version of each key that isWanted accepts.
func (r *serverRestore) copyKeys(ctx context.Context, isWanted func(*engine.Entry) bool, put putEntry) error {
	step := progress.Begin(ctx, progress.Progress{Doing: "write", Total: r.info.Keys})
	isCounted := liveUserKeysAnd()
	return r.reader.Newest(ctx, func(e engine.Entry) error {
		if isCounted(&e) {
			progress.Add(step, 1)
		}
		if !isWanted(&e) {
			return nil
		}
		return put(e)
	})
}

// extendRetention sets the database's history.keep to the value in the snapshot, but only if that
// is longer. A shorter one would cut the history that the database already has.
func (r *serverRestore) extendRetention(ctx context.Context) error {
	saved, savedErr := setting.ParseKeep(r.keep)
	current, currentErr := setting.KeepOf(ctx, r.server)
	if err := errors.Join(savedErr, currentErr); err != nil || saved <= current {
		return err
	}
	return r.server.SetSetting(ctx, setting.Keep, r.keep)
}

// restoredIdentity returns the identity that makes the database at url a new copy of the database
// in a snapshot.
func restoredIdentity(ctx context.Context, snapshot *table.Info, server remote.Backups, url string) string {
	// The error is ignored, because an unfinished restore has no identity to read.
	text, syncID, _ := server.Identity(ctx)
	previous := serverid.Parse(text, syncID, url)

	id := serverid.New(url)
	id.ID = snapshot.Database
	if id.ID == previous.ID {
		// The database is restored over itself. Keeping its location continues its series, even if
		// the URL has changed.
		id.Location = previous.Location
	}
	id.Restored = manifest.Restore{Stamp: snapshot.SnapshotStamp, Copy: id.Copy}
	return id.String()
}
