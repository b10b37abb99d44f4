package store

import (
	"iter"
	"maps"
	"slices"
	"strings"
	"time"

	"kvsh/engine"
	"kvsh/engine/progress"
)

// A transaction (tx) scans the state at one revision, its snapshot, but the server returns only the
// newest versions. So a walker builds each page from three layers, each of which overrides the one
// before it:
//
//	1. The newest versions, from Backend.Scan.
//	2. The snapshot's version of each key that was written later. tx.catchUp collects these from
//	   the server's log. They bring back keys that were deleted since, and hide new keys.
//	3. The transaction's own writes.
//
// Spans consist of internal keys (ikey): the name of the column family, NUL, and the key. A key is
// live if it is not deleted and has not expired.

// pageKeys is how many keys a scan, or another read in bulk, usually asks for in one call.
const pageKeys = 1000

// Scan implements engine.Tx.
func (t *tx) Scan(r engine.Range) iter.Seq2[engine.Entry, error] {
	return seqWithError(func(yield func(engine.Entry) bool) error {
		return t.walk(t.span(&r), &r, func(e *engine.Entry) bool { return yield(publicEntry(*e, r.KeysOnly)) })
	})
}

// span returns the internal keys of a range.
func (t *tx) span(r *engine.Range) Span {
	from, to := r.Bounds()
	if to == "" {
		return Span{t.family + "\x00" + from, familyEnd(t.family)}
	}
	return Span{t.family + "\x00" + from, t.family + "\x00" + to}
}

// Families implements engine.Tx. It reads only the first key of each family.
func (t *tx) Families() ([]string, error) {
	var names []string

	// The keys of the default family begin with NUL, and are skipped.
	rest := Span{"\x01", "\xff"}
	for {
		ikey, found, err := t.firstKey(rest)
		if err != nil {
			return nil, err
		}
		if !found {
			return names, nil
		}

		family, _, _ := strings.Cut(ikey, "\x00")
		names = append(names, family)
		rest.From = familyEnd(family)
	}
}

// familyEnd returns the exclusive upper bound of the internal keys of a column family.
func familyEnd(family string) string { return family + "\x01" }

// firstKey returns the first live key of a span.
func (t *tx) firstKey(s Span) (ikey string, found bool, err error) {
	err = t.walk(s, &engine.Range{KeysOnly: true, Limit: 1}, func(e *engine.Entry) bool {
		ikey, found = e.Key, true
		return true
	})
	return ikey, found, err
}

// Latest yields the last write of each internal key in a span, including expired values and
// tombstones, as a transaction of a local.DB does.
//
// Finding the tombstones means reading all of them, so Latest leaves them out if the span begins
// within a column family. Sync needs them only when it scans the whole database.
func (t *tx) Latest(from, to string, keysOnly bool) iter.Seq2[engine.Entry, error] {
	return seqWithError(func(yield func(engine.Entry) bool) error {
		if err := t.begin(); err != nil {
			return err
		}

		var tombstones []engine.Entry
		beginsWithinFamily := strings.Contains(from, "\x00")
		if !beginsWithinFamily {
			var err error
			tombstones, err = t.tombstones(Span{from, to})
			if err != nil {
				return err
			}
		}

		m := tombstoneMerger{pending: tombstones, origin: t.id, yield: yield}
		err := t.includingExpired().walk(Span{from, to}, &engine.Range{KeysOnly: keysOnly}, m.addValue)
		if err != nil {
			return err
		}
		m.emitTombstonesBefore(to)
		return nil
	})
}

// includingExpired returns a clone of the transaction in which no key has expired yet.
func (t *tx) includingExpired() *tx {
	core := *t.txCore
	core.now = time.Time{}
	return &tx{&core, t.ctx, t.family}
}

// tombstones returns the tombstones of a span in key order. It leaves out keys that were written
// after the transaction began.
func (t *tx) tombstones(s Span) ([]engine.Entry, error) {
	deleted, err := t.store.backend.Tombstones(t.ctx, s)
	if err != nil {
		return nil, err
	}
	deleted = slices.DeleteFunc(deleted, func(e engine.Entry) bool { return e.Rev > t.rev })
	slices.SortFunc(deleted, compareEntries)
	return slices.CompactFunc(deleted, func(a, b engine.Entry) bool { return a.Key == b.Key }), nil
}

func compareEntries(a, b engine.Entry) int { return strings.Compare(a.Key, b.Key) }

// A tombstoneMerger inserts sorted tombstones into a sorted stream of values.
type tombstoneMerger struct {
	pending []engine.Entry // the tombstones that have not been emitted yet
	origin  uint64         // the ID of the database, which every entry gets as its Origin
	yield   func(engine.Entry) bool
	stopped bool // yield has returned false
}

// addValue emits a value, after the tombstones that sort before it.
func (m *tombstoneMerger) addValue(e *engine.Entry) (wantsMore bool) {
	m.emitTombstonesBefore(e.Key)
	m.emit(*e)
	return !m.stopped
}

func (m *tombstoneMerger) emitTombstonesBefore(ikey string) {
	for len(m.pending) > 0 && m.pending[0].Key < ikey {
		m.emit(m.pending[0])
		m.pending = m.pending[1:]
	}
}

func (m *tombstoneMerger) emit(e engine.Entry) {
	if m.stopped {
		return
	}
	e.Origin = m.origin
	m.stopped = !m.yield(e)
}

