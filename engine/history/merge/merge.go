// Package merge lets an undo of one author look inside values. The engine knows no formats, so the caller supplies one.
//
// Other programs should not use this package.
package merge

import "context"

// A Format reads and changes the fields of objects. A nil value is a missing key or field.
type Format interface {
	// Fields returns the values of an object by name, or nil if value is no object.
	Fields(value []byte) map[string][]byte
	// Same reports whether two values differ at most in their layout.
	Same(a, b []byte) bool
	// Put returns a copy of object in which one field is set or deleted.
	Put(object []byte, name string, value []byte) ([]byte, error)
}

// Options extend history.UndoOptions and history.UndoReport.
type Options struct {
	Format  Format // if it is nil, a key that an earlier undo has merged is kept whole
	Enabled bool   // also revert the fields that the author changed before someone else wrote the key

	Kept    map[[2]string][][]string // receives, by family and key, the paths of the fields that keep a change of the author
	KeptTTL map[[2]string]bool       // receives the keys that keep an expiry which the author has set
	MayHelp bool                     // receives whether Enabled might revert more
}

type optionsKey struct{}

// WithOptions returns a context that passes o to history.Undo.
func WithOptions(ctx context.Context, o *Options) context.Context {
	return context.WithValue(ctx, optionsKey{}, o)
}

// OptionsOf returns the options in ctx, or the zero Options.
func OptionsOf(ctx context.Context) *Options {
	if o, ok := ctx.Value(optionsKey{}).(*Options); ok {
		return o
	}
	return &Options{}
}
