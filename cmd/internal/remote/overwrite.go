package remote

import (
	"context"

	"kvsh/engine"
	"kvsh/format/secret"
)

// An Overwrite describes a transaction that gives keys the values of an input, as import and restore do. It reads the keys only to
// skip those that need no write. So it need not run again if a key expires, or if someone changes a key that it writes anyway.
type Overwrite struct {
	// LeavesAlone reports whether the transaction would skip a key whatever its value. It may be nil.
	LeavesAlone func(key string) bool
}

type overwriteKey struct{}

// WithOverwrite returns a context in which a server commits a transaction as an Overwrite. Other stores ignore it.
func WithOverwrite(ctx context.Context, o Overwrite) context.Context {
	return context.WithValue(ctx, overwriteKey{}, &o)
}

// OverwriteOf returns the Overwrite of a context, or nil.
func OverwriteOf(ctx context.Context) *Overwrite {
	o, _ := ctx.Value(overwriteKey{}).(*Overwrite)
	return o
}

// Ignores reports whether the transaction can commit after someone else has written the version e of a key that it has read.
func (o *Overwrite) Ignores(e engine.Entry, isOverwritten bool) bool {
	if isOverwritten {
		return !secret.Is(e.Value) // The guard for secrets has to see it.
	}
	return o.LeavesAlone != nil && o.LeavesAlone(e.Key)
}
