package syncer

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"slices"
	"strconv"
	"strings"

	"kvsh/engine"
	"kvsh/engine/table"
	"kvsh/engine/vfs"
)

// A want names a write that one end should get from the other.
type want struct {
	id        string
	rev       engine.Rev // the revision that holds the write in the sending store
	contested bool       // the write may be part of a conflict
	note      string     // the encoded note, if the want is from wantOf
}

// wantOf returns a want that carries a note. It has no revision, so a wantQueue returns such wants in the order of their ids.
func wantOf(n *keyNote) want { return want{id: strings.Clone(n.id), note: string(n.encode())} }

func (w *want) keyNote() keyNote { return decodeNote(&engine.Entry{Key: w.id, Value: []byte(w.note)}) }

// requestsFor returns the read requests for as many wants as fit in one call.
func requestsFor(wants []want) []readRequest {
	requests := make([]readRequest, min(len(wants), maxKeys))
	size := 0
	for i := range requests {
		if size > maxBytes { // The answer repeats the ids, so it could not hold more either.
			return requests[:i]
		}
		size += len(wants[i].id)
		requests[i] = readRequest{keyRef: keyRef{id: wants[i].id}, contested: wants[i].contested}
	}
	return requests
}

// Memory limits of a wantQueue. They are variables so that tests can lower them.
var (
	maxPendingWants       = 100_000  // more wants go to a sorter
	wantSortMemory  int64 = 32 << 20 // bytes; beyond this the sorter uses temporary files
)

// A wantQueue returns wants in the order of their revisions and then their ids, so that the writes of a transaction travel
// together. Its memory does not grow with the number of wants.
//
// Call add any number of times, then sort, then peek and drop until peek returns nothing. Finally call reset.
type wantQueue struct {
	pending  []want // before sort, the wants that the sorter does not have; afterwards, the front of the queue
	inMemory bool   // never use a sorter
	byID     bool   // ignore the revisions

	sorter *table.Sorter // nil for a short queue
	sorted table.Source  // the wants behind pending; nil if there are none
	err    error         // from the sorter; peek returns it
}

func (q *wantQueue) add(w want) {
	if q.byID {
		w.rev = 0
	}
	q.pending = append(q.pending, w)
	if len(q.pending) < maxPendingWants || q.inMemory {
		return
	}
	if q.sorter == nil {
		if !canCreateTempFile() { // for example in a read-only container
			q.inMemory = true
			return
		}
		q.sorter = table.NewSorter(vfs.OS, os.TempDir(), wantSortMemory)
		q.sorter.Nameless = true
	}
	q.moveToSorter()
}

func canCreateTempFile() bool {
	f, err := os.CreateTemp("", "kvsh-sync-")
	if err != nil {
		return false
	}
	f.Close()
	return os.Remove(f.Name()) == nil
}

// revDigits is the length of a revision in hexadecimal. In the sorter, a want has its revision in place of a column family,
// its id as the key, its note as the value, and a tombstone if it is contested.
const revDigits = 16

func (q *wantQueue) moveToSorter() {
	var rev string
	var key []byte
	for i, w := range q.pending {
		if i == 0 || w.rev != q.pending[i-1].rev {
			rev = fmt.Sprintf("%0*x", revDigits, uint64(w.rev))
		}
		key = table.AppendKey(key[:0], rev, w.id)
		q.err = cmp.Or(q.err, q.sorter.Add(key, []byte(w.note), 0, w.contested))
	}
	q.pending = q.pending[:0]
}

func (q *wantQueue) sort() {
	if q.sorter == nil {
		slices.SortStableFunc(q.pending, func(a, b want) int { return cmp.Or(cmp.Compare(a.rev, b.rev), strings.Compare(a.id, b.id)) })
		return
	}
	q.moveToSorter()
	if q.err == nil {
		q.sorted, q.err = q.sorter.Finish()
	}
}

// errSort begins the error of a queue whose temporary files have failed.
var errSort = errors.New("sort the keys to sync")

// peek returns the front of the queue: either all wants, or more than fit in one call, so that the caller can tell whether the
// last transaction of the call is complete.
func (q *wantQueue) peek() ([]want, error) {
	for q.sorted != nil && q.err == nil && len(q.pending) <= maxKeys {
		if !q.sorted.Next() {
			q.err = q.sorted.Err()
			q.closeSorted()
			break
		}
		v := q.sorted.Cur()
		digits, id := table.SplitKey(v.Key)
		rev, err := strconv.ParseUint(string(digits), 16, 64)
		w := want{id: string(id), rev: engine.Rev(rev), contested: v.Deleted, note: string(v.Value)}
		q.pending, q.err = append(q.pending, w), err
	}
	if q.err != nil {
		return nil, fmt.Errorf("%w in %s: %w", errSort, os.TempDir(), q.err)
	}
	return q.pending, nil
}

// drop removes the first count wants of those that peek has returned.
func (q *wantQueue) drop(count int) { q.pending = q.pending[count:] }

func (q *wantQueue) closeSorted() {
	if q.sorted != nil {
		q.sorted.Close()
		q.sorted = nil
	}
}

// reset empties the queue and closes its temporary files.
func (q *wantQueue) reset() {
	q.closeSorted()
	if q.sorter != nil {
		q.sorter.Close()
	}
	*q = wantQueue{}
}
