package etcd

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"sync"

	"kvsh/cmd/kvsh-remote/store"
)

// etcd cannot limit the size of a response, so each round of calls estimates it from the previous round.
const (
	// readKeys is how many keys one call reads at most: etcd permits 128 operations, and this
	// takes two for each key.
	readKeys = 60

	// Up to parallelCalls are under way at once, for about parallelBytes in all. On a slow link, an answer that waited behind more
	// would look like a dead server.
	parallelCalls, parallelBytes = 16, 64 << 10

	// firstBytes is about how much a read with store.NeedFirst returns.
	firstBytes = 4 << 20
)

// A reading is the result of versions. If it took several calls, others may have committed in between.
type reading struct {
	before head     // no version is older
	texts  []string // the newest version of each key, or ""
	after  head     // no version is newer
}

// versions reads the newest version of each key, but may leave out the last keys unless need is store.NeedAll. The first and the
// last call run alone, so that their heads enclose all versions. The last call also does the read final.
func (b *backend) versions(ctx context.Context, keys []string, need store.Need, final operation) (r reading, err error) {
	calls, maxCalls, total := 1, parallelCalls, 0
	perCall := b.keysPerCall(keys)
	for {
		rest := keys[len(r.texts):]
		if need == store.NeedFirst {
			affordable := (firstBytes - total) / max(int(b.versionBytes.Load()), 1)
			rest = rest[:min(len(rest), max(affordable, 2))]
		}

		if len(rest) <= perCall {
			texts, err := b.readVersions(ctx, rest, b.readHead(&r.after), final)
			if err != nil {
				return r, err
			}
			b.extend(&r, texts, r.after, need)
			return r, nil
		}

		round := rest[:min(calls, (len(rest)-1)/perCall)*perCall]
		texts, h, err := b.readInParallel(ctx, round, perCall)
		if err != nil {
			return r, err
		}
		b.extend(&r, texts, h, need)

		if len(texts) < len(round) { // The sizes vary too much to be predicted.
			maxCalls = 1
		}
		size := totalLength(texts) + totalLength(round[:len(texts)]) + len(texts)*len(b.prefix)
		total += size
		calls = min(max(parallelBytes/(size/len(texts)*perCall), 1), maxCalls)
	}
}

// keysPerCall returns how many of some keys one request can name. It names each key twice.
func (b *backend) keysPerCall(keys []string) int {
	longest := 0
	for _, key := range keys {
		longest = max(longest, len(key))
	}
	fitting := batchBytes / (2 * (len(b.prefix) + longest))
	return min(max(fitting, 1), readKeys)
}

// extend adds the versions of a round to a reading. h is the head of that round.
func (b *backend) extend(r *reading, texts []string, h head, need store.Need) {
	if len(r.texts) == 0 {
		r.before = h
	}
	r.texts = append(r.texts, texts...)
	if need == store.NeedFirst && len(texts) > 0 {
		b.versionBytes.Store(int64(totalLength(texts) / len(texts)))
	}
}

func totalLength(texts []string) (n int) {
	for _, text := range texts {
		n += len(text)
	}
	return n
}

// readInParallel reads a multiple of perCall keys, and returns the head that its first call has read. If the answer to a later call
// is much longer than expected, it is not downloaded, and the result ends before its keys.
func (b *backend) readInParallel(ctx context.Context, keys []string, perCall int) (texts []string, h head, err error) {
	parts := slices.Collect(slices.Chunk(keys, perCall))
	answers, errs := make([][]string, len(parts)), make([]error, len(parts))
	limited := store.WithAnswerLimit(ctx, parallelBytes)
	var calls sync.WaitGroup
	for i := 1; i < len(parts); i++ {
		calls.Go(func() { answers[i], errs[i] = b.readVersions(limited, parts[i]) })
	}
	answers[0], errs[0] = b.readVersions(ctx, parts[0], b.readHead(&h))
	calls.Wait()
	for i, err := range errs {
		if i > 0 && errors.Is(err, store.ErrLongAnswer) {
			break
		}
		if err != nil {
			return nil, h, err
		}
		texts = append(texts, answers[i]...)
	}
	return texts, h, nil
}

// readVersions reads up to readKeys keys in one call, which also does some other reads.
func (b *backend) readVersions(ctx context.Context, keys []string, others ...operation) ([]string, error) {
	ops, texts := slices.Clone(others), make([]string, len(keys))
	for i, key := range keys {
		keep := func(r result) { texts[i] = cmp.Or(r.first().value, texts[i]) } // At most one of the two exists.
		ops = append(ops, read(b.prefix+livePrefix+key, "").then(keep), read(b.prefix+deletedPrefix+key, "").then(keep))
	}
	if _, err := b.txn(ctx, nil, ops...); err != nil {
		return nil, err
	}
	return texts, nil
}
