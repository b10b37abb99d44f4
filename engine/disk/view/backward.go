package view

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"runtime"
	"slices"

	"kvsh/engine"
	"kvsh/engine/disk/log"
	"kvsh/engine/disk/manifest"
	"kvsh/engine/disk/recovery"
	"kvsh/engine/internal/pipeline"
	"kvsh/engine/vfs"
)

// This file reads the log from the newest transaction to the oldest. The log is a series of files
// called segments, and a segment can only be read forward. So Backward works in three stages:
//
//   - A segmentSearch reads one segment forward, and keeps the decoded transactions in memory.
//   - A searchQueue runs several of those searches in parallel, and returns them newest first.
//   - Backward passes each result in reverse to a missingReporter, which calls the caller's
//     function and adds a damage report for any revisions that should exist but were not found.
//
// Two files of the database say which revisions should exist. MANIFEST has the start of the
// retained history and the last flushed revision, and MARK has the commit watermark.

// A Filter reports whether a search may want a write of a record. It must not keep its
// arguments. Several goroutines call it at once, but none after Backward has returned.
type Filter func(*log.Record, *log.Operation) bool

// Backward calls f with the transactions and the damaged places from revision to down to revision
// from, both included. If to is 0, it begins at the end of the log. It needs only the segments, so
// it can read a database that cannot be opened. A transaction and its slices are valid only during
// the call.
//
// If another database takes the place of dir meanwhile, Backward returns engine.ErrReplaced, and f
// has seen nothing of that database.
//
// If mayWant is not nil, Backward verifies but does not copy or report most transactions without a
// wanted write. It always reports damage, imports, empty transactions and the oldest transaction of
// each segment, so f must still test what it gets.
func Backward(ctx context.Context, dir *vfs.Dir, from, to engine.Rev, mayWant Filter, f func(*Transaction) error) error {
	// While the directory is open, no other one can get its inode.
	var opened fs.FileInfo
	if handle, err := dir.Open("."); err == nil {
		defer handle.Close()
		opened, _ = handle.Stat() // Without it, checkNotReplaced is merely slower.
	}

	reporter, err := newMissingReporter(dir, from, to, f)
	if err != nil {
		return fmt.Errorf("read the log: %w", err)
	}
	segments, _, err := log.List(dir)
	if err != nil {
		return fmt.Errorf("read the log: %w", err)
	}

	searches := searchQueue{
		dir:      dir,
		request:  searchRequest{from: from, to: to, mayWant: mayWant},
		segments: segmentsBetween(segments, from, to),
		running:  pipeline.New[*segmentSearch](true),
	}
	defer searches.running.Stop()

	for search := searches.next(ctx); search != nil; search = searches.next(ctx) {
		if err := reporter.checkNotReplaced(opened); err != nil {
			return err
		}
		err := cmp.Or(ctx.Err(), search.err)
		if search.segment.Folder == log.HistoryDir && errors.Is(err, fs.ErrNotExist) {
			break // another process has removed old history, so there are no older segments
		}
		if err != nil && err != log.ErrStop {
			return fmt.Errorf("read the log: %w", err)
		}
		for j := len(search.found) - 1; j >= 0; j-- {
			found := &search.found[j]
			if err := reporter.record(&found.Transaction, found.skipped); err != nil {
				return err
			}
		}
	}
	return reporter.end()
}

// segmentsBetween returns the segments that may hold revisions between from and to, the newest
// first. If to is 0, there is no upper limit.
func segmentsBetween(all []*log.Segment, from, to engine.Rev) (segments []*log.Segment) {
	for _, segment := range slices.Backward(all) {
		if to != 0 && segment.First > to {
			continue
		}
		segments = append(segments, segment)
		if segment.First <= from {
			break
		}
	}
	return segments
}

const (
	// decodedGrowth is about how much larger small transactions are in memory than in a segment.
	decodedGrowth = 4

	// A segment of more than largeSegment bytes ends with a large transaction.
	largeSegment = 2 * log.SegmentSize

	// Most callers want only the last few transactions. So if some of them are in a segment of more
	// than longSegmentRecords records, its newest previewRecords records are decoded first.
	previewRecords     = 64
	longSegmentRecords = 4 * previewRecords
)

// A searchQueue searches segments on all processors, and returns them in order. It reads ahead by
// no more segments than it has returned, so a caller that stops in the first one pays for no other.
//
// A long segment may be searched in two parts. Its newest transactions come first, as a preview:
//
//	oldest                                                     newest
//	[ the rest: searched second, like any segment | the preview: first ]
type searchQueue struct {
	dir      *vfs.Dir
	request  searchRequest
	segments []*log.Segment // not started yet

	// rest is the request for what a preview has left of segments[0], or nil if it had no preview.
	rest *searchRequest

	running  pipeline.Pipeline[*segmentSearch]
	returned int              // how many searches next has taken from running
	current  *segmentSearch   // the last result of next
	idle     []*segmentSearch // earlier results, whose memory can be reused

	// large is the search for all large segments, so that only one of them is in memory at a time.
	// Previews use it too. It is reused only when no search is running and the caller has finished
	// with q.current.
	large segmentSearch
}

