package repair

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"io"
	"slices"

	"kvsh/engine"
	"kvsh/engine/internal/unpack"
	"kvsh/engine/log"
	"kvsh/engine/manifest"
	"kvsh/engine/vfs"
)

// A logBuilder writes the log of the repaired database, one record after another.
//
// The tables already have the values. The records are kept for the author, the message and the list of writes of each commit.
// A log must have a record for every revision, and the stamps (commit times) must increase. So a lost record that no snapshot
// supplies is replaced with an empty placeholder, whose stamp fits between its neighbors.
type logBuilder struct {
	*gatherer
	out     log.HistoryWriter
	at      log.Position                            // of the last record that was written
	known   []log.Position                          // the real stamps of some lost records, sorted by revision
	taken   []recordRange                           // the part of keptLog.taken that is not written yet
	readers map[*givenSnapshot]*unpack.RecordReader // each snapshot is read only once
	encoded []byte                                  // reused
}

// writeHistory writes the log to history/ in the repaired database, and sets its start and its last checksum in man.
func (g *gatherer) writeHistory(man *manifest.Manifest, sources []*givenSnapshot) error {
	l := &g.log
	if err := manifest.MakeFolders(g.tables.dir, log.HistoryDir); err != nil {
		return err
	}
	// A segment that begins after the last revision has no record to keep.
	segments := slices.DeleteFunc(slices.Clone(l.segments), func(s *keptSegment) bool { return s.First > l.end.Rev })
	if len(segments) == 0 || l.end.Stamp == 0 {
		// No segment is left, or no stamp from which to date the placeholders. The history begins with the next commit.
		man.HistoryFrom, man.HistoryStamp, man.HistoryBytes = l.end.Rev+1, l.end.Stamp, 0
		return nil
	}
	b := logBuilder{gatherer: g, out: log.HistoryWriter{Dir: g.tables.dir}, taken: l.taken, readers: make(map[*givenSnapshot]*unpack.RecordReader)}
	if err := b.collectStamps(sources); err != nil {
		return err
	}
	b.at = b.positionBefore(segments)
	if segments[0].First > man.HistoryFrom {
		// The oldest segments are gone, so the history now begins later than it did.
		man.HistoryFrom, man.HistoryStamp = segments[0].First, b.at.Stamp
	}
	for i, s := range segments {
		// Each segment is filled up to the start of the next one, which also covers any segments lost between them.
		end := l.end.Rev
		if i+1 < len(segments) {
			end = segments[i+1].First - 1
		}
		if err := b.writeSegment(s, end); err != nil {
			return err
		}
	}
	if len(l.taken) > 0 { // The next commit must continue the new chain of checksums.
		man.Flushed.Sum, man.Flushed.NoSum = b.at.Sum, b.at.NoSum
	}
	return b.out.Finish()
}

// collectStamps sets b.known. A commit is identified by its revision and its stamp. So if a placeholder has the real stamp, a
// snapshot or a replica that ends there is still recognized as a state of this database.
func (b *logBuilder) collectStamps(sources []*givenSnapshot) error {
	b.known = slices.Clone(b.log.states)
	for _, taken := range b.taken {
		if b.readers[taken.snapshot] != nil {
			continue
		}
		b.readers[taken.snapshot] = unpack.NewRecordReader(b.ctx, taken.snapshot.Table)
		r, err := b.readers[taken.snapshot].SkipTo(taken.first)
		if err != nil {
			return err
		}
		first := log.Position{Rev: r.Rev, Stamp: r.Stamp}
		b.known = slices.Insert(b.known, 0, first) // It takes precedence over a state of the same revision.
		b.log.addStamp(first)
	}
	for _, s := range sources {
		if !s.isState && b.fitsLog(s.Info.SnapshotRev, s.Info.SnapshotStamp) {
			b.known = append(b.known, s.position())
			b.log.addStamp(s.position())
		}
	}
	slices.SortStableFunc(b.known, func(p, q log.Position) int { return cmp.Compare(p.Rev, q.Rev) })
	return nil
}

