package transfer

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"iter"
	"strings"

	"kvsh/engine"
	"kvsh/engine/disk/log"
	"kvsh/engine/disk/table"
	"kvsh/engine/history"
	"kvsh/engine/internal/unpack"
	"kvsh/engine/progress"
)

// A Reader reads a verified snapshot in the form that a server needs, and so supplies the functions
// of an Image. Call AddNote, Newest and Log in that order.
//
// A server stores each change with its old value, which the log of a snapshot lacks. Newest passes
// over all versions by key, where old and new are adjacent, so it also collects the changes for
// Log. It files each version under the revision that wrote it, and under the revision that replaced
// it. Sorting by revision then brings the two versions of a change together (a@7 is the version of
// key a at revision 7):
//
//	Newest reads   Log reads
//	a@7            revision 3: a@3
//	a@3            revision 5: b@5
//	b@5            revision 7: a@7, replacing a@3
//
// Sync metadata, also called a note, is what package syncer stores about each key, in the family
// history.SyncFamily.
type Reader struct {
	snapshot    *table.Table
	withHistory bool

	// addedMetadata has the entries from AddNote.
	addedMetadata sorter

	// changes is filled by Newest and read by Log. It has the new and the old version of each change,
	// both under the revision of the change followed by the key.
	changes sorter
}

// NewReader returns a reader, which the caller must close. Without withHistory, it reads only the newest state.
func NewReader(snapshot *table.Table, withHistory bool) *Reader {
	return &Reader{snapshot: snapshot, withHistory: withHistory && snapshot.Info.HasHistory()}
}

// Close frees the temporary files.
func (r *Reader) Close() {
	r.addedMetadata.close()
	r.changes.close()
}

// CheckGaps returns an ErrPartialHistory if a gap, which is a range of revisions about which a
// repair has lost information, reaches beyond base. A server cannot record gaps, and would present
// those revisions as exact.
func CheckGaps(gaps []engine.Gap, base engine.Rev) error {
	for _, gap := range gaps {
		if gap.Last > base {
			return fmt.Errorf("%w: a repair has left a gap at %s, and a server cannot record that", ErrPartialHistory, gap)
		}
	}
	return nil
}

// Outline says where the history begins. Without history, it begins at the snapshot's own revision.
// The error comes from CheckGaps.
func (r *Reader) Outline() (Outline, error) {
	info := &r.snapshot.Info
	man := unpack.SavedManifest(info)
	o := Outline{Base: info.SnapshotRev, Stamp: info.SnapshotStamp, Erasures: man.Erasures()}
	if r.withHistory && man.FirstReadable() < o.Base {
		o.Base, o.Stamp = man.FirstReadable(), man.HistoryStamp
	}
	o.Expired, o.IsTrimmed = man.ExpiryTime(o.Base, o.Stamp.Time()), man.History().IsTrimmed
	return o, CheckGaps(man.Gaps(), o.Base)
}

// AddNote adds sync metadata from syncer.PendingNotes. It replaces the metadata that the snapshot
// has for the same key.
func (r *Reader) AddNote(note engine.Entry) error { return r.addedMetadata.add(VersionOf(&note)) }

// Newest calls put once for each key, in order, with its newest version. That includes expired
// values and, with the history, tombstones. It also fills r.changes.
func (r *Reader) Newest(ctx context.Context, put func(engine.Entry) error) error {
	var (
		key      []byte
		newerRev engine.Rev // the revision that replaced the version being visited; 0 if none did
	)
	return table.Each(ctx, table.Merge([]table.Source{r.addedMetadata.sorted(), r.versions(ctx)}, false), func(v *table.Version) error {
		if !bytes.Equal(v.Key, key) {
			key, newerRev = append(key[:0], v.Key...), 0
			if err := put(entryOf(key, v)); err != nil {
				return err
			}
		}

		// v is the old value of the change at newerRev, and the new value of the change at v.Rev.
		err := cmp.Or(r.addToChange(newerRev, *v), r.addToChange(v.Rev, *v))
		newerRev = v.Rev
		return err
	})
}

// versions returns the snapshot's versions by key, and newest first within a key.
func (r *Reader) versions(ctx context.Context) table.Source {
	if r.withHistory {
		return unpack.Versions(ctx, r.snapshot)
	}
	return r.snapshot.Iter(table.Query{})
}

