package local

import (
	"bytes"
	"fmt"
	"iter"
	"math"
	"runtime/debug"
	"time"
	"unsafe"

	"kvsh/engine"
	"kvsh/engine/disk/table"
	"kvsh/engine/disk/view"
)

// This file reads ranges of keys for a familyTx, which is a transaction in one column family. The
// tables store internal keys: the family, NUL and the key. A table.Query selects a range of those,
// and each result is a table.Version. Three things complicate a scan:
//
//   - A merge may delete a table that the scan has not opened yet (view.ErrVanished). The scan then
//     continues after its last key, in the tables that have replaced it.
//   - Tables are mapped into memory, so a disk error is a fault. table.CatchFault turns it into an
//     error.
//   - A transaction of Begin records what it reads (familyTx.reads), to detect conflicts at its
//     commit. In all other transactions, reads is nil.

// Scan implements engine.Tx.
func (t *familyTx) Scan(r engine.Range) iter.Seq2[engine.Entry, error] {
	// Range.Borrow lets the caller use bytes of the tables. View and Update catch the faults that
	// this may cause. A transaction of Begin has no such enclosing function, so it gets copies.
	r.Borrow = r.Borrow && !t.tracksReads()

	return func(yield func(engine.Entry, error) bool) {
		stopped := false
		err := t.eachVisible(&r, func(v *table.Version) bool {
			key, value := table.UserKey(v.Key), v.Value
			if r.KeysOnly {
				value = nil
			}
			if !r.Borrow {
				// Copy the key and the value with one allocation.
				both := append(append(make([]byte, 0, len(key)+len(value)), key...), value...)
				key, value = both[:len(key)], both[len(key):]
			}

			// The entry is built in place, because a function would copy it once more for each key.
			e := engine.Entry{Key: borrowedString(key), Size: v.Size, Rev: v.Rev, Stamp: v.Stamp, Origin: v.Origin}
			if v.Expires != 0 {
				e.Expires = time.UnixMilli(v.Expires)
			}
			if !r.KeysOnly {
				e.Value = value[:len(value):len(value)]
			}
			stopped = !yield(e, nil)
			return !stopped
		})
		if err != nil && !stopped {
			yield(engine.Entry{}, err)
		}
	}
}

// Count implements engine.Tx.
func (t *familyTx) Count(r engine.Range) (int64, error) {
	r.KeysOnly = true
	var n int64
	err := t.eachVisible(&r, func(*table.Version) bool {
		n++
		return true
	})
	return n, err
}

// Latest yields the newest version of each key in all column families, from one internal key
// (inclusive) to another one (exclusive), without the writes of the transaction itself. The keys of
// the entries are internal keys too. Latest also yields deletes and expired values, as long as the
// files have them. Each entry is only valid until the next one.
func (t *familyTx) Latest(from, to string, keysOnly bool) iter.Seq2[engine.Entry, error] {
	return func(yield func(engine.Entry, error) bool) {
		stopped := false
		scan := t.newScan(table.Query{Lo: []byte(from), Hi: []byte(to), KeysOnly: keysOnly, Ended: true})
		err := scan.visitAll(func(v *table.Version) bool {
			var e engine.Entry
			borrowEntry(&e, v)
			stopped = !yield(e, nil)
			return !stopped
		})
		if err != nil && !stopped {
			yield(engine.Entry{}, err)
		}
	}
}

// Families implements engine.Tx. It reads only the first key of each family.
func (t *familyTx) Families() (names []string, err error) {
	if err := t.checkUsable(); err != nil {
		return nil, err
	}
	defer table.CatchFault(&err, debug.SetPanicOnFault(true))

	const defaultFamily = ""
	from := afterFamily(defaultFamily)
	if t.tracksReads() {
		t.reads.addRange(&table.Query{Lo: from})
	}

	for {
		var name string
		found := false
		scan := t.newScan(table.Query{Lo: from, KeysOnly: true})
		scan.remaining = 1
		err := scan.visitAll(func(v *table.Version) bool {
			family, _ := table.SplitKey(v.Key)
			name, found = string(family), true
			return true
		})
		if err != nil || !found {
			return names, err
		}
		names = append(names, name)
		from = afterFamily(name)
	}
}

// afterFamily returns the smallest internal key that is greater than all keys of a family.
func afterFamily(name string) []byte { return []byte(name + "\x01") }

func (c *txCore) tracksReads() bool { return c.reads != nil }

// A versionVisitor receives a version, which it must not keep, and reports whether it wants more.
type versionVisitor func(*table.Version) (more bool)

