package redis

import (
	"context"
	"time"

	"kvsh/cmd/kvsh-remote/store"
	"kvsh/engine"
)

// CountLive implements store.Indexer.
func (b *backend) CountLive(ctx context.Context, s store.Span, now time.Time, limit int) (n int64, newest engine.Rev, err error) {
	answer, err := b.run(ctx, "count", s.From, s.To, now.UnixMilli(), limit)
	if err != nil {
		return 0, 0, err
	}
	defer store.CheckForm(&err)
	f := answer.([]any)
	if len(f) == 0 {
		return 0, 0, engine.ErrUnsupported
	}
	return f[1].(int64), engine.Rev(number(f[0])), nil
}

// Ended implements store.Indexer.
func (b *backend) Ended(ctx context.Context, after, upTo time.Time, limit int) (keys []string, newest engine.Rev, err error) {
	answer, err := b.run(ctx, "ended", after.UnixMilli(), upTo.UnixMilli(), limit)
	if err != nil {
		return nil, 0, err
	}
	defer store.CheckForm(&err)
	f := answer.([]any)
	if len(f) == 0 {
		return nil, 0, engine.ErrUnsupported
	}
	for _, key := range f[1].([]any) {
		keys = append(keys, key.(string))
	}
	return keys, engine.Rev(number(f[0])), nil
}
