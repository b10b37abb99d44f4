package manifest

import "context"

type idleFlushKey struct{}

// WithIdleFlush returns a context for the Flush of a local database whose owner is waiting for
// work. Flush then does only the flush that Close would do, and skips even that if history.keep is
// 0 or the disk is nearly full. The owner ends the context when work arrives.
func WithIdleFlush(ctx context.Context) context.Context {
	return context.WithValue(ctx, idleFlushKey{}, true)
}

// IsIdleFlush reports whether ctx comes from WithIdleFlush.
func IsIdleFlush(ctx context.Context) bool { return ctx.Value(idleFlushKey{}) != nil }
