package redis

import (
	"cmp"
	"context"
	"time"

	"kvsh/engine"
	"kvsh/engine/remote/store"
)

// These methods let the server answer from its sorted sets of keys and of expiry times, so that the
// client need not scan the keys. Both also return the newest revision, to which the result applies.
//
// A script answers with an empty list if it would have to look at more than limit keys, or cannot
// rely on the sets, for example after an eviction. The method then returns engine.ErrUnsupported,
// and the caller falls back to a scan.

// CountLive implements store.Indexer. It counts the keys in s that are neither deleted nor expired
// at now.
func (b *backend) CountLive(ctx context.Context, s store.Span, now time.Time, limit int) (n int64, newest engine.Rev, err error) {
	answer, err := b.run(ctx, "count", s.From, s.To, now.UnixMilli(), limit)
	if isEmptyList(answer) {
		return 0, 0, engine.ErrUnsupported
	}
	err = cmp.Or(err, decode(answer, items{&newest, &n}))
	return n, newest, err
}

// Ended implements store.Indexer. It returns the keys that were deleted, or that expire, in the
// interval (after, upTo].
func (b *backend) Ended(ctx context.Context, after, upTo time.Time, limit int) (keys []string, newest engine.Rev, err error) {
	answer, err := b.run(ctx, "ended", after.UnixMilli(), upTo.UnixMilli(), limit)
	if isEmptyList(answer) {
		return nil, 0, engine.ErrUnsupported
	}
	err = cmp.Or(err, decode(answer, items{&newest, &keys}))
	return keys, newest, err
}
