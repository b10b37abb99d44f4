package store

import "context"

// A Gate is a mutex for which a goroutine stops waiting when its context ends. It is a channel that
// holds one element while the gate is locked. The zero value is not usable; call NewGate.
type Gate chan struct{}

// NewGate returns an open gate.
func NewGate() Gate { return make(Gate, 1) }

// Enter locks the gate, or returns ctx.Err() if ctx ends first. After a nil result, the caller must
// call Leave.
func (g Gate) Enter(ctx context.Context) error {
	select {
	case g <- struct{}{}:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

// Leave lets the next goroutine in.
func (g Gate) Leave() { <-g }
