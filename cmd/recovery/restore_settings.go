package recovery

import (
	"fmt"
	"slices"

	"kvsh/cmd/internal/notice"
	"kvsh/cmd/internal/session"
	"kvsh/engine/manifest"
	"kvsh/engine/setting"
	"kvsh/engine/vfs"
)

// manifestAt returns the manifest of the database at path, or nil if it is missing or damaged.
func manifestAt(path string) *manifest.Manifest {
	man, err := manifest.Read(vfs.At(vfs.OS, path))
	if err != nil {
		return nil
	}
	return man
}

// warnOfWeakerSettings warns if a restore has weakened the setting fsync or shortened history.keep.
// A restored database has the settings of its backup, so a replacement can revert such a setting
// unnoticed. The arguments are the manifests from before and after the restore, which store the
// settings. Either may be nil.
func warnOfWeakerSettings(s *session.Session, replaced, restored *manifest.Manifest) {
	if replaced == nil || restored == nil {
		return
	}

	for _, def := range setting.Defaults {
		before := setting.Shown(def.Name, replaced.Setting(def.Name, def.Value))
		after := setting.Shown(def.Name, restored.Setting(def.Name, def.Value))
		if protection(def.Name, after) < protection(def.Name, before) {
			text := fmt.Sprintf("the restore has changed %s from %s to %s; to change it back", def.Name, before, after)
			s.Tell(notice.Warning(text, notice.Run("config", def.Name, before)))
		}
	}
}

// protection ranks the values of the setting called name. The higher the result, the less data can
// be lost. Results are comparable only for the same setting, and are 0 for a setting that protects
// nothing.
func protection(name, value string) int64 {
	switch name {
	case setting.Fsync:
		return int64(slices.Index([]string{setting.Never, setting.Interval, setting.Always}, value))
	case setting.Keep:
		keep, _ := setting.ParseKeep(value) // An invalid value ranks lowest.
		return int64(keep)
	}
	return 0
}
