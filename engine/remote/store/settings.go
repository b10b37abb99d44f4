package store

import (
	"cmp"
	"context"

	"kvsh/engine"
	"kvsh/engine/setting"
)

// A database on a server has only one setting that users see: history.keep (setting.Keep), which
// says how long the log is kept. The other settings of a local database do not apply, because the
// server's own configuration decides those matters.

var _ setting.Store = (*Store)(nil)

// Settings implements setting.Store. It lists history.keep, with its default if it was never set.
func (s *Store) Settings(ctx context.Context) ([]setting.Setting, error) {
	stored, err := s.backend.Setting(ctx, setting.Keep)
	shown := setting.Shown(setting.Keep, cmp.Or(stored, setting.DefaultKeep))
	return []setting.Setting{{Name: setting.Keep, Value: shown}}, err
}

// SetSetting implements setting.Store. For a valid setting other than history.keep, it returns
// engine.ErrUnsupported.
func (s *Store) SetSetting(ctx context.Context, name, value string) error {
	stored, err := setting.Stored(name, value)
	if err != nil {
		return err
	}
	if name != setting.Keep {
		return engine.Errorf(engine.ErrUnsupported, "%s is a setting of the server", name)
	}
	if s.options.ReadOnly {
		return engine.ErrReadOnly
	}
	if err := s.CheckCreate(ctx); err != nil {
		return err
	}
	return s.backend.SetSetting(ctx, name, stored)
}
