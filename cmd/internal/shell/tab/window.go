package tab

import (
	"iter"

	"kvsh/engine"
)

// windowKeys is how many keys a keyWindow reads at a time.
const windowKeys = 32

// A keyWindow wraps a transaction with a read-ahead cache of keys. One press of Tab makes hundreds
// of tiny scans and counts, which move forward through the keys with a prefix. Starting a scan
// costs as much as reading dozens of keys, so the window reads windowKeys keys at a time, and
// answers from memory where it can. Other requests go to the transaction.
type keyWindow struct {
	engine.Tx
	page     keyPage // all keys with the prefix in the range [from, to)
	from, to string  // to is empty if the page has no upper bound
	isFilled bool    // page, from and to are valid
}

func newKeyWindow(tx engine.Tx, prefix string) *keyWindow {
	return &keyWindow{Tx: tx, page: keyPage{prefix: prefix, entries: make([]engine.Entry, 0, windowKeys)}}
}

func (w *keyWindow) Scan(r engine.Range) iter.Seq2[engine.Entry, error] {
	if r.KeysOnly && w.moveTo(r) {
		return w.page.Scan(r)
	}
	return w.Tx.Scan(r)
}

func (w *keyWindow) Count(r engine.Range) (int64, error) {
	if w.moveTo(r) {
		return w.page.Count(r)
	}
	return w.Tx.Count(r)
}

// moveTo moves the window to a range if necessary, and reports whether it then covers the range.
// The range must lie within the prefix.
func (w *keyWindow) moveTo(r engine.Range) bool {
	if r.Reverse || r.Match != nil {
		return false
	}
	if w.covers(r) {
		return true
	}

	first, _ := r.Bounds()
	ahead := engine.Range{Prefix: w.page.prefix, From: first, KeysOnly: true, Limit: windowKeys}
	w.page.entries, w.isFilled = w.page.entries[:0], false
	for e, err := range w.Tx.Scan(ahead) {
		if err != nil {
			// Leave r to the transaction, because r may end before the place that cannot be read.
			return false
		}
		w.page.entries = append(w.page.entries, e)
	}

	// A full window ends just after its last key. Otherwise the scan has found all remaining keys.
	w.from, w.to, w.isFilled = first, "", true
	if len(w.page.entries) == windowKeys {
		w.to = w.page.entries[windowKeys-1].Key + "\x00"
	}
	return w.covers(r)
}

// covers reports whether the window has every key that a forward scan of r yields.
func (w *keyWindow) covers(r engine.Range) bool {
	first, end := r.Bounds()
	if !w.isFilled || first < w.from {
		return false
	}
	endsWithin := w.to == "" || (end != "" && end <= w.to)
	return endsWithin || (r.Limit > 0 && len(w.page.within(r)) == r.Limit)
}