// walk calls visit with the live entries of a span, in order, until visit returns false. It uses
// only the fields Reverse, Limit, KeysOnly and Match of options.
//
// The part of the span that walk has traversed counts as read, so another commit to it is a
// conflict, unless options.Match rejects the key.
func (t *tx) walk(span Span, options *engine.Range, visit func(*engine.Entry) bool) error {
	if err := t.usable(); err != nil {
		return err
	}
	if err := t.begin(); err != nil {
		return err
	}

	// Record the read on the way out. If visit panics, the whole span counts as read.
	traversed := span
	defer func() { t.reads.add(traversed, options.Match) }()

	w := walker{t: t, options: options, ownWrites: maps.Clone(t.writes)}
	traversed, err := w.run(span, visit)
	return err
}

// A walker reads a span from the server, page by page.
type walker struct {
	t       *tx
	options *engine.Range

	// ownWrites has the writes that the transaction made before the walk began.
	ownWrites map[string]engine.Entry

	visited int // entries that were given to the caller
	skipped int // entries that were not live, or did not match
}

// run visits the entries of a span, and returns the part of the span that it has traversed. After
// an error, it returns the whole span.
func (w *walker) run(span Span, visit func(*engine.Entry) bool) (traversed Span, err error) {
	t := w.t
	rest := span
	for rest.From < rest.To {
		page, err := w.fetchPage(rest)
		if err != nil {
			return span, err
		}
		covered := w.coveredBy(page, rest)

		for _, e := range w.visibleEntries(page, covered) {
			if t.done {
				return span, errEnded
			}
			if !e.Live(t.now) || !w.matches(e.Key) {
				w.skipped++
				continue
			}
			if err := t.ctx.Err(); err != nil {
				return span, err
			}

			t.reads.addScanned(&e, t.now)
			w.visited++
			wantsMore := visit(&e)
			if !wantsMore || w.visited == w.options.Limit {
				return w.upTo(span, e.Key), nil
			}
		}
		rest = w.after(rest, covered)
	}
	return span, nil
}

// fetchPage reads the newest versions of the first keys of a span. It also catches up with the log,
// so that visibleEntries can undo the changes since the snapshot.
func (w *walker) fetchPage(span Span) (Page, error) {
	t := w.t
	if t.rev == emptyRev {
		return Page{}, nil
	}

	scan := Scan{Span: span, Reverse: w.options.Reverse, KeysOnly: w.options.KeysOnly, Limit: w.pageLimit()}
	page, err := t.store.backend.Scan(t.ctx, scan)
	if err != nil {
		return Page{}, err
	}
	if page.Newest < t.rev {
		return Page{}, ErrReadsLost
	}
	t.reportProgress(len(page.Entries), page.Left)
	return page, t.catchUp(page.Newest)
}

// pageLimit returns how many keys to ask for. A walk with a limit and without a filter asks only
// for the keys that it still lacks. It asks for more the more keys it has had to skip, such as
// expired keys and keys that are newer than the snapshot.
func (w *walker) pageLimit() int {
	if w.options.Limit <= 0 || w.options.Match != nil {
		return pageKeys
	}
	lacking := min(w.options.Limit-w.visited, pageKeys)
	extra := (windowGrowth - 1) * w.skipped
	return min(lacking+extra, pageKeys)
}

// visibleEntries returns the entries of a page as the transaction sees them, in the order of the
// walk. Versions from the snapshot replace newer ones, and the transaction's writes replace both.
func (w *walker) visibleEntries(page Page, covered Span) []engine.Entry {
	byKey := make(map[string]engine.Entry, len(page.Entries))
	for _, e := range page.Entries {
		byKey[e.Key] = e
	}
	for _, overlay := range []map[string]engine.Entry{w.t.snapshotVersions, w.ownWrites} {
		for ikey, e := range overlay {
			if covered.contains(ikey) {
				byKey[ikey] = e
			}
		}
	}

	entries := slices.SortedFunc(maps.Values(byKey), compareEntries)
	if w.options.Reverse {
		slices.Reverse(entries)
	}
	return entries
}

func (w *walker) matches(ikey string) bool {
	if w.options.Match == nil {
		return true
	}
	key := ikey[strings.IndexByte(ikey, 0)+1:]
	return w.options.Match([]byte(key))
}

// coveredBy returns the part of a span that its first page covers.
func (w *walker) coveredBy(page Page, span Span) Span {
	if page.Left > 0 {
		last := page.Entries[len(page.Entries)-1]
		return w.upTo(span, last.Key)
	}
	return span
}

// upTo returns the part of a span up to and including a key, in the direction of the walk.
func (w *walker) upTo(span Span, ikey string) Span {
	if w.options.Reverse {
		return Span{ikey, span.To}
	}
	return Span{span.From, ikey + "\x00"}
}

// after returns the part of a span that follows covered, in the direction of the walk.
func (w *walker) after(span, covered Span) Span {
	if w.options.Reverse {
		return Span{span.From, covered.From}
	}
	return Span{covered.To, span.To}
}

// reportProgress reports that a scan has read a page of keys, and how many keys are left. A scan of
// a single page shows no progress.
func (t *tx) reportProgress(read, left int) {
	if t.scanProgress == nil && left > 0 {
		t.scanProgress = progress.Begin(t.ctx, progress.Progress{Doing: "read", Total: int64(read + left)})
	}
	if t.scanProgress != nil {
		progress.Add(t.scanProgress, int64(read))
	}
	if left == 0 {
		t.scanProgress = nil
	}
}
