package local

import (
	"bytes"
	"context"
	"fmt"
	"iter"
	"math"
	"runtime/debug"
	"time"
	"unsafe"

	"kvsh/engine"
	"kvsh/engine/table"
	"kvsh/engine/view"
)

// eachVisible calls f with the visible versions of a range until f returns false. If a merge deletes a table
// meanwhile, eachVisible continues after the last key with a new base.
func (t *familyTx) eachVisible(ctx context.Context, r *engine.Range, f func(*table.Version) bool) (err error) {
	if !r.Borrow { // if the caller uses bytes of the table, txCore.runCatchingFaults handles faults
		defer table.CatchFault(&err, debug.SetPanicOnFault(true))
	}
	if err := t.checkUsable(); err != nil {
		return err
	}
	query, isEmpty := queryOf(t.family, r)
	if isEmpty {
		return nil
	}
	left := math.MaxInt
	if r.Limit > 0 {
		left = r.Limit
	}
	query.Ctx = ctx

	// Record the range first, because the caller may commit before the scan has returned.
	var read *readRange
	if t.reads != nil {
		read = t.reads.addRange(&query)
		f = read.follow(f)
	}
	return t.retryIfTableVanished(func() error {
		last, err := t.eachVisibleOnce(ctx, &query, &left, f)
		if read != nil {
			read.last = last
		}
		continueAfter(&query, last)
		return err
	})
}

// continueAfter removes the keys up to and including last from the range, unless last is nil.
func continueAfter(query *table.Query, last []byte) {
	switch {
	case last == nil:
	case query.Reverse:
		query.Hi = last
	default:
		query.Lo = append(last, 0)
	}
}

// eachVisibleOnce calls f with at most left versions and subtracts them from left. It returns a copy of the
// last key. It returns nil at the end of the range, or if nobody needs the key.
func (t *familyTx) eachVisibleOnce(ctx context.Context, query *table.Query, left *int, f func(*table.Version) bool) (last []byte, err error) {
	base, err := t.pinnedBase()
	if err != nil {
		return nil, err
	}
	// A Get between two entries may replace t.base.
	base.Retain()
	defer base.Release()

	src, err := t.openSource(query)
	if err != nil {
		return nil, err
	}
	defer src.Close()
	defer func() { // clone last before src is closed, because src may own its bytes
		if err == view.ErrVanished || t.reads != nil {
			last = bytes.Clone(last)
		} else {
			last = nil
		}
	}()

	for n := 1; *left > 0; n++ {
		if !src.Next() {
			if err := src.Err(); err != nil {
				return last, err
			}
			return nil, nil
		}
		if query.Match != nil || n%table.CheckEvery == 0 {
			if err := ctx.Err(); err != nil {
				return nil, err
			}
		}

		v := src.Cur()
		if v.Rev == math.MaxUint64 {
			own := *v
			own.Rev = 0
			v = &own
		}
		if t.reads != nil {
			t.reads.addExpiry(v)
		}

		last = v.Key
		*left--
		if !f(v) {
			return last, nil
		}
		if t.done {
			return nil, fmt.Errorf("transaction: %w", engine.ErrClosed)
		}
	}
	return last, nil
}

func (t *familyTx) Count(r engine.Range) (int64, error) {
	r.KeysOnly = true
	var n int64
	err := t.eachVisible(t.ctx, &r, func(*table.Version) bool { n++; return true })
	return n, err
}

func (t *familyTx) Scan(r engine.Range) iter.Seq2[engine.Entry, error] {
	// Range.Borrow lets the caller use bytes of the tables. If the disk cannot read them, View and
	// Update return the error. A transaction of Begin has no such function, so it gets copies.
	r.Borrow = r.Borrow && t.reads == nil
	return func(yield func(engine.Entry, error) bool) {
		stopped := false
		err := t.eachVisible(t.ctx, &r, func(v *table.Version) bool {
			key, value := table.UserKey(v.Key), v.Value
			if r.KeysOnly {
				value = nil
			}
			if !r.Borrow { // copy both with one allocation
				space := append(append(make([]byte, 0, len(key)+len(value)), key...), value...)
				key, value = space[:len(key)], space[len(key):]
			}

			// Not by entryOf, because that would copy the entry once more.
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

// borrowEntry fills a zero entry so that it shares the memory of v. Its key is the internal one. Returning an entry instead would
// copy it, which takes up to a tenth of the time of an import.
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

// Latest yields the newest version of each key in all column families, from one internal key (inclusive) to another one
// (exclusive), without the writes of the transaction itself. An internal key is the family, NUL and the key, and so are the
// keys of the entries. It also yields deletes and expired values, as long as the files have them. The entries are only valid
// until the next one.
func (t *familyTx) Latest(from, to string, keysOnly bool) iter.Seq2[engine.Entry, error] {
	return func(yield func(engine.Entry, error) bool) {
		query := table.Query{Lo: []byte(from), Hi: []byte(to), KeysOnly: keysOnly, Ended: true}
		left, stopped := math.MaxInt, false
		err := t.retryIfTableVanished(func() error {
			last, err := t.eachVisibleOnce(t.ctx, &query, &left, func(v *table.Version) bool {
				var e engine.Entry
				borrowEntry(&e, v)
				stopped = !yield(e, nil)
				return !stopped
			})
			continueAfter(&query, last)
			return err
		})
		if err != nil && !stopped {
			yield(engine.Entry{}, err)
		}
	}
}

func (t *familyTx) Families() (names []string, err error) {
	if err := t.checkUsable(); err != nil {
		return nil, err
	}
	defer table.CatchFault(&err, debug.SetPanicOnFault(true))

	lo := []byte{1} // after all keys of the default family
	if t.reads != nil {
		t.reads.addRange(&table.Query{Lo: lo})
	}

	for {
		query := table.Query{Lo: lo, KeysOnly: true}
		left := 1
		var found []byte
		err := t.retryIfTableVanished(func() error {
			_, err := t.eachVisibleOnce(t.ctx, &query, &left, func(v *table.Version) bool {
				found, _ = table.SplitKey(bytes.Clone(v.Key))
				return true
			})
			return err
		})
		if found == nil || err != nil {
			return names, err
		}
		names = append(names, string(found))
		lo = append(found, 1)
	}
}
