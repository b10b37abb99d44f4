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
	"kvsh/engine/disk/table"
	"kvsh/engine/vfs"
)

// A sync may have to send more keys than fit in memory, and must send them in commit order although
// it finds them in key order. A keyQueue sorts them. A short queue is a slice. Once it reaches
// maxPendingKeys, its keys move to a table.Sorter, an external sort that can use temporary files.
//
// The sorter takes database entries, so a queuedKey is disguised as one:
//
//	field of queuedKey   part of the entry
//	rev                  the column family, as revDigits hexadecimal digits
//	id                   the key
//	encodedMetadata      the value
//	mayConflict          the tombstone flag

// A queuedKey names a write that one side of a sync should get from the other. A dry run and a
// restore also use it to sort sync metadata.
type queuedKey struct {
	id              string     // the id of the key's sync metadata; see keyRef
	rev             engine.Rev // the revision that holds the write in the sending store
	mayConflict     bool       // the write may be part of a conflict
	encodedMetadata string     // empty unless the key is from queuedMetadata
}

// queuedMetadata returns a queuedKey that carries metadata. It has no revision, so a keyQueue
// returns such keys in the order of their ids.
func queuedMetadata(meta *keyedMetadata) queuedKey {
	return queuedKey{id: strings.Clone(meta.id), encodedMetadata: string(meta.encode())}
}

func (k *queuedKey) keyedMetadata() keyedMetadata {
	return decodeMetadata(&engine.Entry{Key: k.id, Value: []byte(k.encodedMetadata)})
}

// requestsFor returns the read requests for as many of the first keys as fit in one call.
func requestsFor(queued []queuedKey) []readRequest {
	requests := make([]readRequest, min(len(queued), maxKeys))
	size := 0
	for i := range requests {
		if size > maxBytes {
			// The answer repeats the ids, so it would have no room for further keys either.
			return requests[:i]
		}
		size += len(queued[i].id)
		requests[i] = readRequest{id: queued[i].id, mayConflict: queued[i].mayConflict}
	}
	return requests
}

// Memory limits of a keyQueue. They are variables so that tests can lower them.
var (
	maxPendingKeys       = 100_000  // more keys go to a sorter
	keySortMemory  int64 = 32 << 20 // bytes; beyond this the sorter uses temporary files
)

// A keyQueue returns keys in the order of their revisions and then their ids, so that the writes of
// a transaction travel together. Its memory does not grow with the number of keys, unless inMemory
// is set. The zero keyQueue is empty and ready for use.
//
// Call add any number of times, then sort, then peek and drop until peek returns nothing. Finally
// call reset.
type keyQueue struct {
	pending  []queuedKey // before sort, the keys that the sorter does not have; afterwards, the front of the queue
	inMemory bool        // never use a sorter
	byID     bool        // ignore the revisions

	sorter *table.Sorter // nil for a short queue
	sorted table.Source  // the keys that follow pending; nil if there are none
	err    error         // from the sorter; peek returns it
}

func (q *keyQueue) add(k queuedKey) {
	if q.byID {
		k.rev = 0
	}
	q.pending = append(q.pending, k)
	if len(q.pending) < maxPendingKeys || q.inMemory {
		return
	}

	if q.sorter == nil {
		if !canCreateTempFile() {
			// This happens in a read-only container, for example.
			q.inMemory = true
			return
		}
		q.sorter = table.NewSorter(vfs.OS, os.TempDir(), keySortMemory)

		// The sorter unlinks its temporary files at once, so that a crash leaves none behind.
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

// revDigits is the length of a revision in hexadecimal. With a fixed length, the text sorts like
// the number.
const revDigits = 16

// moveToSorter empties q.pending into the sorter. It keeps the first error in q.err.
func (q *keyQueue) moveToSorter() {
	var rev string
	var key []byte
	for i, k := range q.pending {
		if i == 0 || k.rev != q.pending[i-1].rev {
			rev = fmt.Sprintf("%0*x", revDigits, uint64(k.rev))
		}
		key = table.AppendKey(key[:0], rev, k.id)
		q.err = cmp.Or(q.err, q.sorter.Add(key, []byte(k.encodedMetadata), 0, k.mayConflict))
	}
	q.pending = q.pending[:0]
}

func (q *keyQueue) sort() {
	if q.sorter == nil {
		slices.SortStableFunc(q.pending, func(a, b queuedKey) int { return cmp.Or(cmp.Compare(a.rev, b.rev), strings.Compare(a.id, b.id)) })
		return
	}
	q.moveToSorter()
	if q.err == nil {
		q.sorted, q.err = q.sorter.Finish()
	}
}

// errSort begins the error of a queue whose temporary files have failed.
var errSort = errors.New("sort the keys to sync")

// peek returns the front of the queue: either all remaining keys, or more than maxKeys of them. A
// call takes at most maxKeys, so the extra key shows whether the call would split a transaction.
func (q *keyQueue) peek() ([]queuedKey, error) {
	for q.sorted != nil && q.err == nil && len(q.pending) <= maxKeys {
		if !q.sorted.Next() {
			q.err = q.sorted.Err()
			q.closeSorted()
			break
		}

		v := q.sorted.Cur()
		digits, id := table.SplitKey(v.Key)
		rev, err := strconv.ParseUint(string(digits), 16, 64)
		k := queuedKey{id: string(id), rev: engine.Rev(rev), mayConflict: v.Deleted, encodedMetadata: string(v.Value)}
		q.pending, q.err = append(q.pending, k), err
	}

	if q.err != nil {
		return nil, fmt.Errorf("%w in %s: %w", errSort, os.TempDir(), q.err)
	}
	return q.pending, nil
}

// drop removes the first count keys of those that peek has returned.
func (q *keyQueue) drop(count int) { q.pending = q.pending[count:] }

func (q *keyQueue) closeSorted() {
	if q.sorted != nil {
		q.sorted.Close()
		q.sorted = nil
	}
}

// reset empties the queue and closes its temporary files.
func (q *keyQueue) reset() {
	q.closeSorted()
	if q.sorter != nil {
		q.sorter.Close()
	}
	*q = keyQueue{}
}
