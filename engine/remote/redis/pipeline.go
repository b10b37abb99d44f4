package redis

import (
	"context"
	"slices"
	"sync"
	"time"
)

// A caller that has just received an answer usually has another request. So if several callers are
// active and a batch took at least farTime, the pipeline pauses for lingerTime. That lets those
// callers join the next batch, instead of waiting a whole round trip for the one after it.
const farTime, lingerTime = 10 * time.Millisecond, time.Millisecond

// A pipeline lets many goroutines share one connection, because a connection for each goroutine
// would exhaust the server's maxclients. One batch of requests is under way at a time, and the
// requests that arrive meanwhile form the next batch. The zero value is ready to use.
//
// A batch goes through these states. A caller can leave it in any of them:
//
//	open     It is p.next, and requests join it.
//	taken    run is acquiring a connection. A request that leaves now is still not sent.
//	sealed   The requests are being sent, so the server may execute one that leaves.
//	done     The outcomes are set, and the done channel is closed.
type pipeline struct {
	mu        sync.Mutex // guards the fields below, and those of the batches
	next      *batch     // nil if no request is waiting
	isRunning bool       // a goroutine is sending batches
}

// A request is one try of some commands, which the server executes in order.
type request struct {
	commands [][]any
	then     followUp      // if not nil, it gets the connection and each answer
	limit    time.Duration // the time allowed for connecting

	// The outcome is valid once the batch is done.
	answers []any
	sent    bool // the server may have executed the commands
	err     error
}

// A batch is the requests that share a round trip.
type batch struct {
	requests []*request    // the requests whose callers are still waiting
	limit    time.Duration // the longest limit of any request that has joined
	isSealed bool          // the requests may have reached the server

	ctx    context.Context // ends when all callers have left
	cancel context.CancelFunc
	done   chan struct{}
}

// try sends a request once, as part of the next batch. sent reports whether the server may have
// executed it. If ctx ends, try returns at once, and the other requests of the batch go on.
func (p *pipeline) try(ctx context.Context, c *client, r *request) (answers []any, sent bool, err error) {
	if err := ctx.Err(); err != nil {
		return nil, false, err
	}
	b := p.join(c, r)
	select {
	case <-b.done:
		return r.answers, r.sent, r.err
	case <-ctx.Done():
		return nil, p.leave(b, r), ctx.Err()
	}
}

// join adds a request to the next batch, and starts the sending goroutine if it is not running.
func (p *pipeline) join(c *client, r *request) *batch {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.next == nil {
		p.next = &batch{done: make(chan struct{})}
		p.next.ctx, p.next.cancel = context.WithCancel(context.Background())
	}
	p.next.requests = append(p.next.requests, r)
	p.next.limit = max(p.next.limit, r.limit)

	if !p.isRunning {
		p.isRunning = true
		go p.run(c)
	}
	return p.next
}

// leave withdraws a request, and reports whether it is too late to keep it from the server.
func (p *pipeline) leave(b *batch, r *request) (sent bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	b.requests = slices.DeleteFunc(b.requests, func(other *request) bool { return other == r })
	if len(b.requests) == 0 {
		b.cancel()
		if p.next == b {
			p.next = nil
		}
	}
	return b.isSealed
}

// run sends batches until no request is waiting.
func (p *pipeline) run(c *client) {
	for b := p.take(); b != nil; b = p.take() {
		begin := time.Now()
		cn, err := c.acquire(b.ctx, b.limit)
		requests := p.seal(b, err)
		if err == nil {
			c.serve(b.ctx, cn, requests)
		}

		isShared := len(requests) > 1 || p.hasNext()
		b.cancel()
		close(b.done)
		if isShared && time.Since(begin) >= farTime {
			time.Sleep(lingerTime)
		}
	}
}

// take removes and returns the next batch. If there is none, it marks the pipeline as stopped and
// returns nil. run must then return, because the next join starts a new goroutine.
func (p *pipeline) take() *batch {
	p.mu.Lock()
	defer p.mu.Unlock()
	b := p.next
	p.next, p.isRunning = nil, b != nil
	return b
}

func (p *pipeline) hasNext() bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.next != nil
}

// seal returns the requests to send. If there is no connection, it fails them with connectErr instead.
func (p *pipeline) seal(b *batch, connectErr error) []*request {
	p.mu.Lock()
	defer p.mu.Unlock()
	if connectErr != nil {
		failAll(b.requests, false, connectErr)
		return nil
	}
	b.isSealed = true
	return slices.Clone(b.requests)
}

func failAll(requests []*request, sent bool, err error) {
	for _, r := range requests {
		r.sent, r.err = sent, err
	}
}