// next returns a finished search, which is valid until the next call, or nil at the end.
func (q *searchQueue) next(ctx context.Context) *segmentSearch {
	if q.current != nil && q.current != &q.large {
		q.idle = append(q.idle, q.current)
	}
	if q.preview(ctx) {
		return q.current
	}

	maxAhead := min(q.returned, 2*runtime.GOMAXPROCS(0))
	for len(q.segments) > 0 && q.running.Len() <= maxAhead && !q.running.IsFull() {
		if !q.start(ctx, q.segments[0]) {
			break
		}
		q.segments = q.segments[1:]
	}

	if q.running.IsEmpty() {
		return nil
	}
	q.current = q.running.Take()
	q.returned++
	return q.current
}

// preview sets q.current to the newest transactions of the next segment, if that segment is long
// and few of the requested transactions are newer. It reports whether it has done so. It does
// nothing if the request has no upper limit. It gives up on a damaged segment, whose revisions may
// be out of order.
func (q *searchQueue) preview(ctx context.Context) bool {
	if len(q.segments) == 0 || q.rest != nil || !q.running.IsEmpty() {
		return false
	}
	segment := q.segments[0]
	oldest, newest := max(segment.First, q.request.from), q.request.to
	if segment.Next != 0 {
		newest = min(newest, segment.Next-1)
	}
	mayHoldFork := segment.Next >= segment.First+engine.MinFork
	isLong := newest >= oldest+longSegmentRecords && !mayHoldFork
	isNearEnd := q.request.to-newest < previewRecords
	if !isLong || !isNearEnd {
		return false
	}

	search := &q.large
	search.searchRequest, search.segment = q.request, segment
	search.from = newest - previewRecords + 1
	search.run(ctx, q.dir)
	if search.sawDamage {
		return false
	}

	rest := q.request
	rest.to = search.from - 1
	q.current, q.rest = search, &rest
	return true
}

// start begins to search a segment in the background. It returns false if the segment may be large
// and other searches are still running. The caller must then try again later.
func (q *searchQueue) start(ctx context.Context, segment *log.Segment) bool {
	// If Stat fails, the search will report the error, or find that the segment has moved to
	// history/.
	info, err := q.dir.Stat(segment.File())
	mayBeLarge := err != nil || info.Size() > largeSegment
	var search *segmentSearch
	switch last := len(q.idle) - 1; {
	case mayBeLarge && !q.running.IsEmpty():
		return false
	case mayBeLarge:
		search = &q.large
	case last >= 0:
		search, q.idle = q.idle[last], q.idle[:last]
	default:
		search = new(segmentSearch)
	}

	search.searchRequest, search.segment = q.request, segment
	if q.rest != nil {
		search.searchRequest, q.rest = *q.rest, nil
	}
	q.running.Add(decodedGrowth*log.SegmentSize, func() *segmentSearch {
		search.run(ctx, q.dir)
		return search
	})
	return true
}

// A searchRequest holds the arguments of Backward that select transactions.
type searchRequest struct {
	from, to engine.Rev
	mayWant  Filter
}

// A segmentSearch collects the transactions of one segment, oldest first. It can be run again for
// another segment, which reuses its memory.
type segmentSearch struct {
	searchRequest
	segment *log.Segment

	buf       []byte // holds the record that is being read
	decoder   Decoder
	found     []foundTransaction
	sawDamage bool  // the walk met damage, even if outside the requested revisions
	err       error // the result of the walk; log.ErrStop if it went past the revision to
}

type foundTransaction struct {
	Transaction
	skipped engine.Rev // how many intact but unwanted revisions directly follow it
}

func (s *segmentSearch) run(ctx context.Context, dir *vfs.Dir) {
	s.decoder.Reset()
	s.found, s.sawDamage = s.found[:0], false
	s.err = log.WalkWithBuffer(ctx, dir, []*log.Segment{s.segment}, nil, &s.buf, s.add)
}

// add handles the next piece of the segment: a record or a damaged place. An unwanted record that
// follows an intact one is not decoded. It is counted, so that the missingReporter does not report
// it as missing.
func (s *segmentSearch) add(p *log.Piece) error {
	s.sawDamage = s.sawDamage || p.Bad != ""
	rev, previous := revOf(p), p.Before.Rev
	if p.Rec != nil {
		previous = p.Rec.Previous()
	}
	switch {
	case s.to != 0 && previous >= s.to:
		return log.ErrStop
	case rev < s.from:
	case s.followsIntact(p) && s.isUnwanted(p.Rec):
		s.found[len(s.found)-1].skipped++
	default:
		s.found = append(s.found, foundTransaction{})
		s.decoder.Decode(&s.found[len(s.found)-1].Transaction, p)
	}
	return nil
}

