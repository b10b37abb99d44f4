package changes

import (
	"context"
	"iter"

	"kvsh/cmd/internal/dbconn"
	"kvsh/cmd/internal/dbpath"
	"kvsh/cmd/internal/query"
	"kvsh/engine"
	"kvsh/engine/history"
	"kvsh/engine/local"
	"kvsh/engine/remote"
)

// The changes of a transaction come from one of three places, which eachWrite hides from its
// callers:
//
//	record.Writes    an ordinary transaction, as it is in the log
//	record.unerased  log -f, which must leave out the values that forget has just erased
//	table files      a large transaction, here called an import, of which the log has only the size

// eachWrite calls f with each change of a transaction. It may leave out unselected keys.
func (w *CommitWriter) eachWrite(ctx context.Context, r record, f func(*engine.Write) error) error {
	// With -f, r.unerased has all writes, even of an import. But with --key, it is faster to look
	// up that one key of an import.
	isFollowed := r.unerased != nil
	canLookUp := r.Imported > 0 && w.request.Key != ""
	if isFollowed && !canLookUp {
		return eachOf(r.unerased, f)
	}

	for i := range r.Writes {
		if err := f(&r.Writes[i]); err != nil {
			return err
		}
	}
	if r.Imported == 0 {
		return nil
	}
	return w.eachImportedWrite(ctx, r.Rev, f)
}

func eachOf(writes iter.Seq2[engine.Write, error], f func(*engine.Write) error) error {
	for e, err := range writes {
		if err != nil {
			return err
		}
		if err := f(&e); err != nil {
			return err
		}
	}
	return nil
}

// eachImportedWrite calls f with each change of the import at revision rev. Unselected keys may be
// left out.
func (w *CommitWriter) eachImportedWrite(ctx context.Context, rev engine.Rev, f func(*engine.Write) error) error {
	if w.store == nil {
		return engine.ErrUnavailable
	}

	// Try to look up a single key. If that fails, the tables of the import may still be readable.
	if w.request.Key != "" {
		if version, err := w.versionOfKey(ctx, rev); err == nil {
			if version.Rev != rev {
				return nil // The import did not change the key.
			}
			return f(&engine.Write{
				Family:  w.s.Settings.Family,
				Key:     w.request.Key,
				Value:   version.Value,
				Expires: version.Expires,
				Delete:  version.Deleted,
			})
		}
	}

	// A follower gets the writes of an import from its tables. So follow from rev-1, and stop after
	// the first commit.
	o := local.WatchOptions{Keys: w.filter.keys}
	guard := erasureGuard{path: w.s.Path()} // It skips what f has seen before an erasure.
	return follow(ctx, w.s, w.store, rev-1, o, func(store dbconn.Reader, c *remote.Commit) error {
		if err := guard.handle(ctx, store, c, func() error { return eachOf(c.Writes, f) }); err != nil {
			return err
		}
		return query.ErrEnough
	})
}

// versionOfKey returns the version of the --key at a revision. It returns engine.ErrHistoryGone
// unless the history begins before that revision, because compaction may otherwise have dropped a
// delete or an expired value.
func (w *CommitWriter) versionOfKey(ctx context.Context, rev engine.Rev) (version engine.Entry, err error) {
	at := engine.Newest
	if dbpath.IsSnapshot(w.s.Path()) {
		// The newest state of a snapshot has no earlier versions.
		at = rev
	}

	err = w.store.ViewAt(ctx, at, func(tx engine.Tx) error {
		versions, ok := tx.(history.Tx)
		if !ok {
			return engine.ErrUnsupported
		}
		version, err = versions.VersionAt(w.s.Settings.Family, w.request.Key, rev)
		if err != nil {
			return err
		}

		first, err := versions.Earliest()
		if err == nil && first >= rev {
			return engine.ErrHistoryGone
		}
		return err
	})
	return version, err
}
