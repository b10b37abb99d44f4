package etcd

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"sync"

	"kvsh/engine/remote/store"
)

// This file reads the newest versions of many keys by name. One call to etcd can name only 60 keys,
// so the calls run in rounds, and the calls of a round run in parallel. etcd cannot limit the size
// of a response, so the sizes in one round decide how many calls the next round has. For example,
// 1,000 keys that take 200 bytes each are read like this:
//
//	round   calls   keys
//	1       1       60     The sizes are not known yet.
//	2..4    5       300    Five calls return about parallelBytes together.
//	last    1       40
//
// Others may commit between the calls. So the first and the last call run alone, and also read the
// head: the header of the database, which has its newest revision. The two heads enclose all
// versions.

const (
	// maxKeysPerCall follows from etcd's limit of 128 operations in a call. Each key takes two,
	// because values and tombstones are stored under separate prefixes.
	maxKeysPerCall = 60

	// A round has up to maxParallelCalls calls, which return about parallelBytes together. On a
	// slow link, a response that waited behind more bytes would look like a dead server.
	maxParallelCalls = 16
	parallelBytes    = 64 << 10

	// A read with store.NeedFirst may leave out the last keys. It aims for partialReadBytes, going
	// by the sizes of earlier versions, but returns at least minPartialKeys versions.
	partialReadBytes = 4 << 20
	minPartialKeys   = 2
)

// A versionSet is the result of readVersions.
type versionSet struct {
	// texts has the encoded version of each key that was read, or "" if the key has none.
	texts []string

	// Each version was the newest of its key at some point between these two heads.
	before, after head
}

// readVersions reads the newest version of each key, but may leave out the last keys if need is
// store.NeedFirst. The last call also does the read alongWithLast, which saves the caller a round
// trip.
func (b *backend) readVersions(ctx context.Context, keys []string, need store.Need, alongWithLast operation) (versionSet, error) {
	var set versionSet
	rounds := roundSizer{keysPerCall: b.keysPerCall(keys), calls: 1}
	bytesRead := 0
	for {
		remaining := keys[len(set.texts):]
		if need == store.NeedFirst {
			remaining = b.keysThatFit(remaining, partialReadBytes-bytesRead)
		}

		if len(remaining) <= rounds.keysPerCall {
			texts, err := b.readInOneCall(ctx, remaining, b.readHead(&set.after), alongWithLast)
			if err != nil {
				return versionSet{}, err
			}
			set.add(texts, set.after)
			b.learnVersionSize(texts, need)
			return set, nil
		}

		requested := rounds.nextKeys(remaining)
		texts, roundHead, err := b.readInParallel(ctx, requested, rounds.keysPerCall)
		if err != nil {
			return versionSet{}, err
		}
		set.add(texts, roundHead)
		b.learnVersionSize(texts, need)

		roundBytes := b.responseBytes(requested[:len(texts)], texts)
		bytesRead += roundBytes
		rounds.adapt(len(requested), len(texts), roundBytes)
	}
}

// add appends the versions of a round, which has read the head roundHead.
func (s *versionSet) add(texts []string, roundHead head) {
	isFirstRound := len(s.texts) == 0
	if isFirstRound {
		s.before = roundHead
	}
	s.texts = append(s.texts, texts...)
}

// keysPerCall returns how many of some keys fit in one request, which names each key twice.
func (b *backend) keysPerCall(keys []string) int {
	longest := 0
	for _, key := range keys {
		longest = max(longest, len(key))
	}
	fitting := batchBytes / (2 * (len(b.prefix) + longest))
	return min(max(fitting, 1), maxKeysPerCall)
}

// keysThatFit returns the first keys whose versions are expected to fit in the given number of
// bytes. It returns at least minPartialKeys keys, if there are that many.
func (b *backend) keysThatFit(keys []string, bytes int) []string {
	bytesPerVersion := max(int(b.versionBytes.Load()), 1)
	count := max(bytes/bytesPerVersion, minPartialKeys)
	return keys[:min(count, len(keys))]
}

