package local

import (
	"context"
	"fmt"
	"slices"

	"kvsh/engine/disk/manifest"
	"kvsh/engine/setting"
)

// Settings are named values in MANIFEST, so they apply to every process that opens the database.
// Package setting defines the names, the valid values and the defaults.

// Settings returns all settings of the database. Settings that were never set have their
// default value.
func (db *DB) Settings(ctx context.Context) ([]setting.Setting, error) {
	settings := slices.Clone(setting.Defaults)
	err := db.viewCore(ctx, func(core *txCore) error {
		for i := range settings {
			s := &settings[i]
			s.Value = setting.Shown(s.Name, core.base.Man.Setting(s.Name, s.Value))
		}
		return nil
	})
	if err != nil {
		return nil, fmt.Errorf("read the settings: %w", err)
	}
	return settings, nil
}

// SetSetting changes a setting of the database. The change is durable, and applies to the
// next commit of every process. SetSetting also makes all earlier commits durable. It returns
// engine.ErrInvalid if setting.Check does.
func (db *DB) SetSetting(ctx context.Context, name, value string) error {
	if err := db.setSetting(ctx, name, value); err != nil {
		return fmt.Errorf("set %s: %w", name, err)
	}
	return nil
}

func (db *DB) setSetting(ctx context.Context, name, value string) error {
	db = db.active()
	done, err := db.beginCall(ctx)
	if err != nil {
		return err
	}
	defer done()
	if err := db.checkWritable(); err != nil {
		return err
	}
	if err := setting.Check(name, value); err != nil {
		return err
	}
	if err := db.create(ctx); err != nil {
		return err
	}

	return db.changeManifest(ctx, func(next *manifest.Manifest) error {
		if err := storeSetting(next, Setting{Name: name, Value: value}); err != nil {
			return err
		}

		// Defaults are normally not stored. But an import into a new database may extend
		// history.keep unless the user has set it. So before the first commit, store even the
		// default.
		isDefaultKeep := name == setting.Keep && value == setting.DefaultKeep
		if isDefaultKeep && db.writer.mark.Pos.Rev == 0 {
			next.Set(name, value)
		}

		// The settings fsync and replica decide how the log is opened, so have the next commit open
		// it again.
		db.writer.closeLog()
		return db.fsyncLog()
	})
}

// isReplica reports whether a database is a copy that only Receive may write.
func isReplica(man *manifest.Manifest) bool { return man.Setting(setting.Replica, "off") == "on" }

// storeSetting sets a setting in a manifest. A default value is stored by removing the setting.
func storeSetting(man *manifest.Manifest, s Setting) (err error) {
	s.Value, err = setting.Stored(s.Name, s.Value)
	if err != nil {
		return err
	}
	if slices.Contains(setting.Defaults, s) {
		s.Value = ""
	}
	man.Set(s.Name, s.Value)
	return nil
}
