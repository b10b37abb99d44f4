package store

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"kvsh/engine"
)

// A transaction takes no locks. It records in a readSet which keys and ranges it has read, and its
// commit conflicts if another transaction has written one of them meanwhile. A range also covers
// the keys that did not exist when it was scanned. The set holds expiries too, for the rules in
// expiry.go, because a key can disappear without any write.
//
// The check has two forms. Transaction.Reads gives Redis a bounded superset of the reads, so the
// server may refuse a commit needlessly. Transaction.Pass is the client's exact check against one
// commit from the log, and the only form used with etcd.
//
// All keys are internal keys (ikey): the name of the column family, NUL, and the key.

// A readSet records the reads of one transaction. An expiry that is the zero time means never.
type readSet struct {
	keys    map[string]time.Time // the keys that were read by name, with their expiries
	ranges  []readRange          // the ranges that were scanned
	expires time.Time            // the earliest expiry among the versions that scans have returned

	// scanned has the expiry of each key with a TTL that a scan has returned. It is nil except in
	// an Update, because only renewsExpiredKey needs it.
	scanned map[string]time.Time

	// ignores reports whether another transaction's write is no conflict even though its key was
	// read. It may be nil.
	ignores func(engine.Entry) bool
}

// A readRange is a span that was scanned. If match is not nil, only the keys that it accepts count
// as read. It gets a key without the column family.
type readRange struct {
	Span
	match func(key []byte) bool
}

// add records the scan of a span. If match is nil, a span that can hold only one key counts as a
// read of that key.
func (s *readSet) add(r Span, match func([]byte) bool) {
	if match == nil && r.To == r.From+"\x00" {
		if _, ok := s.keys[r.From]; !ok {
			s.keys[r.From] = time.Time{}
		}
		return
	}
	s.ranges = append(s.ranges, readRange{r, match})
}

// addScanned records the expiry of a version that a scan has read at the time now.
func (s *readSet) addScanned(e *engine.Entry, now time.Time) {
	expires := expiryOf(e, now)
	s.expires = earlier(s.expires, expires)
	if s.scanned != nil && !expires.IsZero() {
		s.scanned[e.Key] = earlier(s.scanned[e.Key], expires)
	}
}

// hasExpired reports whether a version that was live when it was read has expired by now.
func (s *readSet) hasExpired(now time.Time) bool {
	first := s.expires
	for _, expires := range s.keys {
		first = earlier(first, expires)
	}
	return !first.IsZero() && !first.After(now)
}

// expiryOf returns when a version will expire, or the zero time if it has no TTL or is not live at now.
func expiryOf(e *engine.Entry, now time.Time) time.Time {
	if !e.Live(now) {
		return time.Time{}
	}
	return e.Expires
}

// earlier returns the earlier of two expiries. The zero time means never.
func earlier(a, b time.Time) time.Time {
	if a.IsZero() || (!b.IsZero() && b.Before(a)) {
		return b
	}
	return a
}

// IgnoreChanges lets the transaction commit even if a key that it has read by name changes or
// expires. A scan that covers the key, or a later read of it, still counts. Package syncer calls
// it.
func (t *tx) IgnoreChanges(family, key string) { delete(t.reads.keys, internalKey(family, key)) }

// conflictsWith reports whether a version that another transaction has written makes the reads stale.
func (s *readSet) conflictsWith(e engine.Entry) bool {
	if !s.has(e.Key) {
		return false
	}
	return s.ignores == nil || !s.ignores(e)
}

func (s *readSet) has(ikey string) bool {
	if _, ok := s.keys[ikey]; ok {
		return true
	}
	return slices.ContainsFunc(s.ranges, func(r readRange) bool {
		return r.From <= ikey && ikey < r.To && (r.match == nil || r.match([]byte(ikey[strings.IndexByte(ikey, 0)+1:])))
	})
}

// These limit the spans and the single keys that a server has to compare with its log, because it
// serves no other client meanwhile.
const maxReadSpans, maxReadKeys = 100, 2 * maxKeys

// Reads returns keys and spans that together cover all reads of the transaction, and perhaps more.
// Too many keys are merged into a span, and too many spans into a single one.
func (t *Transaction) Reads() (keys []string, spans []Span) {
	for _, r := range t.reads.ranges {
		spans = append(spans, r.Span)
	}

	keys = slices.Collect(maps.Keys(t.reads.keys))
	if len(keys) > maxReadKeys {
		keys, spans = nil, append(spans, Span{slices.Min(keys), slices.Max(keys) + "\x00"})
	}
	if len(spans) <= maxReadSpans {
		return keys, spans
	}

	one := spans[0]
	for _, r := range spans {
		one.From, one.To = min(one.From, r.From), max(one.To, r.To)
	}
	return keys, []Span{one}
}

// Pass rebases t onto the transaction r, which must be the next one in the log: it advances Since
// past r. It fails if r has changed a key that t has read, or if r is an earlier try of t itself.
func (t *Transaction) Pass(r *Record) error {
	if r.ID == t.ID {
		return errAlreadyCommitted
	}
	for _, change := range r.Changes {
		if t.reads.conflictsWith(change.New) {
			return fmt.Errorf("%s: %w", describeKey(change.New.Key), engine.ErrConflict)
		}
	}
	t.Since, t.SinceStamp = r.Rev, r.Stamp
	return nil
}
