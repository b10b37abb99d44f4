package store

import (
	"context"
	"iter"
	"slices"
	"strings"

	"kvsh/engine"
	"kvsh/engine/remote/transfer"
)

// This file provides what a backup reads from a server: the identity of the database, its keys at
// one revision, and its log. Other clients may go on writing meanwhile.
//
// The server has only the newest version of each key. Its log has the old and the new version of
// each write, so a backup takes the keys that have changed since its revision from there; see dump.
// Keys are internal keys: the name of the column family, NUL, and the key.

// identitySetting is a setting that users do not see. It records which database a backup belongs to.
const identitySetting = "identity"

// Identity returns the text that SetIdentity has stored, or "", and the ID that sync has given to
// the database, or 0. Unlike Store.ID, it never writes.
func (s *Store) Identity(ctx context.Context) (text string, syncID uint64, err error) {
	err = s.view(ctx, func(_ *tx, head Head) error {
		syncID = head.ID
		text, err = s.backend.Setting(ctx, identitySetting)
		return err
	})
	return text, syncID, err
}

// SetIdentity stores a text that identifies the database to its backups.
func (s *Store) SetIdentity(ctx context.Context, text string) error {
	return s.backend.SetSetting(ctx, identitySetting, text)
}

// Newest returns the newest revision and its stamp.
func (s *Store) Newest(ctx context.Context) (rev engine.Rev, stamp engine.Stamp, err error) {
	err = s.view(ctx, func(_ *tx, head Head) error {
		rev, stamp = head.Newest, head.Stamp
		return nil
	})
	return rev, stamp, err
}

// Entries yields the keys of all column families at a revision, in the order of their internal keys, including expired ones.
// Unlike a scan in a transaction, it does not keep every value that others overwrite meanwhile in memory.
func (s *Store) Entries(ctx context.Context, at engine.Rev) iter.Seq2[engine.Entry, error] {
	return seqWithError(func(yield func(engine.Entry) bool) error {
		return s.view(ctx, func(t *tx, _ Head) error {
			t.moveSnapshot(at)
			d := &dump{tx: t, rest: allKeys}
			for d.rest.From < d.rest.To {
				page, err := d.nextPage()
				if err != nil {
					return err
				}
				for _, v := range page {
					e, err := d.entryOf(v)
					if err != nil || !yield(e) {
						return err
					}
				}
			}
			return nil
		})
	})
}

// Outline tells a backup where the history begins, and what it lacks. If the log does not reach
// back to the empty database, the state before its first record cannot be read. The history then
// begins with the state after that record, and the backup leaves out the record's changes.
func (s *Store) Outline(ctx context.Context) (o transfer.Outline, err error) {
	err = s.view(ctx, func(t *tx, head Head) error {
		first, err := s.commitAt(ctx, head, head.First)
		if err != nil {
			return err
		}
		isIncomplete := first.Rev > 1 || first.isBaseState()
		if isIncomplete {
			o.Base, o.Stamp = first.Rev, first.Stamp
			isCutByRestore := first.ID == baseAfterRestoreID
			o.IsTrimmed = !isCutByRestore
		}

		// The backup may lack the keys that had expired by this time.
		o.Expired = head.Trimmed
		o.Erasures, err = t.Erasures()
		return err
	})
	return o, err
}

// EachCommit calls f with each transaction in the revisions (after, upTo], in order. It stops at
// the first error.
func (s *Store) EachCommit(ctx context.Context, after, upTo engine.Rev, f func(engine.Commit, []transfer.Change) error) error {
	return s.view(ctx, func(*tx, Head) (err error) {
		// etcd counts the whole range for each page that it returns, so keep the ranges short.
		for err == nil && after < upTo {
			err = s.scanLog(ctx, after, min(after+pageKeys, upTo), func(r *Record) error {
				changes := make([]transfer.Change, len(r.Changes))
				for i, c := range r.Changes {
					changes[i] = transfer.Change(c)
				}
				after = r.Rev
				return f(r.Commit, changes)
			})
		}
		return err
	})
}

// Erasures returns the gaps that Forget has left in the history that is still kept.
func (s *Store) Erasures(ctx context.Context) ([]engine.Erasure, error) {
	return s.newTx(ctx).Erasures()
}

// allKeys is the span of all internal keys.
var allKeys = Span{"\x00", "\xff"}

// maxHeldBytes limits the overwritten values that a dump keeps in memory. The dump reads any
// further values from the log a second time when it needs them.
var maxHeldBytes = 16 << 20

// entryCost is about how much memory an entry takes besides its key and value, in bytes.
const entryCost = 128

// A dump reads all keys at one revision, page by page. A scan returns only the newest versions, so
// after each scan the dump reads the log for the versions that others have overwritten meanwhile.
//
// For example, a dump of revision 10 has reached the key "f" when revision 11 overwrites "c" and
// deletes "m". The dump has passed "c", and ignores that change. It saves the old version of "m" in
// changed, and merges it into the page that covers "m".
type dump struct {
	*tx
	rest      Span          // the keys that have not been read yet
	changed   []dumpVersion // the keys in rest that have changed since the revision, in order
	heldBytes int           // the size of the entries in changed

	prefix string // of all keys in the next scan; see narrow
}

