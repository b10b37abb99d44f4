package report

import (
	"bytes"
	"context"
	"errors"
	"slices"

	"kvsh/cmd/internal/session"
	"kvsh/engine"
	"kvsh/engine/history"
)

// EachQueuedDiff is EachDiff for the open transaction: it compares the newest state with the writes that a commit would make.
// It ignores r.Limit. From the transaction it reads only these writes, so looking at them cannot cause a conflict.
func EachQueuedDiff(ctx context.Context, s *session.Session, r engine.Range, f func(family string, d history.Difference) error) error {
	from, to := r.Bounds()
	keys := slices.DeleteFunc(s.QueuedKeys(), func(k session.QueuedKey) bool {
		inFamily := k.Family == s.Settings.Family || s.Settings.Family == "" && !engine.IsReserved(k.Family)
		return !inFamily || k.Key < from || to != "" && k.Key >= to || r.Match != nil && !r.Match([]byte(k.Key))
	})
	if r.Reverse {
		slices.Reverse(keys)
	}
	return s.Store.View(ctx, func(newest engine.Tx) error {
		for _, k := range keys {
			old, oldErr := entryOrNil(newest.In(k.Family), k.Key)
			queued, err := entryOrNil(s.Tx.WithContext(ctx).In(k.Family), k.Key)
			if err := errors.Join(oldErr, err); err != nil {
				return err
			}
			if isSame(old, queued) {
				continue
			}
			if err := f(k.Family, history.Difference{Key: k.Key, Old: old, New: queued}); err != nil {
				return err
			}
		}
		return nil
	})
}

func entryOrNil(tx engine.Tx, key string) (*engine.Entry, error) {
	e, err := tx.Get(key)
	if errors.Is(err, engine.ErrNotFound) {
		return nil, nil
	}
	return &e, err
}

func isSame(a, b *engine.Entry) bool {
	if a == nil || b == nil {
		return a == b
	}
	return bytes.Equal(a.Value, b.Value) && a.Expires.Equal(b.Expires)
}
