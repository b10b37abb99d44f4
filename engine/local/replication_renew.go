package local

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"kvsh/engine"
	"kvsh/engine/disk/manifest"
	"kvsh/engine/ospath"
	"kvsh/engine/setting"
	"kvsh/engine/vfs"
)

// A replica that has fallen behind the sender's history is renewed: a full copy replaces it, and
// the old replica is kept under another name. This file keeps those old replicas from piling up. If
// an old replica was merely behind, and so has nothing that the sender never had, its successor
// records that. The next renewal then removes it:
//
//	first renewal   B replaces A. A is kept, and B records that A was merely behind.
//	second renewal  C replaces B. B is kept, and A is removed.
//
// A sender that was rolled back in place, as by rsync or a disk snapshot, looks like one that has
// only moved on. So the keys of A and B are compared too, before A is removed. In any doubt, A
// stays.

// settingBehind is a hidden setting of a replica. It identifies the replica's predecessor (see
// replicaIDAt), if that was merely behind.
const settingBehind = "replica.behind"

// replicaIDAt identifies a copy at one revision.
func replicaIDAt(man *manifest.Manifest, rev engine.Rev) string {
	return fmt.Sprintf("%x.%x.%d", man.Ident.ID, man.Ident.Copy, rev)
}

// isReplicaAt reports whether id is the replicaIDAt of a copy, or of one that it has succeeded in a
// forget. These share the upper half of the copy ID.
func isReplicaAt(id string, man *manifest.Manifest, rev engine.Rev) bool {
	var (
		database []byte
		named    manifest.Identity
		namedRev engine.Rev
	)
	if _, err := fmt.Sscanf(id, "%x.%x.%d", &database, &named.Copy, &namedRev); err != nil {
		return false
	}
	copy(named.ID[:], database)
	return named.Source() == man.Ident.Source() && namedRev == rev
}

// isMerelyBehind reports whether a snapshot comes from the same sender as the replica old. If so,
// that sender has normally only moved on since. A sender is identified by its copy ID, which a
// restore or a repair changes, and by the place of its directory, which cp changes. After such a
// change, the replica may have data that exists nowhere else.
func isMerelyBehind(old, snapshot *manifest.Manifest) bool {
	sender := old.Setting(manifest.SettingSender, "")
	return sender != "" && sender == snapshot.Setting(manifest.SettingSender, "")
}

// removeOlderReplica removes the predecessor of the replica that was just replaced (A in the
// example above), if that is safe. kept is the new path of the replaced replica (B). The new
// replica must be durable. A failure is not an error of the renewal.
func (r *renewal) removeOlderReplica(ctx context.Context, kept string) {
	behindID := r.replacedMan.Setting(settingBehind, "")
	if behindID == "" {
		return
	}

	fsys, parent, name := vfs.OrOS(r.opts.FS), ospath.Dir(kept), filepath.Base(ospath.ResolveLinks(r.path))
	entries, _ := fsys.ReadDir(parent) // at worst, the older replica stays
	for _, e := range entries {
		path := ospath.Join(parent, e.Name())
		if !e.IsDir() || !isOldNameOf(name, e.Name()) {
			continue
		}

		// Inspect the directory through an open handle. With info, manifest.Remove can check that
		// the path still leads to the same directory.
		dir := vfs.At(fsys, path)
		if dir.Hold() != nil {
			continue
		}
		info, err := dir.Stat(".")
		isDisposable := err == nil && r.isDisposable(fsys, dir.SystemPath("."), behindID)
		dir.Release()
		if !isDisposable {
			continue
		}

		if !r.isSuperseded(ctx, path, kept) {
			return
		}
		if err := manifest.Remove(fsys, path, info); err != nil {
			r.opts.backupOptions().Tell(fmt.Sprintf("cannot remove the older replica %s: %v", path, err))
		} else {
			r.opts.backupOptions().Tell("removed the older replica " + path)
		}
		return
	}
}

// isDisposable reports whether the directory at path may be removed. It must hold the replica with
// behindID and none of the user's files. That replica must keep its history for a limited time, and
// no longer than the sender does.
func (r *renewal) isDisposable(fsys vfs.FS, path, behindID string) bool {
	man, err := manifest.Read(vfs.At(fsys, path))
	if err != nil || !isReplica(man) {
		return false
	}
	if keep, err := keepSetting(man); err != nil || keep == setting.Forever || keep > r.senderKeep {
		return false
	}

	entries, err := fsys.ReadDir(path)
	if err != nil || slices.ContainsFunc(entries, func(e fs.DirEntry) bool { return !manifest.IsOwn(e.Name()) }) {
		return false
	}
	if files, err := manifest.UserFiles(vfs.At(fsys, path)); err != nil || len(files) > 0 {
		return false
	}

	info, err := InfoOf(fsys, path)
	return err == nil && isReplicaAt(behindID, man, info.Rev)
}

// isSuperseded opens the replicas at two paths, and reports whether newer accounts for every key of
// older; see accountsFor. An error counts as false.
func (r *renewal) isSuperseded(ctx context.Context, older, newer string) bool {
	view := func(path string, fn func(engine.Tx) error) error {
		db, err := Open(path, Options{ReadOnly: true, FS: r.opts.FS, Now: r.opts.Now})
		if err != nil {
			return err
		}
		return errors.Join(db.View(ctx, fn), db.Close())
	}

	ok := false
	err := view(older, func(olderTx engine.Tx) error {
		return view(newer, func(newerTx engine.Tx) (err error) {
			ok, err = accountsFor(newerTx, olderTx)
			return err
		})
	})
	return ok && err == nil
}

// accountsFor reports whether each key of older is unchanged in newer, was overwritten later, or
// was certainly deleted.
//
// A key that is missing in newer may have been deleted, or lost in a rollback. Two histories that
// share a commit share all earlier ones. So if a key that was written no earlier is unchanged,
// newer has seen the write of the missing key, and must have deleted it since.
func accountsFor(newer, older engine.Tx) (bool, error) {
	families, err := older.Families()
	if err != nil {
		return false, err
	}

	// These are the highest revisions among the unchanged keys, and among the missing keys.
	var lastCommon, lastMissing engine.Rev
	// Families leaves out the default family, whose name is empty.
	for _, family := range append(families, "") {
		newerFamily := newer.In(family)
		for was, err := range older.In(family).Scan(engine.Range{KeysOnly: true}) {
			if err != nil {
				return false, err
			}
			is, err := newerFamily.Get(was.Key)
			switch {
			case errors.Is(err, engine.ErrNotFound):
				lastMissing = max(lastMissing, was.Rev)
			case err != nil:
				return false, err
			case is.Rev == was.Rev && is.Stamp == was.Stamp:
				lastCommon = max(lastCommon, was.Rev)
			case is.Rev <= older.Rev(): // older lacks this commit, so the histories have diverged
				return false, nil
			}
		}
	}
	return lastMissing <= lastCommon, nil
}

// isOldNameOf reports whether name is one that backup.Replace gives to a database that it has
// replaced. For example, a.kv becomes a-old-20260102T150405Z.kv. The suffix repeats if that
// database is replaced in turn.
func isOldNameOf(database, name string) bool {
	ext := filepath.Ext(database)
	suffix, hasStem := strings.CutPrefix(name, strings.TrimSuffix(database, ext))
	suffix, hasExt := strings.CutSuffix(suffix, ext)
	return hasStem && hasExt && regexp.MustCompile(`^(-old-\d{8}T\d{6}Z(-\d+)?)+$`).MatchString(suffix)
}
