package local

import (
	"fmt"
	"io/fs"
	"path/filepath"
	"slices"
	"strings"

	"kvsh/engine"
	"kvsh/engine/backup"
	"kvsh/engine/manifest"
	"kvsh/engine/setting"
	"kvsh/engine/vfs"
)

// A replica that has fallen behind the sender's history is replaced by a full copy, and kept under another name. If it was
// merely behind, the new replica records that, and the next such replacement removes it. So one old replica stays.

// settingBehind holds the replicaState of the replica that this one has replaced, if that was merely behind.
const settingBehind = "replica.behind"

// replicaState identifies a copy at one revision.
func replicaState(man *manifest.Manifest, rev engine.Rev) string {
	return fmt.Sprintf("%x.%x.%d", man.Ident.ID, man.Ident.Copy, rev)
}

// isMerelyBehind reports whether the sender of a snapshot has only moved on since it sent the replica old. A restore or a repair
// gives the sender another copy number, and then the replica may have data that exists nowhere else.
func isMerelyBehind(old, snapshot *manifest.Manifest) bool {
	sender := old.Setting(manifest.SettingSender, "")
	return sender != "" && sender == snapshot.Setting(manifest.SettingSender, "")
}

// removeOlderReplica removes the replica that the replaced one has recorded as merely behind. kept is the new path of the
// replaced one. The new replica must be durable.
func (r *receiver) removeOlderReplica(kept string) {
	state := r.replacedMan.Setting(settingBehind, "")
	if state == "" {
		return
	}
	fsys, parent, name := vfs.OrOS(r.opts.FS), filepath.Dir(kept), filepath.Base(kept)
	prefix := name[:strings.LastIndex(name, "-old-")] + "-old-" // see backup.Replace
	entries, _ := fsys.ReadDir(parent)                          // at worst, the older replica stays
	for _, e := range entries {
		path := filepath.Join(parent, e.Name())
		if !e.IsDir() || !strings.HasPrefix(e.Name(), prefix) || !r.isDisposable(fsys, path, state) {
			continue
		}
		if err := backup.RemoveTree(fsys, path); err != nil {
			r.opts.backupOptions().Tell(fmt.Sprintf("cannot remove the older replica %s: %v", path, err))
		} else {
			r.opts.backupOptions().Tell("removed the older replica " + path)
		}
		return
	}
}

// isDisposable reports whether the directory at path holds nothing but a replica in the given state, which keeps history for a
// limited time, and no longer than the sender.
func (r *receiver) isDisposable(fsys vfs.FS, path, state string) bool {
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
	info, err := InfoOf(fsys, path)
	return err == nil && replicaState(man, info.Rev) == state
}
