package table

import (
	"context"

	"kvsh/engine"
)

type presortedKey struct{}

// WithPresorted returns a context that tells local.DB.UpdateLarge that its writes need no Sorter,
// because they belong to one column family and their keys are strictly ascending.
func WithPresorted(ctx context.Context) context.Context {
	return context.WithValue(ctx, presortedKey{}, true)
}

// IsPresorted reports whether ctx comes from WithPresorted.
func IsPresorted(ctx context.Context) bool { return ctx.Value(presortedKey{}) != nil }

// VersionOf returns the version that a write makes, with revision 0. It appends the internal key to
// buffer, and borrows the value from w.
func VersionOf(w engine.Write, buffer []byte) Version {
	v := Version{Key: AppendKey(buffer, w.Family, w.Key), Deleted: w.Delete}
	if w.Delete {
		return v
	}
	v.Value, v.Size = w.Value, len(w.Value)
	if !w.Expires.IsZero() {
		v.Expires = engine.ExpiryMillis(w.Expires)
	}
	return v
}