// A dumpVersion is the version of a key at the revision of a dump.
type dumpVersion struct {
	key           string
	entry         *engine.Entry // nil if it is only in the log
	overwrittenAt engine.Rev    // the commit whose record in the log has the entry
}

func compareKeys(a, b dumpVersion) int { return strings.Compare(a.key, b.key) }

// nextPage returns the next keys in order.
func (d *dump) nextPage() ([]dumpVersion, error) {
	span := d.nextSpan()
	scanned, err := d.scan(span)
	if err != nil {
		return nil, err
	}
	if err := d.readChanges(scanned.Newest); err != nil {
		return nil, err
	}
	d.advancePast(span, scanned)

	// The log has supplied the keys that were written after the revision, and the scan has the
	// others.
	page := d.takeChangedBefore(d.rest.From)
	for i, e := range scanned.Entries {
		if e.Rev <= d.rev {
			page = append(page, dumpVersion{key: e.Key, entry: &scanned.Entries[i]})
		}
	}
	slices.SortFunc(page, compareKeys)
	return page, nil
}

// nextSpan returns the keys that have not been read yet and have d.prefix.
func (d *dump) nextSpan() Span {
	span := d.rest
	if d.prefix != "" {
		_, span.To = (&engine.Range{Prefix: d.prefix}).Bounds()
	}
	return span
}

// scan reads the newest versions of the first keys of a span, and reports the progress.
func (d *dump) scan(span Span) (Page, error) {
	scanned, err := d.store.backend.Scan(d.ctx, Scan{Span: span, Limit: pageKeys})
	if err != nil {
		return Page{}, err
	}
	if scanned.Newest < d.logReadTo {
		return Page{}, engine.Errorf(engine.ErrReplaced, "the server has lost revision %d", d.logReadTo)
	}

	left := scanned.Left
	if span != d.rest {
		// More keys may follow the span, so the progress must not end with it.
		left++
	}
	d.reportProgress(len(scanned.Entries), left)
	return scanned, nil
}

// advancePast removes the part of a span that a scan has covered from d.rest.
func (d *dump) advancePast(span Span, scanned Page) {
	d.rest.From = span.To
	if scanned.Left > 0 {
		last := scanned.Entries[len(scanned.Entries)-1]
		d.rest.From = last.Key + "\x00" // the smallest key after last.Key
	}
	d.narrow(scanned)
}

// takeChangedBefore removes the keys before end from d.changed, and returns them.
func (d *dump) takeChangedBefore(end string) []dumpVersion {
	n, _ := slices.BinarySearchFunc(d.changed, dumpVersion{key: end}, compareKeys)
	taken := slices.Clone(d.changed[:n])
	clear(d.changed[:n])
	d.changed = d.changed[n:]

	for _, v := range taken {
		if v.entry != nil {
			d.heldBytes -= v.entry.Size + entryCost
		}
	}
	return taken
}

// maxSpanKeys is how many keys a span may have before a dump narrows it. Tests lower it.
var maxSpanKeys = 30 * pageKeys

// narrow chooses the prefix for the scan after a page. etcd counts all keys of the span for each
// page, so scanning to the end of the database every time would take quadratic time. The prefix
// grows by a byte while too many keys have it, and shrinks once all these keys have been read.
func (d *dump) narrow(p Page) {
	for !strings.HasPrefix(d.rest.From, d.prefix) {
		d.prefix = d.prefix[:len(d.prefix)-1]
	}
	if p.Left <= maxSpanKeys {
		return
	}

	// Lengthen the prefix only if all keys of the page begin with the longer prefix. A prefix with
	// less than a page of keys would only add round trips.
	longer := d.rest.From[:len(d.prefix)+1]
	if strings.HasPrefix(p.Entries[0].Key, longer) {
		d.prefix = longer
	}
}

// readChanges adds to d.changed the versions that the transactions up to a revision have
// overwritten.
func (d *dump) readChanges(upTo engine.Rev) error {
	known := len(d.changed)
	err := d.store.scanLog(d.ctx, d.logReadTo, upTo, func(r *Record) error {
		for _, c := range r.Changes {
			old := c.Old
			// Skip the old version if it is deleted or missing, was written after the dump's
			// revision, or belongs to a key that the dump has passed.
			if old.Deleted || old.Rev > d.rev || old.Key < d.rest.From {
				continue
			}

			// Without the clone, the key would keep the whole record in memory.
			old.Key = strings.Clone(old.Key)
			v := dumpVersion{key: old.Key, overwrittenAt: r.Rev}
			if size := old.Size + entryCost; d.heldBytes+size <= maxHeldBytes {
				v.entry = &old
				d.heldBytes += size
			}
			d.changed = append(d.changed, v)
		}
		d.logReadTo = r.Rev
		return nil
	})
	if len(d.changed) > known {
		slices.SortFunc(d.changed, compareKeys)
	}
	return err
}

// entryOf returns the entry of a version, and reads it from the log if the dump has not kept it.
func (d *dump) entryOf(v dumpVersion) (e engine.Entry, err error) {
	if v.entry != nil {
		e = *v.entry
	} else {
		e, err = d.versionBefore(v.key, v.overwrittenAt, v.overwrittenAt-1)
	}
	if err == nil && e.Rev == 0 {
		err = engine.Errorf(engine.ErrHistoryGone, "forget has erased a value of revision %d meanwhile", d.rev)
	}
	e.Origin = d.id
	return e, err
}
