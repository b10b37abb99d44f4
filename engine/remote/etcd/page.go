package etcd

import (
	"context"
	"errors"
	"sync/atomic"

	"kvsh/engine"
	"kvsh/engine/remote/store"
)

// A range of keys is read in pages of about 1 MiB. etcd can limit an answer only by its number of
// keys, so a pageSizer estimates that number from the previous page. For example, if a key and its
// value take 2 KiB, the first page has 100 keys, and the following pages about 500. If the estimate
// is far too high, readPage abandons the answer, and asks again for a tenth of the keys.

// These are sizes of pages in bytes.
const (
	pageSize    = 1 << 20      // the size to aim for
	maxPageSize = 8 * pageSize // a larger page is not downloaded, unless it has a single key
)

// These are lengths of pages in keys.
const (
	firstPageKeys = 100  // the limit until the size of the values is known
	bulkPageKeys  = 1000 // the length that readers of a whole range ask for
	maxPageKeys   = 10_000
)

// pageStep is the factor by which an oversized page shrinks, and by which a page grows at most.
const pageStep = 10

// Scan implements store.Backend. It returns the first page of the keys in a span, without
// tombstones.
func (b *backend) Scan(ctx context.Context, s store.Scan) (store.Page, error) {
	// For each page in reverse, etcd reads the whole span. So a long scan takes larger pages.
	const reverseFactor = 10
	if s.Reverse && s.Limit >= bulkPageKeys {
		s.Limit *= reverseFactor
	}

	prefix := b.prefix + livePrefix
	p, err := b.readPage(ctx, pageRequest{from: prefix + s.From, to: prefix + s.To, limit: s.Limit, reverse: s.Reverse})
	if err != nil {
		return store.Page{}, err
	}
	entries, err := appendVersions(nil, p.pairs, prefix)
	return store.Page{Newest: p.head.Newest, Entries: entries, Left: p.rangeKeys - len(p.pairs)}, err
}

// Tombstones implements store.Backend. It reads the whole span, page by page.
func (b *backend) Tombstones(ctx context.Context, s store.Span) ([]engine.Entry, error) {
	prefix := b.prefix + deletedPrefix
	request := pageRequest{from: prefix + s.From, to: prefix + s.To, limit: bulkPageKeys}
	var tombstones []engine.Entry
	for {
		p, err := b.readPage(ctx, request)
		if err != nil {
			return tombstones, err
		}
		tombstones, err = appendVersions(tombstones, p.pairs, prefix)
		if err != nil {
			return nil, err
		}

		if len(p.pairs) >= p.rangeKeys {
			return tombstones, nil
		}
		// Go on at the smallest key after the last one.
		request.from = p.pairs[len(p.pairs)-1].key + "\x00"
	}
}

// appendVersions parses the versions that are stored under a prefix, and appends them to entries.
func appendVersions(entries []engine.Entry, pairs []pair, prefix string) ([]engine.Entry, error) {
	for _, p := range pairs {
		e, err := store.ParseVersion(p.key[len(prefix):], p.value)
		if err != nil {
			return entries, err
		}
		entries = append(entries, e)
	}
	return entries, nil
}

// A pageRequest asks for up to limit keys of etcd between from (inclusive) and to (exclusive).
type pageRequest struct {
	from, to string
	limit    int
	reverse  bool
}

// A page holds the first keys of a range, and the database's head (its newest revision) at the time
// when they were read.
type page struct {
	head      head
	pairs     []pair
	rangeKeys int // the number of keys in the whole range
}

// readPage reads the first keys of a range, about pageSize bytes at most. If large values follow
// small ones, the answer can be much longer. Then readPage drops it and asks for fewer keys.
func (b *backend) readPage(ctx context.Context, request pageRequest) (page, error) {
	for {
		request.limit = min(request.limit, b.pageSizer.limit())

		// A caller that has set a lower limit on answers handles store.ErrLongAnswer itself.
		canShrink := request.limit > 1 && store.AnswerLimit(ctx) > maxPageSize
		limited := ctx
		if canShrink {
			limited = store.WithAnswerLimit(ctx, maxPageSize)
		}

		p, err := b.tryPage(limited, request)
		if canShrink && errors.Is(err, store.ErrLongAnswer) {
			request.limit = max(request.limit/pageStep, 1)
			b.pageSizer.setCeiling(request.limit)
			continue
		}
		if err != nil {
			return page{}, err
		}

		b.pageSizer.adapt(p.pairs, request.limit)
		return p, nil
	}
}

// tryPage reads a page in one call.
func (b *backend) tryPage(ctx context.Context, request pageRequest) (page, error) {
	var h head
	var found result
	readRange := read(request.from, request.to).limit(request.limit).into(&found)
	if request.reverse {
		readRange = readRange.reverse()
	}

	if _, err := b.txn(ctx, nil, b.readHead(&h), readRange); err != nil {
		return page{}, err
	}
	return page{head: h, pairs: found.pairs, rangeKeys: int(found.count)}, nil
}

// A pageSizer estimates how many keys make a page of pageSize bytes. All reads of a backend share
// it, and may use it concurrently.
type pageSizer struct {
	keys atomic.Int64 // the current estimate

	// ceiling caps the next estimate, and drops after an oversized page. As in TCP's congestion
	// control, it grows back slowly, or the next pages would run into the same large values.
	ceiling atomic.Int64
}

func (s *pageSizer) init() {
	s.keys.Store(firstPageKeys)
	s.setCeiling(maxPageKeys)
}

// limit returns how many keys the next page may have.
func (s *pageSizer) limit() int { return int(s.keys.Load()) }

func (s *pageSizer) setCeiling(keys int) { s.ceiling.Store(int64(keys)) }

// adapt updates the estimate from a page that was read with a limit.
func (s *pageSizer) adapt(pairs []pair, limit int) {
	// Counting from 1 avoids a division by zero.
	size := 1
	for _, p := range pairs {
		size += len(p.key) + len(p.value)
	}

	// A small page at the end of its range says nothing about the limit.
	if len(pairs) != limit && size <= pageSize {
		return
	}

	fitting := max(len(pairs)*pageSize/size, 1)
	ceiling := int(s.ceiling.Load())
	s.keys.Store(int64(min(fitting, pageStep*limit, ceiling)))

	growth := ceiling/4 + 1
	s.setCeiling(min(ceiling+growth, maxPageKeys))
}
