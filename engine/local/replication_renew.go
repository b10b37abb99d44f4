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
	"kvsh/engine/backup"
	"kvsh/engine/manifest"
	"kvsh/engine/ospath"
	"kvsh/engine/setting"
	"kvsh/engine/vfs"
)

// A replica that has fallen behind the sender's history is replaced by a full copy, and kept under another name. If it was
// merely behind, the new replica records that, and the next such replacement removes it. So one old replica stays.
//
// A sender that was rolled back in place, as by rsync or a disk snapshot, looks like one that has only moved on. So the keys
// are compared too, before anything is removed.

// settingBehind holds the replicaIDAt of the replica that this one has replaced, if that was merely behind.
const settingBehind = "replica.behind"

// replicaIDAt identifies a copy at one revision.
func replicaIDAt(man *manifest.Manifest, rev engine.Rev) string {
	return fmt.Sprintf("%x.%x.%d", man.Ident.ID, man.Ident.Copy, rev)
}

// isMerelyBehind reports whether the sender of a snapshot has only moved on since it sent the replica old. A restore or a repair
// gives the sender another copy ID, and cp gives it another place. Then the replica may have data that exists nowhere else.
func isMerelyBehind(old, snapshot *manifest.Manifest) bool {
	sender := old.Setting(manifest.SettingSender, "")
	return sender != "" && sender == snapshot.Setting(manifest.SettingSender, "")
}

// removeOlderReplica removes the replica that the replaced one has recorded as merely behind. kept is the new path of the
// replaced one. The new replica must be durable.
func (r *renewal) removeOlderReplica(ctx context.Context, kept string) {
	behindID := r.replacedMan.Setting(settingBehind, "")
	if behindID == "" {
		return
	}

	fsys, parent, name := vfs.OrOS(r.opts.FS), ospath.Dir(kept), filepath.Base(backup.ResolveLinks(r.path))
	entries, _ := fsys.ReadDir(parent) // at worst, the older replica stays
	for _, e := range entries {
		path := ospath.Join(parent, e.Name())
		if !e.IsDir() || !isOldNameOf(name, e.Name()) {
			continue
		}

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

// isDisposable reports whether the directory at path holds nothing but the replica with behindID,
// which keeps history for a limited time, and no longer than the sender.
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
	return err == nil && replicaIDAt(man, info.Rev) == behindID
}

// isSuperseded reports whether the replica at the path newer accounts for every key of the one at older.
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
// was certainly deleted. Two histories that share a commit share all earlier ones. So a missing key
// was deleted if a key that is at least as recent is unchanged. Otherwise a rollback may have lost
// it.
func accountsFor(newer, older engine.Tx) (bool, error) {
	families, err := older.Families()
	if err != nil {
		return false, err
	}
	var lastCommon, lastMissing engine.Rev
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
// replaced. For example, a.kv becomes a-old-20260102T150405Z.kv.
func isOldNameOf(database, name string) bool {
	ext := filepath.Ext(database)
	suffix, hasStem := strings.CutPrefix(name, strings.TrimSuffix(database, ext))
	suffix, hasExt := strings.CutSuffix(suffix, ext)
	return hasStem && hasExt && regexp.MustCompile(`^-old-\d{8}T\d{6}Z(-\d+)?$`).MatchString(suffix)
}
