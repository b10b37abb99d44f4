package store

import (
	"errors"

	"kvsh/engine"
)

// A count can avoid downloading the keys if the backend is an Indexer. But the server can count
// only its newest state, whereas a transaction reads an older one, its snapshot. So the client
// corrects the server's count for each key that the log shows to have changed since the snapshot:
// it subtracts 1 if the key is live now, and adds 1 if it was live in the snapshot.
//
// For example, the snapshot has the keys a and b. Later commits delete a, and add c and d. The
// server counts 3, and the result is 3 + 1 (a) - 1 (c) - 1 (d) = 2.

// sampleKeys is how many keys a count scans first. They reveal an eviction, and show what a whole scan would cost.
const sampleKeys = 10

// A range of up to fewKeys keys, and of about fewBytes in all, is simply scanned. An index could
// cost more, because its cost grows with the whole database.
const fewKeys, fewBytes = 100, 2 * roundTripBytes

// Count implements engine.Tx. It scans the keys if the server cannot count them, or if a scan is
// cheaper.
func (t *tx) Count(r engine.Range) (int64, error) {
	r.KeysOnly = true
	n, err := t.countOnServer(&r)
	if errors.Is(err, engine.ErrUnsupported) {
		err = t.walk(t.span(&r), &r, func(*engine.Entry) bool { n++; return true })
	}
	if r.Limit > 0 {
		n = min(n, int64(r.Limit))
	}
	return n, err
}

// countOnServer lets the server count its newest state, and corrects the result for the commits
// after the snapshot. It returns engine.ErrUnsupported if the keys have to be scanned.
func (t *tx) countOnServer(r *engine.Range) (n int64, err error) {
	b, s := t.indexer(), t.span(r)
	isShort := s.From >= s.To || (0 < r.Limit && r.Limit <= pageKeys)
	if b == nil || r.Match != nil || isShort {
		return 0, engine.ErrUnsupported
	}

	// Count the newest state: from the sample if that covers the span, and otherwise from the
	// index.
	sample, err := t.sample(s)
	if err != nil {
		return 0, err
	}
	newest := sample.Newest
	for _, e := range sample.Entries {
		if e.Live(t.now) {
			n++
		}
	}
	if sample.Left > 0 {
		n, newest, err = b.CountLive(t.ctx, s, t.now, sample.indexLimit())
		if err != nil {
			return 0, indexError(err)
		}
	}

	// The correction needs the log up to exactly the revision that was counted. If the transaction
	// has already read further, the server has lost commits.
	if newest < t.logReadTo {
		return 0, engine.ErrUnsupported
	}
	if err := t.catchUp(newest); err != nil {
		return 0, err
	}

	// snapshotVersions has the snapshot's version of each key that was written later. hasEnded
	// reports whether the newest version of such a key is deleted or has expired.
	for ikey, old := range t.snapshotVersions {
		if !s.contains(ikey) {
			continue
		}
		if !t.hasEnded(ikey, t.now) {
			n--
		}
		if old.Live(t.now) {
			n++
		}
	}
	return n, nil
}

// sample returns the first keys of a span, or all of them if they are few and small.
func (t *tx) sample(s Span) (Page, error) {
	first, err := t.store.backend.Scan(t.ctx, Scan{Span: s, KeysOnly: true, Limit: sampleKeys})
	total := len(first.Entries) + first.Left
	isCheap := total <= fewKeys && total*first.entryBytes() <= fewBytes
	if err != nil || first.Left == 0 || !isCheap {
		return first, err
	}

	// The later values may be much larger than the first ones. If the answer turns out too long, or
	// has a damaged version, the first page serves as the sample.
	limited := WithAnswerLimit(t.ctx, 2*fewBytes)
	all, err := t.store.backend.Scan(limited, Scan{Span: s, KeysOnly: true, Limit: fewKeys})
	if err != nil && !isAboutServer(err) {
		return first, nil
	}
	return all, err
}
