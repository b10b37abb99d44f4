package etcd

import (
	"context"
	"fmt"
	"slices"

	"kvsh/engine"
	"kvsh/engine/remote/store"
)

// This file builds and runs etcd transactions. Such a transaction is a single atomic request: if a
// condition holds, etcd runs one list of operations, and otherwise another. For example, this is a
// compare-and-swap, whose second transaction succeeds only if nobody has written key since the
// first:
//
//	var r result
//	c.txn(ctx, nil, read(key, "").into(&r))
//	c.txn(ctx, unchanged(key, r.first().modRevision), put(key, "new"))
//
// Keys here are complete etcd keys, and revisions are etcd's own, which count the writes to the
// whole cluster. A range includes from and excludes to. If to is empty, it is the single key from.

// An operation is a read, a put, a delete or a nested transaction.
type operation struct {
	kind    int // kindRange, kindPut, kindRemove or kindTxn: its field number in a RequestOp
	request message

	// receive, if not nil, gets the result once the whole answer has been checked. It is not called
	// for an operation inside a nested transaction.
	receive func(result)
}

// read returns an operation that reads a range. Use into or then to get the result.
func read(from, to string) operation { return operation{kind: kindRange, request: keys(from, to)} }

// keys encodes a range, which has the same fields in a read, a delete and a watch.
func keys(from, to string) message {
	m := message(nil).bytes(rangeFrom, from)
	if to != "" {
		m = m.bytes(rangeTo, to)
	}
	return m
}

// then makes a read pass its result to a function.
func (o operation) then(receive func(result)) operation {
	o.receive = receive
	return o
}

// into makes a read store its result in target.
func (o operation) into(target *result) operation { return o.then(func(r result) { *target = r }) }

func (o operation) with(field int, n uint64) operation {
	o.request = o.request.number(field, n)
	return o
}

func (o operation) limit(n int) operation { return o.with(rangeLimit, uint64(n)) }

func (o operation) keysOnly() operation { return o.with(rangeKeysOnly, 1) }

// reverse returns the last keys first. For that, etcd reads and sorts the whole range.
func (o operation) reverse() operation { return o.with(rangeOrder, orderDescending) }

func put(key, value string) operation {
	return operation{kind: kindPut, request: message(nil).bytes(putKey, key).bytes(putValue, value)}
}

// lease attaches a put to a lease, so that etcd removes the key when the lease expires.
func (o operation) lease(id uint64) operation { return o.with(putLease, id) }

func remove(from, to string) operation { return operation{kind: kindRemove, request: keys(from, to)} }

// onlyIf returns a nested transaction that runs operations if condition holds.
func onlyIf(condition message, operations ...operation) operation {
	return operation{kind: kindTxn, request: appendBranch(message(nil).message(txnCondition, condition), thenBranch, operations)}
}

// unchanged returns the condition that key was last written at revision. With revision 0, the
// condition is that the key does not exist.
func unchanged(key string, revision uint64) message {
	return message(nil).number(compareTarget, targetMod).bytes(compareKey, key).number(compareMod, revision)
}

// exists returns the condition that key exists, that is, was written at a revision greater than 0.
func exists(key string) message { return unchanged(key, 0).number(compareResult, resultGreater) }

type pair struct {
	key, value  string
	modRevision uint64 // the revision of etcd that last wrote the key
}

func parsePair(m message) (p pair) {
	for n, f := range m.fields {
		switch n {
		case pairKey:
			p.key = string(f.bytes)
		case pairMod:
			p.modRevision = f.number
		case pairValue:
			p.value = string(f.bytes)
		}
	}
	return p
}

// A result is what a read has found.
type result struct {
	pairs []pair
	count uint64 // the number of keys in the range, which a limit does not reduce
}

func parseResult(m message) result {
	r := result{count: m.get(rangeCount).number}
	for n, f := range m.fields {
		if n == rangePairs {
			r.pairs = append(r.pairs, parsePair(f.bytes))
		}
	}
	return r
}

func (r result) isEmpty() bool { return len(r.pairs) == 0 }

// first returns the first pair, or the zero pair if there is none.
func (r result) first() pair {
	if r.isEmpty() {
		return pair{}
	}
	return r.pairs[0]
}

// An outcome is what etcd reports about a transaction as a whole.
type outcome struct {
	revision  uint64 // etcd's revision after the transaction
	succeeded bool   // the condition held
}

// errNoEtcd reports an answer that does not fit the request, and so cannot have come from etcd.
var errNoEtcd = &store.Error{Text: "this is no etcd", Class: engine.ErrUnavailable}

// maxOperations is half of the 128 operations that etcd accepts in a transaction. A nested
// transaction shares that limit with its parent, so 64 nested transactions of 64 operations each
// hold the most.
const maxOperations = 64

// batchBytes is about how large a request may be if its operations need not be atomic. etcd accepts
// 1.5 MiB by default.
const batchBytes = 512 << 10

