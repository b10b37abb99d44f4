package store

import (
	"cmp"
	"context"
	"strconv"

	"kvsh/engine"
	"kvsh/engine/setting"
)

// A database on a server has the setting history.keep (setting.Keep), which says how long the log
// is kept. If its backend is a Confirmer, it also has acks (setting.Acks). The other settings of a
// local database do not apply, because the server's own configuration decides those matters.

var _ setting.Store = (*Store)(nil)

// Settings implements setting.Store. A setting that was never set has its default.
func (s *Store) Settings(ctx context.Context) ([]setting.Setting, error) {
	confirmer, hasAcks := unguarded(s.backend).(Confirmer)
	if !hasAcks {
		keep, err := s.backend.Setting(ctx, setting.Keep)
		return []setting.Setting{shownKeep(keep)}, err
	}
	keep, acks, err := confirmer.SettingAndAcks(ctx, setting.Keep)
	return []setting.Setting{{Name: setting.Acks, Value: cmp.Or(acks, "0")}, shownKeep(keep)}, err
}

func shownKeep(stored string) setting.Setting {
	return setting.Setting{Name: setting.Keep, Value: setting.Shown(setting.Keep, cmp.Or(stored, setting.DefaultKeep))}
}

// SetSetting implements setting.Store. For a valid setting that only a local database has, it
// returns engine.ErrUnsupported. It waits for no replica, so acks can be lowered while they are down.
func (s *Store) SetSetting(ctx context.Context, name, value string) error {
	stored, err := s.storedSetting(name, value)
	if err != nil {
		return err
	}
	if s.options.ReadOnly {
		return engine.ErrReadOnly
	}
	if err := s.CheckCreate(ctx); err != nil {
		return err
	}
	return s.backend.SetSetting(ctx, name, stored)
}

// storedSetting validates the value of a setting, and returns the text to store for it.
func (s *Store) storedSetting(name, value string) (string, error) {
	_, hasAcks := unguarded(s.backend).(Confirmer)
	if name == setting.Acks && hasAcks {
		acks, err := setting.ParseAcks(value)
		return strconv.Itoa(acks), err
	}

	stored, err := setting.Stored(name, value)
	if err == nil && name != setting.Keep {
		return "", engine.Errorf(engine.ErrUnsupported, "%s is a setting of the server", name)
	}
	return stored, err
}
