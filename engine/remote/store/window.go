package store

import (
	"errors"

	"kvsh/engine"
)

// The server has only the newest version of each key. The previous version is in the log, in the
// commit that has overwritten it. So a tx (a transaction) that follows a key back in time would
// need a round trip for each version. To save most of them, it caches a window: a range of
// consecutive commits that ends with the one it needs.
//
// Like the readahead of a file system, the window grows while that pays off. This example follows a
// key that was written at the revisions 9000, 8998, 8996, 8990 and 20:
//
//	needs   reads       because
//	9000    9000        the first window has one commit
//	8998    8995..8998  the next version is near, so the window grows
//	8996    nothing     the window has it
//	8990    8975..8990  the next version is near again
//	20      20          the commits in between would cost more than a round trip

const (
	// roundTripBytes is how many bytes take about as long to download as a round trip takes.
	roundTripBytes = 64 << 10

	// windowGrowth is the factor by which a window may be longer than the previous one.
	windowGrowth = 4

	// maxWindowCommits is the most commits that one call of Backend.Log returns.
	maxWindowCommits = 1000

	// A window aims for targetWindowBytes at most, and is abandoned beyond maxWindowBytes.
	targetWindowBytes = 1 << 20
	maxWindowBytes    = 4 * targetWindowBytes
)

var errWindowTooLarge = errors.New("the window of the log is too large")

// A logWindow holds the commits after one revision, up to and including another one.
type logWindow struct {
	after, upTo engine.Rev
	size        int // of the commits, in bytes

	// commits has the commits without their writes. overwritten has the old version of each key
	// that they have written, by the key and the revision of the write.
	commits     map[engine.Rev]engine.Commit
	overwritten map[keyAtRev]engine.Entry

	// lastUsed is the commit that was needed last.
	lastUsed engine.Rev
}

func (w *logWindow) contains(rev engine.Rev) bool { return w.after < rev && rev <= w.upTo }

// A windowState is the part of a tx that holds its current window, and the figures that size the
// next one. Its zero value has an empty window at revision 0.
type windowState struct {
	window logWindow

	// logCommitsRead and logBytesRead are the totals of all windows so far.
	logCommitsRead int
	logBytesRead   int

	// wastedBytes is the cost of the round trips for windows that exceeded their downloadLimit.
	wastedBytes int

	// readsSingleCommits means that longer windows were given up, as too large or unreadable.
	readsSingleCommits bool
}

// versionBefore returns the version of an internal key that the commit rev has overwritten. The
// caller will never need the commit floor or earlier ones, so they are not read. rev must be after
// floor.
func (t *tx) versionBefore(ikey string, rev, floor engine.Rev) (engine.Entry, error) {
	if !t.window.contains(rev) {
		length := min(t.nextWindowLength(rev), rev-floor)
		if err := t.moveWindow(rev, length); err != nil {
			return engine.Entry{}, err
		}
	}
	t.window.lastUsed = rev

	old, isLogged := t.window.overwritten[keyAtRev{ikey, rev}]
	if !isLogged {
		// Store.Forget has erased this write, and with it all earlier values.
		return engine.Entry{Key: ikey, Deleted: true}, nil
	}
	return old, nil
}

// nextWindowLength returns how many commits to read for a window that ends at rev, which is outside
// the current window.
func (s *windowState) nextWindowLength(rev engine.Rev) engine.Rev {
	// Only a step back from an earlier window predicts further steps.
	current := &s.window
	isStepBack := rev <= current.after
	if !isStepBack || s.readsSingleCommits {
		return 1
	}

	skippedCommits := int(current.lastUsed - rev - 1)
	if skippedCommits*s.bytesPerCommit() > roundTripBytes {
		return 1
	}

	// Grow the window, but only to the length that fits targetWindowBytes if its commits are as
	// large as the current ones.
	length := int(current.upTo - current.after)
	fittingLength := length * targetWindowBytes / current.size
	return engine.Rev(max(1, min(windowGrowth*length, fittingLength, maxWindowCommits)))
}

// bytesPerCommit returns the average size of the commits so far. It must not be called before the
// first window has been read.
func (s *windowState) bytesPerCommit() int { return s.logBytesRead / s.logCommitsRead }

// moveWindow reads a window of some length that ends at rev. If that fails for a reason that may
// lie in the other commits, it falls back on rev alone.
func (t *tx) moveWindow(rev, length engine.Rev) error {
	err := t.readWindow(rev-length, rev)
	if err == nil || length <= 1 {
		return err
	}

	isUnreadable := errors.Is(err, engine.ErrHistoryGone) || errors.Is(err, engine.ErrDamaged)
	switch {
	case errors.Is(err, ErrLongAnswer):
		t.wastedBytes += roundTripBytes
		t.readsSingleCommits = t.wastedBytes >= targetWindowBytes
	case errors.Is(err, errWindowTooLarge) || isUnreadable:
		t.readsSingleCommits = true
	default:
		return err
	}
	return t.readWindow(rev-1, rev)
}

// readWindow replaces t.window, unless it fails. What it has read counts toward the totals either
// way.
func (t *tx) readWindow(after, upTo engine.Rev) error {
	ctx := t.ctx
	if length := int(upTo - after); length > 1 {
		ctx = WithAnswerLimit(ctx, t.downloadLimit(length))
	}

	window := logWindow{
		after:       after,
		upTo:        upTo,
		commits:     make(map[engine.Rev]engine.Commit),
		overwritten: make(map[keyAtRev]engine.Entry),
	}
	err := t.store.scanLog(ctx, after, upTo, window.add)
	t.logBytesRead += window.size
	t.logCommitsRead += len(window.commits)
	if err != nil {
		return err
	}
	t.window = window
	return nil
}

// downloadLimit returns the size in bytes above which a window of some commits is not worth its
// download, as when it reaches back into a large import. The backend then fails with ErrLongAnswer.
// That wastes a round trip, so later windows may be larger by what it has cost.
func (s *windowState) downloadLimit(commits int) int {
	expectedBytes := commits * s.bytesPerCommit()
	return 2*expectedBytes + roundTripBytes + s.wastedBytes
}

// add adds the next commit to the window.
func (w *logWindow) add(r *Record) error {
	if w.size > maxWindowBytes {
		return errWindowTooLarge
	}

	w.commits[r.Rev] = r.Commit
	w.size += len(r.Message) + entryCost
	for _, change := range r.Changes {
		w.overwritten[keyAtRev{change.Old.Key, r.Rev}] = change.Old
		w.size += len(change.Old.Key) + change.Old.Size + change.New.Size + entryCost
	}
	return nil
}
