package syncer

import (
	"cmp"
	"errors"

	"kvsh/engine"
)

// A store limits the size of a transaction, and the limit of a server is not known in advance. So a
// sync first tries large batches of keys, and learns from refusals. Each key has a cost, and
// storeEnd.batchLimit caps the total cost of a batch:
//
//	event                                    batchLimit
//	a round of the sync begins               is set to noBatchLimit
//	a batch of several keys is too large     becomes half the cost of that batch, which is split
//	a batch is committed                     doubles, if it is below plausibleBatchLimit

// The cost of a key estimates how many bytes it adds to a transaction on etcd, the store with the
// lowest limit. Only the proportions matter, because inBatches learns the limit from refusals.
const (
	// baseCost covers the metadata of a key. It also stands for etcd's limit on operations.
	baseCost = 512

	// A key and its metadata are each named in their stored entry, in the log, and often in an
	// index of the server, such as the sorted set of all keys on Redis.
	nameCopies = 6

	// A new value is in its stored entry and in the log. A replaced value is only in the log.
	valueCopies = 2
)

// noBatchLimit is the batchLimit of a store that has refused no batch in this round.
const noBatchLimit = 0

// plausibleBatchLimit is a cost that any store should accept. A refusal below it is probably due to
// bytes that the costs leave out, such as the losing values of conflicts that a merge deletes. So
// inBatches lets a lower limit grow back.
const plausibleBatchLimit = 128 << 10

// cost returns the cost of a key without its values.
func (r keyRef) cost() int { return baseCost + nameCopies*(len(r.id)+len(r.name)) }

// costToReplace returns the cost of writing the item over a value.
func (x *item) costToReplace(old []byte) int { return x.cost() + valueCopies*len(x.value) + len(old) }

// inBatches splits a list of keys, given by their costs, into batches of at most maxLen keys, and
// calls commit with the bounds of each batch. commit may correct costs[from:to]. If it returns
// engine.ErrTooLarge for several keys, inBatches tries them again in smaller batches. Any other
// failure, including a single key that is too large, ends inBatches.
func (s *storeEnd) inBatches(costs []int, maxLen int, commit func(from, to int) error) error {
	for from := 0; from < len(costs); {
		limit := min(len(costs), from+min(maxLen, maxKeys))
		to := from + s.batchLen(costs[from:limit])
		err := commit(from, to)
		if errors.Is(err, engine.ErrTooLarge) && to-from > 1 {
			s.batchLimit = totalCost(costs[from:to]) / 2
			continue
		}
		if err != nil {
			return err
		}

		if s.batchLimit < plausibleBatchLimit {
			s.batchLimit *= 2
		}
		from = to
	}
	return nil
}

// batchLen returns how many of the first keys form the next batch, which is at least one. A full
// batch ends after its last key with a large cost, so that the cheap keys that follow can stay
// together.
func (s *storeEnd) batchLen(costs []int) int {
	if s.batchLimit == noBatchLimit {
		return len(costs)
	}

	total, afterLarge := 0, 0
	for i, cost := range costs {
		total += cost
		if total > s.batchLimit {
			// Without a large key, cut before this key. If it is the first, it goes alone.
			return cmp.Or(afterLarge, i, 1)
		}
		isLarge := cost > s.batchLimit/8
		if isLarge {
			afterLarge = i + 1
		}
	}
	return len(costs)
}

func totalCost(costs []int) (total int) {
	for _, cost := range costs {
		total += cost
	}
	return total
}
