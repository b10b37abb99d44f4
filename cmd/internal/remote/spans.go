package remote

import (
	"context"

	"kvsh/engine"
)

// A SpanEraser erases selected versions of keys. Every Store is one.
type SpanEraser interface {
	ForgetSpans(ctx context.Context, spans []engine.Span) error
}
