package changes

import (
	"errors"
	"time"

	"kvsh/engine"
	"kvsh/engine/history"
)

// Replaced returns the entry that a write has replaced, given the previous version of its key and
// the time of its commit. It returns nil if that version is a delete or had expired, because the
// write has then created the key.
func Replaced(previous *engine.Entry, committed time.Time) *engine.Entry {
	if previous == nil || !previous.Live(committed) {
		return nil
	}
	return previous
}

// WithoutExpiry reduces a difference between two states of a database to what the transactions
// between them did. It drops the old entry if that expired before any of them wrote the key. If
// the key has only expired, the result has neither entry.
func WithoutExpiry(from, to engine.Tx, family string, d history.Difference) (history.Difference, error) {
	past, hasHistory := to.(history.Tx)
	if !hasHistory || d.Old == nil || d.Old.Live(to.Now()) {
		return d, nil
	}

	first, err := firstWriteAfter(past, family, d.Key, from.Rev())
	switch {
	case errors.Is(err, engine.ErrHistoryGone): // Only the two states are still known.
		return d, nil
	case err != nil:
		return d, err
	case first == nil:
		d.Old = nil
	default:
		d.Old = Replaced(d.Old, first.Stamp.Time())
	}
	return d, nil
}

// firstWriteAfter returns the oldest version of a key that is newer than a revision, or nil. It
// bisects the revisions, because a key such as a heartbeat has very many versions.
func firstWriteAfter(past history.Tx, family, key string, after engine.Rev) (*engine.Entry, error) {
	var first *engine.Entry
	low, high := after+1, past.Rev()
	for probe := high; low <= high; probe = low + (high-low)/2 {
		v, err := past.VersionAt(family, key, probe)
		if err != nil {
			return nil, err
		}
		if v.Rev > after {
			first, high = &v, v.Rev-1
		} else {
			low = probe + 1
		}
	}
	return first, nil
}
