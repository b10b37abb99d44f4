package syncer

import "context"

// A loopback is a transport that answers each frame at once from an end in this process.
type loopback struct {
	end      end
	features features
}

func (l loopback) roundTrip(ctx context.Context, _ op, frame []byte, _ bool) ([]byte, error) {
	c, ok := decodeCall(frame)
	if !ok {
		return nil, errNotACall
	}
	results, err := dispatch(ctx, l.end, l.features, c)
	return encodeAnswer(results, err, l.features.extended), nil
}

// overWire returns an end that passes every call to e through the wire encoding. Without extended,
// it encodes as an older release does, without version vectors.
func overWire(e end, extended bool) end {
	return &remoteEnd{transport: loopback{end: e, features: features{extended: extended}}, extended: extended}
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
