package etcd

import (
	"context"
	"errors"
	"slices"
	"sync"

	"kvsh/cmd/kvsh-remote/store"
)

// etcd cannot limit the size of a response, so each round of calls estimates it from the previous round.
const (
	// readKeys is how many keys one call reads: etcd permits 128 operations, and this takes two for each key.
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
	after  [][]pair // the results of the final reads; no version is newer
}

// versions reads the newest version of each key. Its last call also does the final reads, which must begin with readHead.
func (b *backend) versions(ctx context.Context, keys []string, final []operation) (reading, error) {
	return b.neededVersions(ctx, keys, store.NeedAll, final)
}

// neededVersions is like versions, but may leave out the last keys. The first and the last call run alone, so that their heads
// enclose all versions.
func (b *backend) neededVersions(ctx context.Context, keys []string, need store.Need, final []operation) (result reading, err error) {
	calls, maxCalls, total := 1, parallelCalls, 0
	for {
		rest := keys[len(result.texts):]
		if need == store.NeedFirst {
			affordable := (firstBytes - total) / max(int(b.versionBytes.Load()), 1)
			rest = rest[:min(len(rest), max(affordable, 2))]
		}
		if len(rest) <= readKeys {
			var texts []string
			texts, result.after, err = b.readVersions(ctx, rest, final)
			if err != nil {
				return result, err
			}
			b.extend(&result, texts, result.after, need)
			return result, nil
		}
		round := rest[:min(calls, (len(rest)-1)/readKeys)*readKeys]
		texts, heads, err := b.readInParallel(ctx, round)
		if err != nil {
			return result, err
		}
		b.extend(&result, texts, heads, need)
		if len(texts) < len(round) { // The sizes vary too much to be predicted.
			maxCalls = 1
		}
		size := totalLength(texts) + totalLength(round[:len(texts)]) + len(texts)*len(b.prefix)
		total += size
		calls = min(max(parallelBytes/(size/len(texts)*readKeys), 1), maxCalls)
	}
}

// extend adds the versions of a round to a reading. found begins with the head of that round.
func (b *backend) extend(r *reading, texts []string, found [][]pair, need store.Need) {
	if len(r.texts) == 0 {
		r.before = b.parseHead(found[0])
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

// readInParallel reads a multiple of readKeys keys, and returns the head that its first call has read. If the answer to a later call
// is much longer than expected, it is not downloaded, and the result ends before its keys.
func (b *backend) readInParallel(ctx context.Context, keys []string) (texts []string, heads [][]pair, err error) {
	parts := slices.Collect(slices.Chunk(keys, readKeys))
	answers, errs := make([][]string, len(parts)), make([]error, len(parts))
	limited := store.WithAnswerLimit(ctx, parallelBytes)
	var calls sync.WaitGroup
	for i := 1; i < len(parts); i++ {
		calls.Go(func() { answers[i], _, errs[i] = b.readVersions(limited, parts[i], nil) })
	}
	answers[0], heads, errs[0] = b.readVersions(ctx, parts[0], []operation{b.readHead()})
	calls.Wait()
	for i, err := range errs {
		if i > 0 && errors.Is(err, store.ErrLongAnswer) {
			break
		}
		if err != nil {
			return nil, nil, err
		}
		texts = append(texts, answers[i]...)
	}
	return texts, heads, nil
}

// readVersions reads up to readKeys keys in one call, and also returns the results of some other reads.
func (b *backend) readVersions(ctx context.Context, keys []string, others []operation) (texts []string, found [][]pair, err error) {
	ops := slices.Clone(others)
	for _, key := range keys {
		ops = append(ops, read(b.prefix+"d"+key, ""), read(b.prefix+"x"+key, ""))
	}
	r, err := b.txn(ctx, nil, ops...)
	if err != nil {
		return nil, nil, err
	}
	for liveOrDeleted := range slices.Chunk(r.found[len(others):], 2) {
		text := ""
		for _, p := range slices.Concat(liveOrDeleted...) {
			text = p.value
		}
		texts = append(texts, text)
	}
	return texts, r.found[:len(others)], nil
}
