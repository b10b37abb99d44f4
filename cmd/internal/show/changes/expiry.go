package changes

import (
	"context"
	"errors"
	"iter"
	"time"

	"kvsh/cmd/internal/dbconn"
	"kvsh/cmd/internal/dbpath"
	"kvsh/cmd/internal/session"
	"kvsh/engine"
	"kvsh/engine/history"
	"kvsh/engine/local"
	"kvsh/engine/remote"
)

// A key expires without a transaction, so two states can differ although nobody has written to it.
// To show only what transactions did, a comparison has to take the expiries out:
//
//	between the two states           the states differ by   the transactions did
//	k expires                        - k old                nothing
//	k expires, and is set again      ~ k old -> new         + k new
//	k is set before it would expire  ~ k old -> new         ~ k old -> new
//
// The last two cases differ only in the time of the first write to k, which Interval finds out.

// Replaced returns the entry that a write has replaced, given the previous version of its key and
// the time of its commit. It returns nil if that version is a delete or had expired, because the
// write has then created the key.
func Replaced(previous *engine.Entry, committed time.Time) *engine.Entry {
	if previous == nil || !previous.Live(committed) {
		return nil
	}
	return previous
}

// An Interval is the transactions between two states of one database.
type Interval struct {
	From, To engine.Tx

	// If log is set, firstWrite reads it once, when it is first needed, and caches the result in
	// the other two fields. Otherwise firstWrite looks up the versions of a key in To.
	log         iter.Seq2[remote.Commit, error]
	firstWrites map[dbconn.QueuedKey]engine.Stamp
	logErr      error
}

// IntervalOf returns the interval between two states of the session's database. It reads the log
// where To cannot look up earlier versions: a server would need several round trips for each key,
// and the newest state of a snapshot has no earlier versions.
func IntervalOf(ctx context.Context, s *session.Session, from, to engine.Tx) *Interval {
	in, store := &Interval{From: from, To: to}, s.DB.Reader()
	if server, ok := store.(remote.Store); ok {
		in.log = server.Log(ctx, from.Rev()+1, to.Rev())
	} else if dbpath.IsSnapshot(s.Path()) {
		in.log = commitsAfter(ctx, store, from.Rev(), local.WatchOptions{})
	}
	return in
}

// WithoutExpiry reduces a difference between the two states to what the transactions did. It drops
// the old entry if that expired before any of them wrote the key. If the key has only expired, the
// result has neither entry.
func (in *Interval) WithoutExpiry(family string, d history.Difference) (history.Difference, error) {
	if d.Old == nil || d.Old.Live(in.To.Now()) {
		return d, nil
	}

	stamp, isWritten, err := in.firstWrite(dbconn.QueuedKey{Family: family, Key: d.Key})
	switch {
	case errors.Is(err, engine.ErrHistoryGone), errors.Is(err, engine.ErrUnsupported):
		// Only the two states are known, so the difference stays as it is.
	case err != nil:
		return d, err
	case isWritten:
		d.Old = Replaced(d.Old, stamp.Time())
	default:
		d.Old = nil
	}
	return d, nil
}

// firstWrite returns the stamp (the commit timestamp) of the first transaction of the interval that
// wrote a key. isWritten is false if none did.
func (in *Interval) firstWrite(k dbconn.QueuedKey) (stamp engine.Stamp, isWritten bool, err error) {
	if in.log != nil {
		if in.firstWrites == nil && in.logErr == nil {
			in.firstWrites, in.logErr = in.readFirstWrites()
		}
		stamp, isWritten = in.firstWrites[k]
		return stamp, isWritten, in.logErr
	}

	past, ok := in.To.(history.Tx)
	if !ok {
		return 0, false, engine.ErrUnsupported
	}

	// Bisect the revisions instead of walking the versions, of which a key such as a heartbeat has
	// very many. Any write before the earliest one found so far is in [low, high]. The first probe
	// is at the end, which settles at once the case of a key that was not written.
	low, high := in.From.Rev()+1, in.To.Rev()
	for probe := high; low <= high; probe = low + (high-low)/2 {
		v, err := past.VersionAt(k.Family, k.Key, probe)
		if err != nil {
			return 0, false, err
		}
		if v.Rev < low {
			low = probe + 1
			continue
		}
		stamp, isWritten = v.Stamp, true
		high = v.Rev - 1
	}
	return stamp, isWritten, nil
}

// readFirstWrites finds the first write of every key in in.log, which may run in either direction.
func (in *Interval) readFirstWrites() (map[dbconn.QueuedKey]engine.Stamp, error) {
	stamps := make(map[dbconn.QueuedKey]engine.Stamp)
	// Count the revisions, because a log that runs forward would wait for new ones after the last.
	unread := in.To.Rev() - in.From.Rev()
	for c, err := range in.log {
		if err != nil {
			return nil, err
		}
		for w, err := range c.Writes {
			if err != nil {
				return nil, err
			}
			k := dbconn.QueuedKey{Family: w.Family, Key: w.Key}
			if known, ok := stamps[k]; !ok || c.Stamp < known {
				stamps[k] = c.Stamp
			}
		}

		if unread <= 1+c.Skipped {
			break
		}
		unread -= 1 + c.Skipped
	}
	return stamps, nil
}