// learnVersionSize stores the average size of the versions of a partial read, for keysThatFit.
func (b *backend) learnVersionSize(texts []string, need store.Need) {
	if need == store.NeedFirst && len(texts) > 0 {
		b.versionBytes.Store(int64(totalLength(texts) / len(texts)))
	}
}

// responseBytes returns about how many bytes etcd has sent for some keys and their versions.
func (b *backend) responseBytes(keys, texts []string) int {
	return len(keys)*len(b.prefix) + totalLength(keys) + totalLength(texts)
}

func totalLength(texts []string) (n int) {
	for _, text := range texts {
		n += len(text)
	}
	return n
}

// A roundSizer decides how many keys each round reads.
type roundSizer struct {
	keysPerCall int
	calls       int // the number of calls in the next round

	// isUnpredictable means that a response was much longer than expected. From then on, each round
	// has a single call.
	isUnpredictable bool
}

// nextKeys returns the keys of the next round. They fill all of its calls, and leave at least one
// key for the last call. So there must be more remaining keys than fit in one call.
func (s *roundSizer) nextKeys(remaining []string) []string {
	fullCalls := (len(remaining) - 1) / s.keysPerCall
	return remaining[:min(s.calls, fullCalls)*s.keysPerCall]
}

// adapt sizes the next round from the result of the previous one. That round has received fewer
// keys than it requested if one of its responses was too long.
func (s *roundSizer) adapt(requestedKeys, receivedKeys, bytes int) {
	if receivedKeys < requestedKeys {
		s.isUnpredictable = true
	}
	if s.isUnpredictable {
		s.calls = 1
		return
	}

	bytesPerCall := bytes / receivedKeys * s.keysPerCall
	s.calls = min(max(parallelBytes/bytesPerCall, 1), maxParallelCalls)
}

// readInParallel reads the keys of one round, and returns the head that its first call has read.
//
// Only the first call may have a response of any size. If another response exceeds parallelBytes,
// it is not downloaded, and the result ends before the keys of that call.
func (b *backend) readInParallel(ctx context.Context, keys []string, keysPerCall int) ([]string, head, error) {
	parts := slices.Collect(slices.Chunk(keys, keysPerCall))
	responses := make([][]string, len(parts))
	errs := make([]error, len(parts))

	limited := store.WithAnswerLimit(ctx, parallelBytes)
	var otherCalls sync.WaitGroup
	for i := 1; i < len(parts); i++ {
		otherCalls.Go(func() { responses[i], errs[i] = b.readInOneCall(limited, parts[i]) })
	}
	var roundHead head
	texts, err := b.readInOneCall(ctx, parts[0], b.readHead(&roundHead))
	otherCalls.Wait()
	if err != nil {
		return nil, head{}, err
	}

	for i := 1; i < len(parts); i++ {
		if errors.Is(errs[i], store.ErrLongAnswer) {
			break
		}
		if errs[i] != nil {
			return nil, head{}, errs[i]
		}
		texts = append(texts, responses[i]...)
	}
	return texts, roundHead, nil
}

// readInOneCall reads the versions of up to maxKeysPerCall keys, atomically with some other reads.
func (b *backend) readInOneCall(ctx context.Context, keys []string, otherReads ...operation) ([]string, error) {
	texts := make([]string, len(keys))
	ops := slices.Clone(otherReads)
	for i, key := range keys {
		// A key has either a value or a tombstone, so at most one of the two reads finds something.
		keepIfFound := func(r result) { texts[i] = cmp.Or(r.first().value, texts[i]) }
		ops = append(ops,
			read(b.prefix+livePrefix+key, "").then(keepIfFound),
			read(b.prefix+deletedPrefix+key, "").then(keepIfFound))
	}

	if _, err := b.txn(ctx, nil, ops...); err != nil {
		return nil, err
	}
	return texts, nil
}
