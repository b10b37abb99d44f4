package store

import (
	"context"
	"errors"
	"time"

	"kvsh/engine"
)

// A server keeps an index of its keys, and an index of the times at which keys end, by a delete or
// by expiring. With them, a count (count.go) and a diff (compare.go) need not download every key.
// An index is not always cheaper than a scan, though. So the caller first scans a few keys, and
// derives from that Page how much work the index may do (indexLimit). In this file,
// engine.ErrUnsupported means that the caller has to scan.

// An Indexer is a Backend that answers from its indexes of keys and of expiries, without a scan. Both methods describe the newest
// state, and return its revision. They return engine.ErrUnsupported if they would have to look at more than limit keys.
type Indexer interface {
	// CountLive counts the keys of a span that are not deleted, and have not expired by now.
	CountLive(ctx context.Context, s Span, now time.Time, limit int) (n int64, newest engine.Rev, err error)

	// Ended returns the keys that end, by a delete or by expiring, after one time and up to
	// another.
	Ended(ctx context.Context, after, upTo time.Time, limit int) (keys []string, newest engine.Rev, err error)
}

// These are the bounds of an Indexer's limit. Fewer keys cost less than a round trip. More keys
// would block Redis, and with it all other clients, for too long.
const minIndexKeys, maxIndexKeys = roundTripBytes / entryCost, 20_000

// indexLimit returns the limit for an Indexer, given the first page of a scan. It is the number of
// index keys that cost about half as much as the rest of that scan, within the bounds above.
func (p *Page) indexLimit() int {
	// A key of the index counts as entryCost bytes, so a scanned entry costs as much as weight
	// keys.
	weight := p.entryBytes() / entryCost
	return min(max(p.Left*weight/2, minIndexKeys), maxIndexKeys)
}

// entryBytes returns about how many bytes the server has sent for each entry.
func (p *Page) entryBytes() int {
	size := 0
	for _, e := range p.Entries {
		size += entryCost + len(e.Value)
	}
	return size / max(len(p.Entries), 1)
}

// indexer returns the backend's Indexer, or nil if the transaction has to scan. A transaction that
// may commit always scans, because it must learn when the keys that it has read expire.
func (t *tx) indexer() Indexer {
	onlyReads := t.readOnly && len(t.writes) == 0
	if !onlyReads || t.usable() != nil || t.Rev() == 0 {
		return nil
	}
	b, _ := unguarded(t.store.backend).(Indexer)
	return b
}

// indexError turns the error of an Indexer into engine.ErrUnsupported if a scan may still work. For example, the user may lack the
// permission for a command that a scan does not need.
func indexError(err error) error {
	for _, final := range []error{ErrAway, ErrSoon, engine.ErrReplaced} {
		if errors.Is(err, final) {
			return err
		}
	}
	return engine.ErrUnsupported
}

func (s Span) contains(ikey string) bool { return s.From <= ikey && ikey < s.To }
