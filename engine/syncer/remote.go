package syncer

import (
	"context"

	"kvsh/engine"
)

// This file is the RPC layer of a sync with a store in another process. In the client, each method
// of remoteEnd packs its arguments into tuples, sends them as one call, and unpacks the answer. In
// the other process, the responder, dispatch does the reverse and calls the same method on the real
// store. The interface end documents the methods, wire.go defines the packing, and frame.go the
// bytes.

// A transport carries the frames of a remoteEnd to a responder.
type transport interface {
	// roundTrip sends the frame of a call and returns the frame of its answer.
	roundTrip(ctx context.Context, o op, frame []byte) ([]byte, error)
}

// A remoteEnd is the end (one side of a sync) for a store in another process. It makes one call at
// a time.
type remoteEnd struct {
	transport transport
	hello     hello
}

// call sends one call and returns the tuples of its answer. It checks their number, so that the
// callers can index the tuples that their op requires.
func (r *remoteEnd) call(ctx context.Context, o op, args []tuple) ([]tuple, error) {
	if err := ctx.Err(); err != nil {
		return nil, err
	}

	c := call{op: o, args: args}
	frame, err := r.transport.roundTrip(ctx, o, encodeCall(c))
	if err != nil {
		return nil, err
	}

	results, err := decodeAnswer(frame)
	if err == nil && !c.hasValidLength(len(results)) {
		return nil, noAnswer(frame)
	}
	return results, err
}

// identify also tells the responder how to open its store, so it must be the first call.
func (r *remoteEnd) identify(ctx context.Context) (uint64, error) {
	results, err := r.call(ctx, opID, packHello(r.hello))
	if err != nil {
		return 0, err
	}
	return unpackStoreID(&results[0]), nil
}

func (r *remoteEnd) beginRound(ctx context.Context, since status) (roundStart, error) {
	results, err := r.call(ctx, opBeginRound, packStatus(since))
	if err != nil {
		return roundStart{}, err
	}
	return unpackRoundStart(results), nil
}

func (r *remoteEnd) sums(ctx context.Context, peerSums []rangeChecksum) ([]rangeChecksum, error) {
	results, err := r.call(ctx, opSums, packSums(peerSums))
	return unpackSums(results), err
}

func (r *remoteEnd) list(ctx context.Context, ids idRange) (metadataPage, error) {
	results, err := r.call(ctx, opList, packRange(ids))
	return unpackPage(results), err
}

func (r *remoteEnd) read(ctx context.Context, requests []readRequest) ([]item, error) {
	results, err := r.call(ctx, opRead, packRequests(requests))
	return unpackItems(results), err
}

func (r *remoteEnd) put(ctx context.Context, items []item) (putResult, error) {
	results, err := r.call(ctx, opPut, packItems(items))
	if err != nil {
		return putResult{}, err
	}
	return unpackPutResult(results), nil
}

func (r *remoteEnd) wait(ctx context.Context, since status) error {
	_, err := r.call(ctx, opWait, packStatus(since))
	return err
}

func (r *remoteEnd) recordSync(ctx context.Context, partner string) error {
	_, err := r.call(ctx, opSynced, packPartner(partner))
	return err
}

// dispatch runs a call from a remoteEnd on e, and returns the packed results. A call with an
// unknown op or the wrong number of arguments fails with engine.ErrUnsupported.
func dispatch(ctx context.Context, e end, c call) ([]tuple, error) {
	switch {
	case c.op == opID:
		id, err := e.identify(ctx)
		return packStoreID(id), err
	case c.op == opBeginRound && len(c.args) == 1:
		result, err := e.beginRound(ctx, unpackStatus(&c.args[0]))
		return packRoundStart(result), err
	case c.op == opSums:
		sums, err := e.sums(ctx, unpackSums(c.args))
		return packSums(sums), err
	case c.op == opList && len(c.args) == 2:
		page, err := e.list(ctx, unpackRange(c.args))
		return packPage(page), err
	case c.op == opRead:
		items, err := e.read(ctx, unpackRequests(c.args))
		return packItems(items), err
	case c.op == opPut:
		result, err := e.put(ctx, unpackItems(c.args))
		return packPutResult(result), err
	case c.op == opWait && len(c.args) == 1:
		return nil, e.wait(ctx, unpackStatus(&c.args[0]))
	case c.op == opSynced && len(c.args) == 1:
		return nil, e.recordSync(ctx, unpackPartner(&c.args[0]))
	}
	return nil, engine.ErrUnsupported
}
