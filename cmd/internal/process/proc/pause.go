package proc

import (
	"context"
	"time"
)

// Pause waits for d. If ctx ends first, it returns ctx.Err().
func Pause(ctx context.Context, d time.Duration) error {
	select {
	case <-time.After(d):
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}
