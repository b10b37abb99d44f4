package repair

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"io"
	"slices"

	"kvsh/engine"
	"kvsh/engine/disk/log"
	"kvsh/engine/disk/manifest"
	"kvsh/engine/history"
	"kvsh/engine/internal/unpack"
	"kvsh/engine/vfs"
)

// A logWriter writes the log of the repaired database, one record after another. The log is a
// series of files called segments. The segments go to history/, the folder for records whose writes
// are in the tables.
//
// The tables already have the values. The records are kept for the author, the message and the list
// of writes of each commit. A log must have a record for every revision, and the stamps (commit
// times) must increase. So a lost record that no snapshot supplies is replaced with an empty
// placeholder, whose stamp fits between its neighbors:
//
//	revision  damaged log        snapshot           repaired log
//	4         record, stamp 500                     the same record
//	5         lost               record, stamp 600  the snapshot's record
//	6         lost                                  placeholder, stamp 601
//	7         record, stamp 900                     the same record
type logWriter struct {
	*builder
	out     log.HistoryWriter
	at      log.Position // the position after the last record that was written
	encoded []byte       // a buffer for that record

	// realCommits has the real stamps of some lost records, sorted by revision.
	realCommits []log.Position

	// pendingRanges are the lost records that snapshots supply, as far as they are not written yet.
	// Each snapshot has one reader, which passes through its records once.
	pendingRanges []recordRange
	readers       map[*sourceSnapshot]*unpack.RecordReader
}

// writeHistory writes the log to history/ in the repaired database, and sets its start and its last checksum in man.
func (b *builder) writeHistory(man *manifest.Manifest) error {
	l := b.log
	if err := manifest.MakeFolders(b.tables.dir, log.HistoryDir); err != nil {
		return err
	}

	// A segment that begins after the last revision has no record to keep.
	segments := slices.DeleteFunc(slices.Clone(l.segments), func(s *keptSegment) bool { return s.First > l.end.Rev })
	if len(segments) == 0 || l.end.Stamp == 0 {
		// No segment is left, or no stamp from which to date the placeholders. The history begins with the next commit.
		man.HistoryFrom, man.HistoryStamp, man.HistoryBytes = l.end.Rev+1, l.end.Stamp, 0
		return nil
	}

	w := logWriter{builder: b, out: log.HistoryWriter{Dir: b.tables.dir}, pendingRanges: l.supplied}
	firstSupplied, err := w.openReaders()
	if err != nil {
		return err
	}
	w.realCommits = b.realCommitsOfLostRecords(firstSupplied)
	w.at = w.positionBefore(segments)

	if segments[0].First > man.HistoryFrom {
		// The oldest segments are gone, so the history now begins later than it did.
		man.HistoryFrom, man.HistoryStamp = segments[0].First, w.at.Stamp
	}

	for i, s := range segments {
		// Each segment is filled up to the start of the next one, which also covers any segments lost between them.
		end := l.end.Rev
		if i+1 < len(segments) {
			end = segments[i+1].First - 1
		}
		if err := w.writeSegment(s, end); err != nil {
			return err
		}
	}

	// A record from a snapshot may have changed the checksums of the later records; see add. The
	// next commit must continue the new chain.
	if len(l.supplied) > 0 {
		man.Flushed.Sum, man.Flushed.NoSum = w.at.Sum, w.at.NoSum
	}
	return w.out.Finish()
}

// openReaders opens a reader for each snapshot that supplies records. It returns the commit of the
// first record that each of them supplies.
func (w *logWriter) openReaders() (firstSupplied []log.Position, err error) {
	w.readers = make(map[*sourceSnapshot]*unpack.RecordReader)
	for _, supplied := range w.pendingRanges {
		if _, isOpen := w.readers[supplied.snapshot]; isOpen {
			continue
		}
		reader := unpack.NewRecordReader(w.ctx, supplied.snapshot.Table)
		w.readers[supplied.snapshot] = reader
		record, err := reader.SkipTo(supplied.first)
		if err != nil {
			return nil, err
		}
		firstSupplied = append(firstSupplied, log.Position{Rev: record.Rev, Stamp: record.Stamp})
	}
	return firstSupplied, nil
}

