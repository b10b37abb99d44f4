package etcd

import (
	"context"
	"errors"
	"fmt"
	"time"

	"kvsh/engine"
	"kvsh/engine/remote/store"
)

// A trim removes old history: first the oldest commits of the log, and then the keys that have
// ended, by a delete or by expiring. It finds these keys in the index of expiries, which has an
// entry for each tombstone and each value with a TTL, sorted by the time at which the key ends. The
// value of an entry is the revision that wrote the key. keys.go has the layout.
//
// Other clients go on writing during a trim. So each removal is conditional on unchanged, which
// compares the revision at which etcd last wrote a key.

// trimBatch is how many entries of the index a trim reads at a time.
const trimBatch = 1000

// A trimLimit says how much a trim may remove.
type trimLimit struct {
	// first is the oldest revision that stays in the log.
	first engine.Rev

	// endedBy is the time by which a key must have ended to be removed.
	endedBy time.Time
}

// endedByMillis returns endedBy as it is stored: in Unix milliseconds, and not negative.
func (l trimLimit) endedByMillis() int64 { return max(l.endedBy.UnixMilli(), 0) }

// Trim implements store.Backend. It removes the commits before revision first, and the keys that
// have ended by the time expired, unless they were written after that revision.
//
// now is the client's time from which those arguments were derived. Unless it is zero, the server
// has to confirm it (clock.go), in case the client's clock is far ahead. Trim may then remove less,
// or nothing, and still return nil.
func (b *backend) Trim(ctx context.Context, first engine.Rev, expired, now time.Time) error {
	limit := trimLimit{first: first, endedBy: expired}
	if !now.IsZero() {
		confirmed, mayTrim, err := b.confirmLimit(ctx, limit, now)
		if err != nil || !mayTrim {
			return err
		}
		limit = confirmed
	}

	if err := b.trimLog(ctx, limit); err != nil {
		return err
	}
	return b.removeEndedKeys(ctx, limit)
}

// trimLog removes the commits before limit.first, and records the limit in trimKey. It starts again
// if another trim has written that key meanwhile.
func (b *backend) trimLog(ctx context.Context, limit trimLimit) error {
	key := b.prefix + trimKey
	first := limit.first
	for {
		stored, err := b.get(ctx, key)
		if err != nil {
			return err
		}
		noOtherTrim := unchanged(key, stored.first().modRevision)

		// An earlier trim may have gone further, and the start of the log must never move back.
		first = max(first, b.parseHead(stored).First)
		recordLimit := put(key, fmt.Sprint(first, " ", limit.endedByMillis()))
		removeCommits := remove(b.logKey(0), b.logKey(first))

		outcome, err := b.txn(ctx, noOtherTrim, recordLimit, removeCommits)
		if errors.Is(err, store.ErrFull) {
			// A full etcd accepts only deletes, so remove the outdated record instead of replacing
			// it. Readers then find the start of the log by looking at it; see logStart.
			outcome, err = b.txn(ctx, noOtherTrim, remove(key, ""), removeCommits)
		}
		if err != nil || outcome.succeeded {
			return err
		}
	}
}

// removeEndedKeys removes the keys that were deleted or have expired by limit.endedBy.
func (b *backend) removeEndedKeys(ctx context.Context, limit trimLimit) error {
	from, to := b.prefix+expiryPrefix, b.expiryKeyAt(limit.endedByMillis()+1)
	for {
		var page result
		if _, err := b.txn(ctx, nil, read(from, to).limit(trimBatch).into(&page)); err != nil {
			return err
		}

		var removals []operation
		for _, entry := range page.pairs {
			// A key that was written after limit.first stays, because the remaining history needs
			// it. Such a key can seem to have ended long ago if the writer's clock was wrong.
			writtenAt := engine.Rev(store.Number(entry.value))
			if writtenAt <= limit.first {
				removals = append(removals, b.removalOf(entry))
			}
		}
		if err := b.doInBatches(ctx, removals); err != nil {
			return err
		}

		if len(page.pairs) < trimBatch {
			return nil
		}
		lastEntry := page.pairs[len(page.pairs)-1]
		// Go on at the smallest key after the last entry.
		from = lastEntry.key + "\x00"
	}
}

// removalOf returns the operation that removes an entry of the index, and the value or tombstone of
// its key. The operation does nothing if a commit has written the key meanwhile, because that
// removes or replaces the entry.
func (b *backend) removalOf(entry pair) operation {
	key := b.keyOfExpiryEntry(entry)
	return onlyIf(unchanged(entry.key, entry.modRevision),
		remove(entry.key, ""),
		remove(b.prefix+livePrefix+key, ""),
		remove(b.prefix+deletedPrefix+key, ""))
}
