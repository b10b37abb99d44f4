package store

import "context"

// A Gate is a mutex whose wait ends with a context.
type Gate chan struct{}

// NewGate returns an open gate.
func NewGate() Gate { return make(Gate, 1) }

// Enter waits until no other goroutine is inside. Unless it fails, call Leave afterwards.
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