// realCommitsOfLostRecords returns the commits whose stamps are known even if their records are
// lost, sorted by revision. A commit is identified by its revision and its stamp. So if a
// placeholder has the real stamp, a snapshot or a replica that ends there is still recognized as a
// state of this database.
func (b *builder) realCommitsOfLostRecords(firstSupplied []log.Position) []log.Position {
	// The sort is stable, so of two commits with the same revision, the one listed first wins. A
	// record from a snapshot takes precedence over the last commit of a snapshot.
	commits := slices.Concat(firstSupplied, b.log.authoritativeCommits, b.plausibleCommits(firstSupplied), b.log.forks)

	// MANIFEST or MARK may have the stamp of the last commit. Without it, that revision would
	// change its date at the next flush.
	commits = append(commits, b.log.end)
	slices.SortStableFunc(commits, func(p, q log.Position) int { return cmp.Compare(p.Rev, q.Rev) })
	return commits
}

// plausibleCommits returns the last commits of the snapshots that are not authoritative (see
// repair_sources_trust.go), provided that their stamps fit between the known stamps. It works on a
// clone of the known stamps, to which it adds firstSupplied and each commit that it accepts, so
// that the results also fit each other.
func (b *builder) plausibleCommits(firstSupplied []log.Position) (commits []log.Position) {
	known := *b.log
	known.stamps = slices.Clone(known.stamps)
	for _, commit := range firstSupplied {
		known.addStamp(commit)
	}

	for _, s := range b.sources {
		last := s.position()
		if !s.isAuthoritative && known.fits(last.Rev, last.Stamp) {
			commits = append(commits, last)
			known.addStamp(last)
		}
	}
	return commits
}

// positionBefore returns the revision before the first of segments, with a made-up stamp.
//
// The segments may begin with lost records, and each placeholder takes the stamp of its predecessor
// plus 1. So positionBefore counts back from the earliest known stamp, by 1 per revision. If
// revisions 5 and 6 are lost and 7 has the stamp 900, it returns revision 4 with 897, and the
// placeholders get 898 and 899. Real stamps increase by at least 1 per revision, so the result is
// normally no earlier than the real stamp.
func (w *logWriter) positionBefore(segments []*keptSegment) log.Position {
	first := segments[0].First

	// Start from the first readable record or, if there is none, from the end of the log.
	known := w.log.end
	i := slices.IndexFunc(segments, func(s *keptSegment) bool { return len(s.parts) > 0 })
	if i >= 0 {
		known = log.Position{Rev: segments[i].parts[0].first, Stamp: segments[i].parts[0].stamp}
	}

	// A snapshot that the user has supplied may give the stamp of an even earlier revision.
	i = slices.IndexFunc(w.realCommits, func(p log.Position) bool { return p.Rev >= first && p.Rev < known.Rev })

	if i >= 0 {
		known = w.realCommits[i]
	}
	return log.Position{Rev: first - 1, NoSum: true, Stamp: known.Stamp - engine.Stamp(known.Rev-first+1)}
}

// writeSegment writes the records from the start of a segment up to revision end.
func (w *logWriter) writeSegment(s *keptSegment, end engine.Rev) (err error) {
	if w.canReuseFile(s, end) {
		w.at = s.parts[0].last
		return linkOrCopy(w.db.dir, s.File(), w.tables.dir, s.File())
	}

	var data []byte
	if len(s.parts) > 0 {
		// Each part is a sequence of intact records. Unreadable sectors lie between the parts, so
		// they may be read as zeros.
		data, err = log.ReadSegmentFrom(vfs.Zeroing{FS: w.db.dir}, s.File(), 0)
		if err != nil {
			return err
		}
	}

	for _, p := range s.parts {
		if err := w.addLost(p.first - 1); err != nil {
			return err
		}
		if err := w.addFrames(data[p.from:p.to]); err != nil {
			return err
		}
	}
	if err := w.addLost(end); err != nil {
		return err
	}
	return w.out.EndSegment()
}