// addToChange files a version under a transaction that has written or replaced it, if the log has that transaction.
func (r *Reader) addToChange(rev engine.Rev, v table.Version) error {
	if !r.withHistory || rev < r.snapshot.Info.History.From {
		return nil
	}
	v.Key = append(appendRev(make([]byte, 0, revSize+len(v.Key)), rev), v.Key...)
	return r.changes.add(v)
}

// Log calls put with each transaction of the history and its changes, in order. Without history, it
// does nothing. All transactions share one cursor, so put must read the changes before it returns.
func (r *Reader) Log(ctx context.Context, put func(engine.Commit, iter.Seq[Change]) error) error {
	if !r.withHistory {
		return nil
	}
	info := &r.snapshot.Info
	step := progress.Begin(ctx, progress.Progress{Doing: "write the log", Total: int64(info.SnapshotRev + 1 - info.History.From)})
	cursor := changeCursor{Source: r.changes.sorted()}
	defer cursor.Close()
	cursor.hasMore = cursor.Next()

	return unpack.EachRecord(ctx, r.snapshot, func(record *log.Record, _ []byte) error {
		progress.Add(step, 1)
		commit := engine.Commit{
			Rev: record.Rev, Skipped: record.Skipped, Stamp: record.Stamp,
			Author: string(record.Author), Message: string(record.Message),
		}
		err := put(commit, cursor.changesOf(record))
		return cmp.Or(cursor.Err(), err)
	})
}

// A changeCursor reads Reader.changes in order.
type changeCursor struct {
	table.Source
	hasMore bool // Cur is valid
}

// maxOptionalBytes is about how much optional sync metadata a transaction keeps in the log. The
// first sync of a local database normally writes metadata for every key in one transaction, which
// may be too large for a server. Two kinds of changes are optional:
//
//   - The first metadata of a key. It replaces nothing, so no earlier state needs the change. The
//     server still gets the entry, as the newest version or as the old value of a later change.
//   - Metadata that the transaction did not write, but that AddNote has dated to its revision, in
//     this restore or an earlier one. Leaving that out hides the metadata that it replaces, so a
//     copy of an earlier state may record a false conflict for the key.
//
// No sync reads these changes from the log: a restored database has a new ID, so each peer begins
// with a full comparison. The limit is not zero, because undo recognizes a sync by its metadata.
const maxOptionalBytes = 64 << 10

// changesOf yields the changes of a transaction. It skips any changes of earlier transactions that
// their consumer has not read, and the optional changes beyond maxOptionalBytes.
func (c *changeCursor) changesOf(record *log.Record) iter.Seq[Change] {
	return func(yield func(Change) bool) {
		isBackdated := backdatedMetadata(record)
		optionalBytes := 0
		for c.hasMore && revIn(c.Cur().Key) <= record.Rev {
			change := c.take()
			if change.New.Rev != record.Rev {
				continue
			}

			isFirstMetadata := change.IsSyncMetadata() && change.Old.Rev == 0
			if isFirstMetadata || isBackdated(change.New.Key) {
				if optionalBytes > maxOptionalBytes {
					continue
				}
				optionalBytes += len(change.New.Key) + change.New.Size
			}
			if !yield(change) {
				return
			}
		}
	}
}

// take returns the current change, and moves to the next one. A change consists of the new version,
// followed under the same sort key by the old version, if there is one.
func (c *changeCursor) take() (change Change) {
	key := c.Cur().Key
	change.New = entryOf(key[revSize:], c.Cur())
	c.hasMore = c.Next()
	if c.hasMore && bytes.Equal(c.Cur().Key, key) {
		change.Old = entryOf(key[revSize:], c.Cur())
		c.hasMore = c.Next()
	}
	return change
}

// backdatedMetadata returns a function that reports whether an internal key is sync metadata that a
// record has not written. A change of that key at the revision of the record must come from AddNote.
// For a bulk import the answer is always no, because its record does not list the keys.
func backdatedMetadata(record *log.Record) func(ikey string) bool {
	isWritten, isLoad := make(map[string]bool), false
	_ = record.Each(func(op *log.Operation) error { // unpack.EachRecord has checked the operations.
		isLoad = isLoad || op.Op == log.OpIngest
		if string(op.Family) == history.SyncFamily {
			isWritten[string(op.Key)] = true
		}
		return nil
	})
	return func(ikey string) bool {
		id, isMetadata := strings.CutPrefix(ikey, history.SyncFamily+"\x00")
		return isMetadata && !isLoad && !isWritten[id]
	}
}
