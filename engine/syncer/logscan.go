package syncer

import (
	"context"
	"errors"

	"kvsh/engine"
	"kvsh/engine/history"
)

// Each round of a sync begins with two questions about a store, which one pass over the recent
// commits in its log answers:
//
//   - Which keys have users written after the sync watermark, the revision up to which every write
//     has sync metadata? These keys need new metadata.
//   - Which metadata has changed since the last round? These keys must be compared with the other
//     store.
//
// Other programs keep committing meanwhile, so a scan can be continued (resume, extendTo). If the
// commits are gone or have too many keys, the scan fails with errLogUnusable, and the caller falls
// back on examining all keys.

// A logScan collects the keys and the sync metadata that recent commits have written.
type logScan struct {
	// The scan lists the user's keys that were written after writesAfter, and the metadata that was
	// written after metadataAfter. If metadataAfter is the constant never, it lists no metadata.
	writesAfter   engine.Rev
	metadataAfter engine.Rev

	upTo            engine.Rev            // the last revision that was scanned
	size            int                   // of the collected keys, in bytes
	writtenKeys     map[string]writtenKey // the user's keys that were written after writesAfter, by metadata id
	changedMetadata map[string]bool       // the ids of the metadata that was written after metadataAfter
	authors         map[string]string     // who last wrote each key in the scanned commits, by metadata id
}

// A writtenKey is a key that a logScan has found.
type writtenKey struct {
	keyRef
	rev engine.Rev // an upper bound on the revision of its last write in the scan
}

// never is later than every revision.
const never = ^engine.Rev(0)

func (l *logScan) listsMetadata() bool { return l.metadataAfter != never }

// errLogUnusable means that the commits to scan are no longer kept, that they change more keys than
// maxKeys and maxBytes allow, or that the store was repaired or rolled back during the scan.
var errLogUnusable = errors.New("too many changes to read from the log")

func unusableIfGone(err error) error {
	if errors.Is(err, engine.ErrHistoryGone) {
		return errLogUnusable
	}
	return err
}

// run scans the log up to and including the revision upTo. It discards the results of earlier calls.
func (l *logScan) run(ctx context.Context, s Store, upTo engine.Rev) error {
	l.writtenKeys, l.changedMetadata, l.authors = map[string]writtenKey{}, map[string]bool{}, map[string]string{}
	l.upTo, l.size = min(l.writesAfter, l.metadataAfter, upTo), 0
	return l.resume(ctx, s, upTo)
}

// resume continues the scan up to and including the revision upTo.
func (l *logScan) resume(ctx context.Context, s Store, upTo engine.Rev) error {
	if l.upTo >= upTo {
		return nil
	}

	for commit, err := range s.Watch(ctx, l.upTo) {
		if err != nil {
			return unusableIfGone(err)
		}

		author := originalAuthor(&commit)
		for w, err := range commit.Writes {
			if err != nil {
				// The log can list a commit of a history.Loader whose writes are no longer kept.
				return unusableIfGone(err)
			}
			if err := l.add(w.Family, w.Key, commit.Rev, author); err != nil {
				return err
			}
		}

		if commit.Rev >= upTo {
			l.upTo = upTo
			return nil
		}
	}
	return ctx.Err()
}

// extendTo continues the scan up to the revision that tx, a running Update, reads. If the store is
// in a directory, that revision may become durable only when tx commits, and Watch would wait for
// it forever. So extendTo asks tx for the changed keys instead.
func (l *logScan) extendTo(ctx context.Context, s Store, tx engine.Tx) error {
	if l.upTo == tx.Rev() {
		return nil
	}

	// A server has to use Watch: after ChangedKeys, a write to any of the listed keys would abort
	// tx.
	past, ok := tx.(history.Tx)
	if !ok || isOnServer(tx) {
		return l.resume(ctx, s, tx.Rev())
	}

	// ChangedKeys tells neither the revision nor the author of a write.
	err := past.ChangedKeys(l.upTo, tx.Rev(), func(family, key string) (bool, error) {
		return true, l.add(family, key, tx.Rev(), "")
	})
	if err == nil {
		l.upTo = tx.Rev()
	}
	return unusableIfGone(err)
}

// add collects one write. It returns errLogUnusable once the scan has grown too large.
func (l *logScan) add(family, key string, rev engine.Rev, author string) error {
	if family == syncFamily && isMetadataID(key) && rev > l.metadataAfter {
		l.changedMetadata[key] = true
		l.size += len(key)
	}
	if !engine.IsReserved(family) {
		ref := refOf(family + "\x00" + key)
		l.authors[ref.id] = author
		if rev > l.writesAfter {
			l.writtenKeys[ref.id] = writtenKey{ref, rev}
			l.size += len(key)
		}
	}

	if len(l.authors) > maxKeys || len(l.changedMetadata) > maxKeys || l.size > maxBytes {
		return errLogUnusable
	}
	return nil
}

// writtenAfter returns the keys that may have been written after a revision.
func (l *logScan) writtenAfter(rev engine.Rev) (refs []keyRef) {
	for _, k := range l.writtenKeys {
		if k.rev > rev {
			refs = append(refs, k.keyRef)
		}
	}
	return refs
}