// canReuseFile reports whether the repaired database can use the file of a segment as it is. The
// file must consist of exactly the records up to revision end, and continue the chain of checksums.
// It must also be in history/, where segments are immutable. A segment in log/ would change if
// somebody wrote to the old database.
func (w *logWriter) canReuseFile(s *keptSegment, end engine.Rev) bool {
	if len(s.parts) != 1 || s.Folder != log.HistoryDir {
		return false
	}
	p := s.parts[0]
	hasAllRecords := p.first == s.First && p.last.Rev == end
	isLinked := w.at.NoSum || p.prev == w.at.Sum
	if !hasAllRecords || !isLinked {
		return false
	}
	info, err := w.db.dir.Stat(s.File())
	return err == nil && p.from == 0 && p.to == info.Size()
}

// addFrames adds a sequence of intact records.
func (w *logWriter) addFrames(frames []byte) error {
	in := log.NewFrameReader(bytes.NewReader(frames))
	for {
		err := in.Next()
		if err == io.EOF {
			return nil
		}
		if err == nil {
			err = w.add(in.Record)
		}
		if err != nil {
			return err
		}
	}
}

// addLost adds a replacement for each lost record up to and including revision last.
func (w *logWriter) addLost(last engine.Rev) error {
	for w.at.Rev < last {
		r, err := w.replacement(w.at.Rev+1, last)
		if err != nil {
			return err
		}
		if err := w.add(*r); err != nil {
			return err
		}
	}
	return nil
}

// replacement returns a record for revision rev, in a hole of the log that ends with revision last.
// That is a fork that MANIFEST lists, a record from a snapshot, or else a placeholder. The calls
// must be in the order of the revisions.
func (w *logWriter) replacement(rev, last engine.Rev) (*log.Record, error) {
	if forkRev, ok := w.db.man.ForkAfter(rev - 1); ok && forkRev <= last {
		r := log.RecordOf(history.ForkCommit(rev-1, forkRev, w.stampOf(forkRev)), w.db.man.Ident.Copy)
		return &r, nil
	}

	for len(w.pendingRanges) > 0 && w.pendingRanges[0].last < rev {
		w.pendingRanges = w.pendingRanges[1:]
	}
	if len(w.pendingRanges) > 0 && w.pendingRanges[0].first <= rev {
		return w.readers[w.pendingRanges[0].snapshot].SkipTo(rev)
	}

	r := &log.Record{Rev: rev, Prev: w.at.Sum, Author: []byte("kvsh repair"), Message: []byte("lost")}
	if len(w.pendingRanges) > 0 {
		last = min(last, w.pendingRanges[0].first-1)
	}
	if mayHideFork := last-w.at.Rev >= engine.MinFork; mayHideFork {
		// The hole may span billions of revisions, so one placeholder stands for all of them.
		r.Rev, r.Skipped = last, last-rev
	}
	r.Stamp = w.stampOf(r.Rev)
	return r, nil
}

// stampOf returns the stamp for the next record, which is lost and has the revision rev. That is
// the real stamp if it is known, and otherwise the earliest possible one.
func (w *logWriter) stampOf(rev engine.Rev) engine.Stamp {
	stamp := w.at.Stamp + 1
	if i := slices.IndexFunc(w.realCommits, func(p log.Position) bool { return p.Rev == rev }); i >= 0 {
		stamp = max(stamp, w.realCommits[i].Stamp)
	}
	return stamp
}

// add writes a record, and links it to the previous record by storing that record's checksum in it.
// A replica encodes the same commits with other checksums, so one record from a replica changes all
// later checksums. Readers do not verify the link that follows an empty record, so add leaves that
// link unchanged.
func (w *logWriter) add(r log.Record) error {
	if !w.at.NoSum {
		r.Prev = w.at.Sum
	}
	w.encoded = r.AppendTo(w.encoded[:0])
	sum := binary.LittleEndian.Uint32(w.encoded[len(w.encoded)-checksumSize:])
	w.at = log.Position{Rev: r.Rev, Sum: sum, NoSum: r.Count == 0, Stamp: r.Stamp}
	return w.out.Add(&r, w.encoded)
}