// doInBatches does operations that are independent of each other, and safe to repeat, in as many
// transactions as their size requires.
func (b *backend) doInBatches(ctx context.Context, operations []operation) error {
	// txn nests a long list of operations only if it has a condition. So give it one that always
	// holds: the bare prefix is not a key.
	always := unchanged(b.prefix, 0)
	for len(operations) > 0 {
		n, size := 0, 0
		for n < len(operations) && size < batchBytes {
			size += len(operations[n].request)
			n++
		}
		if _, err := b.txn(ctx, always, operations[:n]...); err != nil {
			return err
		}
		operations = operations[n:]
	}
	return nil
}

// txn runs operations atomically if condition holds or is nil. With a condition, more than
// maxOperations operations are packed into nested transactions, so they must not be reads.
//
// After a lost answer, the request is sent again. So the operations must be safe to repeat, or must
// make the condition false. In the second case, succeeded can be false although they were applied.
func (c *client) txn(ctx context.Context, condition message, operations ...operation) (outcome, error) {
	return c.txnElse(ctx, condition, operations, nil)
}

// txnElse is like txn, but runs the operations in otherwise if condition does not hold.
func (c *client) txnElse(ctx context.Context, condition message, operations, otherwise []operation) (o outcome, err error) {
	request := appendBranch(nil, elseBranch, otherwise)
	if condition != nil {
		request = request.message(txnCondition, condition)
	}
	if condition != nil && len(operations) > maxOperations {
		operations = nested(operations)
	}

	answer, err := c.call(ctx, "KV/Txn", appendBranch(request, thenBranch, operations))
	if err != nil {
		return o, err
	}

	o.revision = answer.get(responseHeader).bytes.get(headerRevision).number
	var results []result
	for n, f := range answer.fields {
		switch n {
		case txnSucceeded:
			o.succeeded = f.number == 1
		case txnResponses:
			results = append(results, parseResult(f.bytes.get(kindRange).bytes))
		}
	}

	if condition != nil && !o.succeeded {
		operations = otherwise
	}
	if !resultsMatch(results, operations) {
		return o, errNoEtcd
	}
	for i, op := range operations {
		if op.receive != nil {
			op.receive(results[i])
		}
	}
	return o, nil
}

// resultsMatch reports whether results are a plausible answer to operations: one result for each,
// with only keys from the requested range, and with at least one key if its count is not 0. Callers
// of txn rely on that.
func resultsMatch(results []result, operations []operation) bool {
	if len(results) != len(operations) {
		return false
	}
	for i, r := range results {
		if r.isEmpty() && r.count > 0 {
			return false
		}
		from, to := operations[i].request.get(rangeFrom).bytes, operations[i].request.get(rangeTo).bytes
		for _, p := range r.pairs {
			isInRange := string(from) <= p.key && p.key < string(to)
			if !isInRange && p.key != string(from) {
				return false
			}
		}
	}
	return true
}

// get reads one key.
func (c *client) get(ctx context.Context, key string) (r result, err error) {
	_, err = c.txn(ctx, nil, read(key, "").into(&r))
	return r, err
}

// grantLease returns the ID of a new lease.
func (c *client) grantLease(ctx context.Context, seconds uint64) (uint64, error) {
	answer, err := c.call(ctx, "Lease/LeaseGrant", message(nil).number(leaseSeconds, seconds))
	return answer.get(leaseID).number, err
}

// nested packs operations into nested transactions of up to maxOperations each.
func nested(operations []operation) (groups []operation) {
	for group := range slices.Chunk(operations, maxOperations) {
		groups = append(groups, operation{kind: kindTxn, request: appendBranch(nil, thenBranch, group)})
	}
	return groups
}

// resolveFull finds out whether a write to key was applied although it failed with full, a
// store.ErrFull. etcd applies the transaction that crosses its quota, and still returns that error
// (see quotaApplierV3 in its source).
//
// resolveFull returns nil if isWritten accepts the key's current value, full if it does not, and an
// engine.ErrUnknownOutcome if the key cannot be read.
func (c *client) resolveFull(ctx context.Context, full error, key string, isWritten func(value string) bool) error {
	// Unlike a transaction, a plain read is not subject to the quota.
	answer, err := c.call(ctx, "KV/Range", keys(key, ""))
	if err != nil {
		return fmt.Errorf("%w: %w", engine.ErrUnknownOutcome, full)
	}
	if isWritten(parsePair(answer.get(rangePairs).bytes).value) {
		return nil
	}
	return full
}

// appendBranch adds operations to the branch thenBranch or elseBranch of a transaction.
func appendBranch(m message, branch int, operations []operation) message {
	for _, o := range operations {
		m = m.message(branch, message(nil).message(o.kind, o.request))
	}
	return m
}

// watch waits until a key in a range is written or deleted at the given etcd revision or later.
func (c *client) watch(ctx context.Context, from, to string, revision uint64) error {
	r, err := c.open(ctx, c.host(), "Watch/Watch", message(nil).message(watchCreate, keys(from, to).number(watchStart, revision)))
	if err != nil {
		return err
	}
	defer r.Body.Close()

	// Skip the messages without events, such as the confirmation that the watch was created.
	for {
		if m, err := readMessage(ctx, r); err != nil || m.get(watchEvents).bytes != nil {
			return err
		}
	}
}