// eachVisible visits the live keys of the family that are in a range.
func (t *familyTx) eachVisible(r *engine.Range, visit versionVisitor) (err error) {
	// With Borrow, a fault may also happen in the caller's code, so View or Update catches it.
	if !r.Borrow {
		defer table.CatchFault(&err, debug.SetPanicOnFault(true))
	}
	if err := t.checkUsable(); err != nil {
		return err
	}
	query, isEmpty := queryOf(t.family, r)
	if isEmpty {
		return nil
	}

	query.Ctx = t.ctx
	scan := t.newScan(query)
	if r.Limit > 0 {
		scan.remaining = r.Limit
	}

	// Record the range first, because the caller may commit before the scan has returned.
	if t.tracksReads() {
		scan.recorded = t.reads.addRange(&scan.unvisited)
		visit = scan.recorded.follow(visit)
	}
	return scan.visitAll(visit)
}

// A rangeScan is a scan that can be resumed after a table has vanished.
type rangeScan struct {
	tx *familyTx

	// unvisited selects the keys that are still to come, and remaining limits their number.
	unvisited table.Query
	remaining int

	// recorded is the entry of the scan in tx.reads, or nil if it has none.
	recorded *readRange

	// visitedKey is the latest key of visitSource. A local variable would slow down its loop.
	visitedKey []byte
}

// newScan returns a scan without a limit. It ends early if the context of t does.
func (t *familyTx) newScan(query table.Query) *rangeScan {
	return &rangeScan{tx: t, unvisited: query, remaining: math.MaxInt}
}

// visitAll visits the keys until the range or the limit is exhausted, or visit returns false.
func (s *rangeScan) visitAll(visit versionVisitor) error {
	return s.tx.retryIfTableVanished(func() error {
		lastKey, err := s.tryVisitAll(visit)
		if s.recorded != nil {
			s.recorded.last = lastKey
		}
		continueAfter(&s.unvisited, lastKey)
		return err
	})
}

// tryVisitAll is one attempt of visitAll, on the tables that the transaction knows of. If the scan
// has to be resumed or the transaction tracks its reads, it returns a copy of the key at which
// visitSource has stopped.
func (s *rangeScan) tryVisitAll(visit versionVisitor) (lastKey []byte, err error) {
	// Keep these tables open, because the visitor may call Get, which can move the transaction on
	// to newer ones.
	base, err := s.tx.pinnedBase()
	if err != nil {
		return nil, err
	}
	base.Retain()
	defer base.Release()

	src, err := s.tx.openSource(&s.unvisited)
	if err != nil {
		return nil, err
	}
	defer src.Close()

	borrowedKey, err := s.visitSource(src, visit)
	if err == view.ErrVanished || s.tx.tracksReads() {
		return bytes.Clone(borrowedKey), err
	}
	return nil, err
}

// uncommittedRev is the revision that a source gives to the transaction's own writes, so that they
// count as newer than every commit. Callers see the revision 0 instead.
const uncommittedRev = table.Newest

// visitSource visits the versions of src. If the visitor, the limit or an error of src stops it, it
// returns the last visited key, whose bytes belong to src. Otherwise that key is nil.
func (s *rangeScan) visitSource(src table.Source, visit versionVisitor) (lastKey []byte, err error) {
	core := s.tx.txCore
	s.visitedKey = nil
	for n := 1; s.remaining > 0; n++ {
		if !src.Next() {
			if err := src.Err(); err != nil {
				return s.visitedKey, err
			}
			return nil, nil
		}

		// With a filter, each step may have taken long.
		if s.unvisited.Match != nil || n%table.CheckEvery == 0 {
			if err := s.tx.ctx.Err(); err != nil {
				return nil, err
			}
		}

		v := src.Cur()
		if v.Rev == uncommittedRev {
			ownWrite := *v
			ownWrite.Rev = 0
			v = &ownWrite
		}
		if core.tracksReads() {
			core.reads.addExpiry(v)
		}

		s.visitedKey = v.Key
		s.remaining--
		if !visit(v) {
			return s.visitedKey, nil
		}

		// The visitor may have committed the transaction or rolled it back.
		if core.done {
			return nil, fmt.Errorf("transaction: %w", engine.ErrClosed)
		}
	}
	return s.visitedKey, nil
}

// continueAfter removes the keys up to and including lastKey from the range of a query, which takes
// over the bytes of lastKey. If lastKey is nil, the range stays as it is.
func continueAfter(query *table.Query, lastKey []byte) {
	if lastKey == nil {
		return
	}
	if query.Reverse {
		query.Hi = lastKey
	} else {
		query.Lo = append(lastKey, 0)
	}
}

// borrowEntry fills a zero entry so that it shares the memory of v. Its key is the internal one.
// Returning an entry instead would copy it, which takes up to a tenth of the time of an import.
func borrowEntry(e *engine.Entry, v *table.Version) {
	e.Key, e.Value, e.Size, e.Deleted = borrowedString(v.Key), v.Value, v.Size, v.Deleted
	e.Rev, e.Stamp, e.Origin = v.Rev, v.Stamp, v.Origin
	if v.Expires != 0 {
		e.Expires = time.UnixMilli(v.Expires)
	}
}

// borrowedString returns a string that shares the memory of b. Nobody may change b while the
// string is in use.
func borrowedString(b []byte) string { return unsafe.String(unsafe.SliceData(b), len(b)) }
