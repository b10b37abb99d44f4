package query

import (
	"context"
	"slices"

	"kvsh/cmd/internal/notice"
	"kvsh/cmd/internal/session"
	"kvsh/engine"
	"kvsh/format/field"
)

// NameFields declares fields that the current command selects, sorts or summarizes by, or prints. Call it before the
// database is read.
func NameFields(s *session.Session, names ...string) {
	s.Settings.QueriedFields = slices.Concat(s.Settings.QueriedFields, names)
}

// fieldNames returns the fields that the conditions test. w may be nil.
func (w *Conditions) fieldNames() (names []string) {
	if w == nil {
		return nil
	}
	for _, c := range w.all {
		names = append(names, c.name)
	}
	return names
}

// warnOfShadowedKey warns if the command has queried key, although the values have a field of that name. It looks only at
// the first values in the range.
func (sel *Selector) warnOfShadowedKey(ctx context.Context, s *session.Session) {
	const sampleSize = 100
	names := s.Settings.QueriedFields
	if s.Store == nil || !slices.Contains(names, field.Key) || slices.Contains(names, "."+field.Key) {
		return
	}
	r, err := sel.Resolve(ctx)
	if err != nil {
		return
	}
	r.Limit, r.Borrow = sampleSize, true
	_ = session.ViewMoment(ctx, s.Store, sel.At, func(tx engine.Tx) error { // the command has answered, whatever happens here
		for e, err := range s.Family(tx).Scan(r) {
			if err != nil {
				return err
			}
			own, err := field.Get(e.Value, "."+field.Key)
			if err == nil && string(own.Text()) != e.Key {
				s.Tell(notice.Notice{Level: notice.LevelCaution, Text: `key means the key of each entry; write .key for the field "key" of the values`})
				break
			}
		}
		return nil
	})
}
