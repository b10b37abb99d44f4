package syncer

import "context"

// A loopback is a transport that answers each frame at once from an end in this process.
type loopback struct{ end end }

func (l loopback) roundTrip(ctx context.Context, _ op, frame []byte) ([]byte, error) {
	c, ok := decodeCall(frame)
	if !ok {
		return nil, errNotACall
	}
	return encodeAnswer(dispatch(ctx, l.end, c)), nil
}

// overWire returns an end that passes every call to e through the wire encoding.
func overWire(e end) end { return &remoteEnd{transport: loopback{e}} }

// A vectorlessEnd removes the version vectors from the metadata that it sends and receives. The
// stores at both ends then hold each other's writes as 0.2.0 has stored them.
type vectorlessEnd struct{ end }

func (e vectorlessEnd) beginRound(ctx context.Context, since status) (roundStart, error) {
	start, err := e.end.beginRound(ctx, since)
	for i := range start.entries {
		start.entries[i].vector = ""
	}
	return start, err
}

func (e vectorlessEnd) list(ctx context.Context, ids idRange) (metadataPage, error) {
	page, err := e.end.list(ctx, ids)
	for i := range page.entries {
		page.entries[i].vector = ""
	}
	return page, err
}

func (e vectorlessEnd) read(ctx context.Context, requests []readRequest) ([]item, error) {
	items, err := e.end.read(ctx, requests)
	return convertAll(items, withoutVector), err
}

func (e vectorlessEnd) put(ctx context.Context, items []item) (putResult, error) {
	return e.end.put(ctx, convertAll(items, withoutVector))
}

func withoutVector(x *item) item {
	stripped := *x
	stripped.vector = ""
	return stripped
}

// A hookedEnd runs each call of a round inside a hook, which may act before or after the call, or fail instead.
type hookedEnd struct {
	end
	hook func(o op, call func() error) error
}

func withHook[T any](e hookedEnd, o op, call func() (T, error)) (result T, err error) {
	err = e.hook(o, func() (err error) {
		result, err = call()
		return err
	})
	return result, err
}

func (e hookedEnd) identify(ctx context.Context) (uint64, error) {
	return withHook(e, opID, func() (uint64, error) { return e.end.identify(ctx) })
}

func (e hookedEnd) beginRound(ctx context.Context, since status) (roundStart, error) {
	return withHook(e, opBeginRound, func() (roundStart, error) { return e.end.beginRound(ctx, since) })
}

func (e hookedEnd) sums(ctx context.Context, peerSums []rangeChecksum) ([]rangeChecksum, error) {
	return withHook(e, opSums, func() ([]rangeChecksum, error) { return e.end.sums(ctx, peerSums) })
}

func (e hookedEnd) list(ctx context.Context, ids idRange) (metadataPage, error) {
	return withHook(e, opList, func() (metadataPage, error) { return e.end.list(ctx, ids) })
}

func (e hookedEnd) read(ctx context.Context, requests []readRequest) ([]item, error) {
	return withHook(e, opRead, func() ([]item, error) { return e.end.read(ctx, requests) })
}

func (e hookedEnd) put(ctx context.Context, items []item) (putResult, error) {
	return withHook(e, opPut, func() (putResult, error) { return e.end.put(ctx, items) })
}
