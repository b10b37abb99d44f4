package etcd

import (
	"context"
	"time"

	"kvsh/engine"
	"kvsh/engine/remote/store"
)

// This file answers questions about expired keys without reading any values. It uses the index of
// expiries, which has an entry for each tombstone and each value with a TTL, sorted by the time at
// which the key ends: when it was deleted, or when it expires. keys.go has the layout.

// CountLive implements store.Indexer. It returns the number of keys in s that are neither deleted
// nor expired at now, and the newest revision.
//
// An expired value stays in etcd until a trim removes it, so the result is the number of stored
// values minus the expired ones. To find those, CountLive may need a second call for the names of
// the ended keys and the tombstones. It returns engine.ErrUnsupported if there are more than limit
// names.
func (b *backend) CountLive(ctx context.Context, s store.Span, now time.Time, limit int) (int64, engine.Rev, error) {
	var h head
	var stored, ended, deleted, allEnding, allDeleted result

	// ask sets the variables above in one transaction. names limits how many keys it fetches for
	// ended and for deleted. etcd reports the count of a whole range regardless of the limit.
	ask := func(names int) error {
		_, err := b.txn(ctx, nil,
			b.readHead(&h),
			read(b.prefix+livePrefix+s.From, b.prefix+livePrefix+s.To).keysOnly().limit(1).into(&stored),
			read(b.prefix+expiryPrefix, b.expiryKeyAt(now.UnixMilli()+1)).keysOnly().limit(names).into(&ended),
			read(b.prefix+deletedPrefix+s.From, b.prefix+deletedPrefix+s.To).keysOnly().limit(names).into(&deleted),
			read(b.all(expiryPrefix)).keysOnly().limit(1).into(&allEnding),
			read(b.all(deletedPrefix)).keysOnly().limit(1).into(&allDeleted))
		return err
	}
	isAffordable := func() bool { return ended.count+deleted.count <= uint64(limit) }

	if err := ask(1); err != nil {
		return 0, 0, err
	}
	// Each tombstone has one index entry, so any further entries belong to values with a TTL.
	hasTTLs := allEnding.count != allDeleted.count
	if !hasTTLs || ended.count == 0 {
		return int64(stored.count), h.Newest, nil
	}

	if isAffordable() {
		if err := ask(limit); err != nil {
			return 0, 0, err
		}
	}
	// Check again, because the second call has updated the counts.
	if !isAffordable() {
		return 0, 0, engine.ErrUnsupported
	}

	// The expired keys are the ended keys in the span that are not tombstones.
	expired := make(map[string]bool)
	for _, p := range ended.pairs {
		key := b.keyOfExpiryEntry(p)
		if s.From <= key && key < s.To {
			expired[key] = true
		}
	}
	for _, p := range deleted.pairs {
		delete(expired, p.key[len(b.prefix)+len(deletedPrefix):])
	}
	return int64(stored.count) - int64(len(expired)), h.Newest, nil
}

// Ended implements store.Indexer. It returns the keys that end in the interval (after, upTo], and
// the newest revision. It returns engine.ErrUnsupported if there are more than limit keys.
func (b *backend) Ended(ctx context.Context, after, upTo time.Time, limit int) (keys []string, _ engine.Rev, _ error) {
	var h head
	var ended result
	from, to := b.expiryKeyAt(after.UnixMilli()+1), b.expiryKeyAt(upTo.UnixMilli()+1)
	if _, err := b.txn(ctx, nil, b.readHead(&h), read(from, to).keysOnly().limit(limit).into(&ended)); err != nil {
		return nil, 0, err
	}
	if ended.count > uint64(limit) {
		return nil, 0, engine.ErrUnsupported
	}

	for _, p := range ended.pairs {
		keys = append(keys, b.keyOfExpiryEntry(p))
	}
	return keys, h.Newest, nil
}
