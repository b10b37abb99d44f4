package store

import (
	"errors"

	"kvsh/engine"
)

// Each version of a key leads to the previous one through the log. To save a round trip for each version, a transaction reads a
// window of the log. Like the readahead of a file system, the window grows as long as the reads stay close together.
const (
	windowGrowth   = 4
	maxWindowGap   = 100     // revisions between two reads that count as close
	maxWindowRevs  = 1000    // the most that one call returns
	windowBytes    = 1 << 20 // the size to aim for
	maxWindowBytes = 4 * windowBytes
)

var errWindowTooLarge = errors.New("the window of the log is too large")

// A logWindow holds the versions that some consecutive transactions have replaced.
type logWindow struct {
	after, upTo engine.Rev
	replaced    map[moment]engine.Entry
	size        int // of the transactions, in bytes
}

// nextLength returns how many transactions to read for a window that ends at rev.
func (w *logWindow) nextLength(rev engine.Rev) engine.Rev {
	if rev > w.after || w.after-rev > maxWindowGap {
		return 1
	}
	affordable := (w.upTo - w.after) * windowBytes / engine.Rev(w.size)
	return max(1, min(windowGrowth*(w.upTo-rev), affordable, maxWindowRevs))
}

// before returns the version of a key before the transaction rev, which changed it. The caller will not ask for the transaction
// floor or for earlier ones.
func (t *tx) before(ikey string, rev, floor engine.Rev) (engine.Entry, error) {
	if rev <= t.window.after || rev > t.window.upTo {
		length := min(t.window.nextLength(rev), rev-floor)
		if t.avoidsWindows {
			length = 1
		}
		err := t.readWindow(rev-length, rev)
		mayBeNeighbor := errors.Is(err, errWindowTooLarge) || errors.Is(err, engine.ErrHistoryGone) || errors.Is(err, engine.ErrDamaged)
		if length > 1 && mayBeNeighbor {
			t.avoidsWindows = true
			err = t.readWindow(rev-1, rev)
		}
		if err != nil {
			return engine.Entry{}, err
		}
	}
	return t.window.replaced[moment{ikey, rev}], nil
}

// readWindow replaces t.window, unless it fails.
func (t *tx) readWindow(after, upTo engine.Rev) error {
	w := logWindow{after: after, upTo: upTo, replaced: make(map[moment]engine.Entry)}
	err := t.s.records(t.ctx, &after, upTo, func(r *Record) error {
		if w.size > maxWindowBytes {
			return errWindowTooLarge
		}
		w.size += entryCost
		for _, c := range r.Changes {
			w.replaced[moment{c.Old.Key, r.Rev}] = c.Old
			w.size += len(c.Old.Key) + c.Old.Size + c.New.Size + entryCost
		}
		return nil
	})
	t.windowedBytes += w.size
	if err == nil {
		t.window = w
	}
	return err
}