// positionBefore returns the revision before the first of segments, with a made-up stamp.
//
// The segments may begin with lost records, and each placeholder takes the stamp of its predecessor plus 1. So positionBefore
// counts back from the earliest known stamp, by 1 per revision. If revisions 5 and 6 are lost and 7 has the stamp 900, it
// returns revision 4 with 897, and the placeholders get 898 and 899. Real stamps increase by at least 1 per revision, so the
// result is never earlier than the real stamp.
func (b *logBuilder) positionBefore(segments []*keptSegment) log.Position {
	first := segments[0].First

	// The first readable record has a known stamp. If there is none, the end of the log has.
	known := b.log.end
	i := slices.IndexFunc(segments, func(s *keptSegment) bool { return len(s.parts) > 0 })
	if i >= 0 {
		known = log.Position{Rev: segments[i].parts[0].first, Stamp: segments[i].parts[0].stamp}
	}
	// A snapshot that the user has supplied may give the stamp of an even earlier revision.
	i = slices.IndexFunc(b.known, func(p log.Position) bool { return p.Rev >= first && p.Rev < known.Rev })
	if i >= 0 {
		known = b.known[i]
	}
	return log.Position{Rev: first - 1, NoSum: true, Stamp: known.Stamp - engine.Stamp(known.Rev-first+1)}
}

// writeSegment writes the records from the start of a segment up to revision end.
func (b *logBuilder) writeSegment(s *keptSegment, end engine.Rev) (err error) {
	if b.canShare(s, end) {
		b.at = s.parts[0].last
		return shareFile(b.db.dir, s.File(), b.tables.dir, s.File())
	}
	var data []byte
	if len(s.parts) > 0 {
		// Each part is a run of intact records. Unreadable sectors lie between the parts, so they may be read as zeros.
		data, err = log.ReadSegmentFrom(vfs.Zeroing{FS: b.db.dir}, s.File(), 0)
		if err != nil {
			return err
		}
	}
	for _, p := range s.parts {
		if err := b.addLost(p.first - 1); err != nil {
			return err
		}
		if err := b.addFrames(data[p.from:p.to]); err != nil {
			return err
		}
	}
	if err := b.addLost(end); err != nil {
		return err
	}
	return b.out.EndSegment()
}

// canShare reports whether the repaired database can use the file of a segment as it is. Segments in history/ are immutable,
// whereas a segment in log/ would change if somebody wrote to the old database.
func (b *logBuilder) canShare(s *keptSegment, end engine.Rev) bool {
	if len(s.parts) != 1 || s.Folder != log.HistoryDir {
		return false
	}
	p := s.parts[0]
	hasAllRecords := p.first == s.First && p.last.Rev == end
	isLinked := b.at.NoSum || p.prev == b.at.Sum
	if !hasAllRecords || !isLinked {
		return false
	}
	info, err := b.db.dir.Stat(s.File())
	return err == nil && p.to == info.Size()
}

// addFrames adds a run of intact records.
func (b *logBuilder) addFrames(frames []byte) error {
	in := log.NewFrameReader(bytes.NewReader(frames))
	for {
		err := in.Next()
		if err == io.EOF {
			return nil
		}
		if err == nil {
			err = b.add(in.Record)
		}
		if err != nil {
			return err
		}
	}
}

// addLost adds a replacement for each lost record up to and including revision last.
func (b *logBuilder) addLost(last engine.Rev) error {
	for b.at.Rev < last {
		r, err := b.replacement(b.at.Rev + 1)
		if err != nil {
			return err
		}
		if err := b.add(*r); err != nil {
			return err
		}
	}
	return nil
}

// replacement returns the next record from a snapshot, or else a placeholder.
func (b *logBuilder) replacement(rev engine.Rev) (*log.Record, error) {
	for len(b.taken) > 0 && b.taken[0].last < rev {
		b.taken = b.taken[1:]
	}
	if len(b.taken) > 0 && b.taken[0].first <= rev {
		return b.readers[b.taken[0].snapshot].SkipTo(rev)
	}
	r := &log.Record{Rev: rev, Stamp: b.at.Stamp + 1, Prev: b.at.Sum, Author: []byte("kvsh repair"), Message: []byte("lost")}
	i := slices.IndexFunc(b.known, func(p log.Position) bool { return p.Rev == rev })
	if i >= 0 {
		r.Stamp = max(r.Stamp, b.known[i].Stamp)
	}
	return r, nil
}

// add writes a record, linked to the previous one. A replica encodes the same commits with other checksums, so one record from a
// replica changes all later checksums. Readers do not compare the link after an empty record, so that link stays as it is.
func (b *logBuilder) add(r log.Record) error {
	if !b.at.NoSum {
		r.Prev = b.at.Sum
	}
	b.encoded = r.AppendTo(b.encoded[:0])
	sum := binary.LittleEndian.Uint32(b.encoded[len(b.encoded)-4:])
	b.at = log.Position{Rev: r.Rev, Sum: sum, NoSum: r.Count == 0, Stamp: r.Stamp}
	return b.out.Add(r.Rev, b.encoded)
}
