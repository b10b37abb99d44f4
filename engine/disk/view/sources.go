package view

import (
	"encoding/binary"
	"time"

	"kvsh/engine"
	"kvsh/engine/disk/table"
	"kvsh/engine/history"
)

// This file has methods of Base for long reads, comparisons and merges:
//
//   - OpenAll and OpenUpTo open the tables in advance, so that they stay readable if a concurrent
//     merge deletes their files.
//   - ChangedSources finds the versions that can make two states differ, as described by a Window.
//   - isNeededBySync tells a merge which tombstones the sync between databases still needs.

// OpenUpTo opens the tables of MANIFEST, and the tables that bulk loads in the unflushed tail of
// the log have added up to revision at. An open table stays readable even if a merge deletes its
// file.
func (b *Base) OpenUpTo(at engine.Rev) error {
	if err := b.OpenAll(); err != nil {
		return err
	}
	return b.Tail.openIngested(at)
}

// OpenAll opens the tables of MANIFEST. A reader that needs the tail too calls OpenUpTo.
func (b *Base) OpenAll() error {
	for _, r := range b.Runs {
		for _, l := range r.Tables {
			if _, err := l.Open(); err != nil {
				return err
			}
		}
	}
	return nil
}

// ChangedSources returns sources that together yield all versions in the range of o that w selects.
// They may yield others too, so the caller must test each version with w.Has. ChangedSources skips
// the tables without a revision in the window, unless some of their keys may expire in it.
func (b *Base) ChangedSources(o *table.Query, w Window) ([]table.Source, error) {
	sources, err := b.Tail.Sources(o, w.UpTo)
	if err != nil {
		return nil, err
	}

	inWindow := *o
	inWindow.Wanted = w.selects
	for _, r := range b.Runs {
		in := &Run{ID: r.ID, MaxRev: r.MaxRev}
		for _, l := range r.Tables {
			mayHaveChanges, err := w.mayIntersect(l)
			if err != nil {
				table.Merge(sources, false).Close()
				return nil, err
			}
			if mayHaveChanges {
				in.Tables = append(in.Tables, l)
			}
		}

		if s := in.source(&inWindow); s != nil {
			sources = append(sources, s)
		}
	}
	return sources, nil
}

// mayIntersect reports whether a table may have a version that the window selects.
func (w *Window) mayIntersect(l *LazyTable) (bool, error) {
	if l.Line.MinRev > w.UpTo {
		return false, nil
	}
	if l.Line.MaxRev > w.After {
		return true, nil
	}

	// The whole table is older than the window, so only a key that expires can matter.
	hasTimeSpan := w.Alive < w.Expired
	if !hasTimeSpan {
		return false, nil
	}
	t, err := l.Open()
	if err != nil {
		return false, err
	}
	return t.Info.Expiring != 0, nil
}

// isNeededBySync returns a function that reports whether a tombstone or an expired version is the
// only evidence that its key is gone. That is so until a sync has written metadata for it. A
// version that is older than history.KeepEnds at the time now is not needed either way. The result
// is nil if the database was never synced.
func (b *Base) isNeededBySync(now time.Time) func(*table.Version) bool {
	stored, ok, err := b.Get(table.AppendKey(nil, history.SyncFamily, history.NotedKey), table.Newest)

	// If the watermark cannot be read, assume that no revision has sync metadata yet.
	watermark := engine.Rev(0)
	if err == nil {
		if !ok || len(stored.Value) < 8 {
			return nil
		}
		watermark = NotedUpTo(stored.Value)
	}
	return func(v *table.Version) bool { return v.Rev > watermark && now.Sub(v.Stamp.Time()) < history.KeepEnds }
}

// NotedUpTo decodes the sync watermark: the revision up to which every delete has sync metadata.
// value is the value of history.NotedKey, and must have at least 8 bytes, which hold the revision.
// The next 8 bytes, if present, are a store ID. A repair writes 0 there, and NotedUpTo then returns
// 0, because any metadata may be missing.
func NotedUpTo(value []byte) engine.Rev {
	isFromRepair := len(value) >= 16 && binary.BigEndian.Uint64(value[8:]) == 0
	if isFromRepair {
		return 0
	}
	return engine.Rev(binary.BigEndian.Uint64(value))
}

// A Window selects the versions that can make two states of the database differ. These are the
// versions that were written between the states (After < Rev <= UpTo), and the older versions that
// expired between them (Alive < Expires <= Expired).
type Window struct {
	// After and UpTo are the revisions of the two states.
	After, UpTo engine.Rev

	// Alive is the earlier of the times of the two states and Expired the later, in Unix milliseconds.
	// They select the older versions that were still alive at the first time, and had expired at the
	// second. If they are equal, expiry is ignored.
	Alive, Expired int64

	// HasIngest is set if a revision in the window is known to be a bulk load that added whole
	// tables. The log then lacks some of the keys.
	HasIngest bool
}

// Has reports whether the window selects a version.
func (w *Window) Has(v *table.Version) bool { return w.selects(v.Rev, v.Expires) }

func (w *Window) selects(rev engine.Rev, expires int64) bool {
	if rev > w.UpTo {
		return false
	}
	return rev > w.After || (expires > w.Alive && expires <= w.Expired)
}
