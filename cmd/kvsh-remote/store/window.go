package store

import (
	"errors"

	"kvsh/engine"
)

// Each version of a key leads to the previous one through the log. To save a round trip for each version, a transaction reads a
// window of the log. Like the readahead of a file system, the window grows as long as the transactions on the way to the next
// version cost less than a round trip.
const (
	windowGrowth   = 4
	roundTripBytes = 64 << 10 // a round trip takes about as long as this many bytes
	maxWindowRevs  = 1000     // the most that one call returns
	windowBytes    = 1 << 20  // the size to aim for
	maxWindowBytes = 4 * windowBytes
)

var errWindowTooLarge = errors.New("the window of the log is too large")

// A logWindow holds the versions that some consecutive transactions have replaced.
type logWindow struct {
	after, upTo engine.Rev
	replaced    map[keyAtRev]engine.Entry
	commits     map[engine.Rev]engine.Commit // without their writes
	lastUsed    engine.Rev                   // the transaction that was needed last
	size        int                          // of the transactions, in bytes
}

// A windowState is the current window of a transaction, and the figures that size the next window.
type windowState struct {
	window        logWindow
	avoidsWindows bool // a window was too large or unreadable
	windowSlack   int  // extra bytes that windowLimit allows
	windowedRevs  int  // the total length of the windows that were read
	windowedBytes int  // the total size of the windows that were read
}

// nextLength returns how many transactions to read for a window that ends at rev.
func (t *tx) nextLength(rev engine.Rev) engine.Rev {
	w := &t.window
	if rev > w.after {
		return 1
	}
	skippedBytes := (w.lastUsed - rev - 1) * engine.Rev(t.windowedBytes/t.windowedRevs)
	if skippedBytes > roundTripBytes {
		return 1
	}
	affordable := (w.upTo - w.after) * windowBytes / engine.Rev(w.size)
	return max(1, min(windowGrowth*(w.upTo-w.after), affordable, maxWindowRevs))
}

// windowLimit returns the size above which a window is not worth its download, as when it reaches back into a large import. Each
// such window wastes a round trip, so the later ones may be larger by what that is worth.
func (t *tx) windowLimit(length int) int {
	expected := length * (t.windowedBytes / t.windowedRevs)
	return 2*expected + roundTripBytes + t.windowSlack
}

// before returns the version of a key before the transaction rev, which changed it. The caller will not ask for the transaction
// floor or for earlier ones.
func (t *tx) versionBefore(ikey string, rev, floor engine.Rev) (engine.Entry, error) {
	if rev <= t.window.after || rev > t.window.upTo {
		length := min(t.nextLength(rev), rev-floor)
		if t.avoidsWindows {
			length = 1
		}
		err := t.readWindow(rev-length, rev)
		mayBeNeighbor := errors.Is(err, errWindowTooLarge) || errors.Is(err, engine.ErrHistoryGone) || errors.Is(err, engine.ErrDamaged)
		switch {
		case length > 1 && errors.Is(err, ErrLongAnswer):
			t.windowSlack += roundTripBytes
			t.avoidsWindows = t.windowSlack >= windowBytes
			err = t.readWindow(rev-1, rev)
		case length > 1 && mayBeNeighbor:
			t.avoidsWindows = true
			err = t.readWindow(rev-1, rev)
		}
		if err != nil {
			return engine.Entry{}, err
		}
	}
	t.window.lastUsed = rev

	old, isLogged := t.window.replaced[keyAtRev{ikey, rev}]
	if !isLogged {
		// Forget has erased this write, and with it all earlier values.
		return engine.Entry{Key: ikey, Deleted: true}, nil
	}
	return old, nil
}

// readWindow replaces t.window, unless it fails.
func (t *tx) readWindow(after, upTo engine.Rev) error {
	w := logWindow{after: after, upTo: upTo, replaced: make(map[keyAtRev]engine.Entry), commits: make(map[engine.Rev]engine.Commit)}
	ctx := t.ctx
	if length := int(upTo - after); length > 1 {
		ctx = WithAnswerLimit(ctx, t.windowLimit(length))
	}
	err := t.store.scanLog(ctx, after, upTo, func(r *Record) error {
		if w.size > maxWindowBytes {
			return errWindowTooLarge
		}
		w.commits[r.Rev] = r.Commit
		w.size += len(r.Message) + entryCost
		for _, c := range r.Changes {
			w.replaced[keyAtRev{c.Old.Key, r.Rev}] = c.Old
			w.size += len(c.Old.Key) + c.Old.Size + c.New.Size + entryCost
		}
		return nil
	})
	t.windowedBytes += w.size
	t.windowedRevs += len(w.commits)
	if err == nil {
		t.window = w
	}
	return err
}
