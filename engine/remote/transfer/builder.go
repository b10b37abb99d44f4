package transfer

import (
	"bytes"
	"context"
	"encoding/binary"
	"io"
	"math/rand/v2"

	"kvsh/engine"
	"kvsh/engine/disk/log"
	"kvsh/engine/disk/table"
)

// A snapshot stores a state, which is the current version of each live key, and may add a history
// in two sections:
//
//   - The log section has one record for each commit, in the order of the revisions.
//   - The versions section has the versions that the state lacks, such as overwritten values and
//     deletes, sorted by key and then newest first.
//
// A server provides this data in another form: a log with the old and the new version of each
// change, and the newest version of each key. It may not fit in memory, so a Builder collects it in
// two external sorters, one for each section.

// A Builder makes the history of a snapshot from the log of a server. Call AddCommit for each
// transaction after Base, and AddNewest for each key. Then call Finish and Close.
type Builder struct {
	Base engine.Rev // the revision before the first transaction; 0 if the history is complete

	// Origin is written as the origin of all commits, whoever made them. It must not be 0, which
	// marks the placeholder records that a repair has made up.
	Origin uint64

	sum     uint32 // the checksum of the last record, which the next one refers to
	records sorter // the encoded records, by revision

	// versions has the versions that may belong in the history, and the exclusions among them.
	versions sorter
}

// exclusionRev is the revision that marks an exclusion.
//
// The history must not repeat a version that the state of the snapshot has. But AddCommit has to
// add every version, because only AddNewest knows which of them are in the state, and there may be
// too many keys to remember. So AddNewest adds an exclusion: a pseudo-version that sorts before the
// real versions of its key, and names the one that Finish must skip.
//
//	key  revision      value
//	a    exclusionRev  7      skip the version of a at revision 7
//	a    7             "new"  skipped
//	a    3             "old"  written
const exclusionRev = engine.Newest

func exclusionOf(v *table.Version) table.Version {
	return table.Version{Key: v.Key, Rev: exclusionRev, Value: appendRev(nil, v.Rev)}
}

func isExcludedBy(v, exclusion *table.Version) bool {
	return bytes.Equal(v.Key, exclusion.Key) && v.Rev == revIn(exclusion.Value)
}

// AddCommit adds the next transaction. Its changes must be sorted by key.
func (b *Builder) AddCommit(c engine.Commit, changes []Change) error {
	ops := make([]log.Operation, len(changes))
	for i := range changes {
		written := VersionOf(&changes[i].New)
		ops[i] = log.OperationOf(&written)
		if err := b.versions.add(written); err != nil {
			return err
		}

		// The old version is normally added by the commit that wrote it. The server's log lacks
		// that write if it was made at or before Base, or if it is sync metadata that a Reader left
		// out when it restored a snapshot. Adding a version twice is harmless: the sorter keeps
		// one.
		old := &changes[i].Old
		mayBeUnlogged := old.Rev <= b.Base || changes[i].IsSyncMetadata()
		if old.Rev > 0 && mayBeUnlogged {
			if err := b.versions.add(VersionOf(old)); err != nil {
				return err
			}
		}
	}
	c.Author = c.Author[:min(len(c.Author), log.MaxAuthorSize)]
	r := log.RecordOf(c, b.Origin)
	r.Prev = b.sum
	encoded, sum := log.AppendRecord(nil, &r, ops)
	if len(encoded) > engine.MaxTxSize {
		// A server can hold a transaction that is too large for a record. Write it as a local
		// database would log a bulk import: as a reference to a table. No table has this random ID,
		// but readers expect that, because merges remove tables too. They then look for the writes
		// among the versions.
		load := table.Ref{ID: rand.Uint64(), Size: int64(len(encoded)), Entries: int64(len(ops))}
		encoded, sum = log.AppendRecord(nil, &r, []log.Operation{{Op: log.OpIngest, Table: load}})
	}
	b.sum = sum
	return b.records.add(table.Version{Key: appendRev(nil, c.Rev), Value: encoded})
}

// AddNewest adds the newest version of a key. isInState says whether the state of the snapshot has
// that version, in which case the history leaves it out.
func (b *Builder) AddNewest(v table.Version, isInState bool) error {
	switch {
	case !isInState:
		return b.versions.add(v)
	case v.Rev > b.Base:
		return b.versions.add(exclusionOf(&v))
	}
	// AddCommit adds a version from Base or earlier only if it was overwritten. This one is the
	// newest, so there is nothing to exclude.
	return nil
}

// Finish writes the two sections of the history to w, to which the whole state must have been
// written already.
func (b *Builder) Finish(ctx context.Context, w *table.Writer) error {
	err := w.AddSection(table.LogSection, func(out io.Writer) error {
		return table.Each(ctx, b.records.sorted(), func(record *table.Version) error {
			_, err := out.Write(log.AppendFrame(nil, record.Value))
			return err
		})
	})
	if err != nil {
		return err
	}
	return w.AddSection(table.VersionsSection, func(out io.Writer) error {
		frames := log.FrameWriter{Out: out}
		// Each version is stored as a record with one operation.
		r := log.Record{Origin: b.Origin, Count: 1}
		var exclusion table.Version
		return table.Each(ctx, b.versions.sorted(), func(v *table.Version) error {
			if v.Rev == exclusionRev {
				exclusion = *v
				return nil
			}
			if isExcludedBy(v, &exclusion) {
				return nil
			}
			op := log.OperationOf(v)
			r.Rev, r.Stamp, r.Body = v.Rev, v.Stamp, log.AppendOperation(r.Body[:0], &op)
			return frames.Add(&r)
		})
	})
}

// Close frees the temporary files.
func (b *Builder) Close() {
	b.records.close()
	b.versions.close()
}

const revSize = 8

// appendRev appends a revision in revSize bytes that sort like the number.
func appendRev(dst []byte, rev engine.Rev) []byte {
	return binary.BigEndian.AppendUint64(dst, uint64(rev))
}

func revIn(b []byte) engine.Rev { return engine.Rev(binary.BigEndian.Uint64(b)) }