// followsIntact reports whether p and the piece before it are intact. Walk has then verified that their revisions are consecutive.
func (s *segmentSearch) followsIntact(p *log.Piece) bool {
	return p.Bad == "" && len(s.found) > 0 && s.found[len(s.found)-1].Bad == ""
}

// isUnwanted reports whether the writes of a record are well formed, and the filter rejects all of them.
func (s *segmentSearch) isUnwanted(r *log.Record) bool {
	if s.mayWant == nil || r.Count == 0 {
		return false
	}
	err := r.Each(func(o *log.Operation) error {
		if o.Op == log.OpIngest || s.mayWant(r, o) {
			return log.ErrStop
		}
		return nil
	})
	return err == nil
}

// A missingReporter forwards records, newest first, and inserts a damage report wherever expected revisions are absent. The
// segments alone cannot show that the oldest or newest records are gone.
type missingReporter struct {
	dir   *vfs.Dir
	man   *manifest.Manifest // nil if MANIFEST is unreadable; nothing is reported missing then
	from  engine.Rev         // the oldest revision that is wanted
	next  engine.Rev         // the revision that should come next; 0: none, or unknown
	last  engine.Rev         // the newest revision that the log must have; 0: unknown
	yield func(*Transaction) error
}

// newMissingReporter returns a missingReporter for the arguments of Backward. Call it before listing the segments, so that it does not
// expect a transaction that is committed later.
func newMissingReporter(dir *vfs.Dir, from, to engine.Rev, yield func(*Transaction) error) (*missingReporter, error) {
	m := &missingReporter{dir: dir, from: from, yield: yield}
	man, err := manifest.Read(dir)
	if err != nil {
		return m, nil // the segments can be read without it
	}
	mark, reason, err := log.MarkOf(dir, man.Ident.Copy)
	if err != nil {
		return nil, err
	}

	m.man, m.last = man, man.Flushed.Rev
	isMarkIntact := reason == ""
	if isMarkIntact {
		m.last = max(m.last, recovery.LastAcknowledged(mark, vfs.BootOf(dir)))
	}
	m.next = m.last
	if to != 0 {
		m.next = min(m.next, to)
	}
	return m, nil
}

// record forwards r. skipped is the number of revisions directly after r that the filter has left
// out. If r is intact, record first reports any revisions that are missing between those and the
// previously forwarded record. If r is damaged, the damage accounts for all of them.
func (m *missingReporter) record(r *Transaction, skipped engine.Rev) error {
	if r.Bad != "" {
		// If no record follows the damage, only MARK and MANIFEST say how far the log went.
		hasRecord := r.Stamp != 0
		if !hasRecord && r.LastRev == 0 && r.Rev <= m.next {
			r.LastRev = m.last
		}
		m.next = min(m.next, r.Rev-1)
		return m.yield(r)
	}
	if err := m.missingFrom(r.Rev + skipped + 1); err != nil {
		return err
	}
	m.next = r.Previous()
	return m.yield(r)
}

// checkNotReplaced returns engine.ErrReplaced if MANIFEST belongs to another copy of the database
// than at the start. A segment that has been read before a successful check is from the first copy.
// opened describes the directory at the start, or is nil. MANIFEST is read only if that has
// changed.
func (m *missingReporter) checkNotReplaced(opened fs.FileInfo) error {
	if now, err := m.dir.Stat("."); err == nil && opened != nil && vfs.SameFile(now, opened) {
		return nil
	}
	man, err := manifest.Read(m.dir)
	if err == nil && m.man != nil && !man.Ident.Is(&m.man.Ident) {
		return engine.ErrReplaced
	}
	return nil
}

// end reports the revisions that are missing before the oldest record.
func (m *missingReporter) end() error { return m.missingFrom(m.from) }

// missingFrom reports the revisions from first to m.next as missing, except for the revisions that
// retention has removed.
func (m *missingReporter) missingFrom(first engine.Rev) error {
	if m.man == nil || max(first, m.man.HistoryFrom) > m.next {
		return nil
	}

	// Read MANIFEST again, because another process may have removed old history meanwhile. MANIFEST
	// records that before a segment is deleted.
	man, err := manifest.Read(m.dir)
	if err != nil {
		return err
	}
	if !man.Ident.Created.Equal(m.man.Ident.Created) {
		return engine.ErrReplaced
	}

	r := Transaction{Rev: max(first, man.HistoryFrom), File: log.Dir}
	switch {
	case r.Rev > m.next:
		return nil
	case r.Rev == m.next:
		r.Bad = fmt.Sprintf("revision %d is missing", r.Rev)
	default:
		r.Bad = fmt.Sprintf("revisions %d to %d are missing", r.Rev, m.next)
	}
	if r.Rev <= man.Flushed.Rev {
		r.File = log.HistoryDir
	}
	return m.yield(&r)
}
