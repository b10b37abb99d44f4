// Package progress reports how much of a long operation is done.
//
// The reports travel through a context. The caller installs a callback with [With]. The operation
// calls [Begin] for each of its steps, and counts its work with [Add]:
//
//	ctx = progress.Begin(ctx, progress.Progress{Doing: "verify", Total: size, Bytes: true})
//	progress.Add(ctx, n) // after each n bytes
//
// Without a callback, Begin and Add do nothing, so an operation need not check for one.
//
// Only the names that docs/go.md and the examples show are stable.
package progress

import (
	"context"
	"sync/atomic"
)

// A Progress says how much of its current step an operation has done. An operation may have
// several steps, one after the other.
type Progress struct {
	Doing string // the step, as shown to the user, such as "merge" or "read the log"
	Done  int64  // the work done so far; the step may end before Done reaches Total
	Total int64  // 0: not known
	Bytes bool   // Done and Total count bytes, not entries
}

// With returns a context whose operations report their progress to f. Load, Snapshot, Restore,
// Check, Compact, Diff, Undo and backup.Verify are among those that do. They may call f many times
// a second, from several goroutines at once, so reports may arrive out of order. f must not block.
func With(ctx context.Context, f func(Progress)) context.Context {
	return context.WithValue(ctx, progressKey{}, f)
}

// The keys of the values in a context.
type (
	progressKey struct{} // the value is the callback, a func(Progress)
	stepKey     struct{} // the value is the *Counter of the current step
)

// A Counter counts the work that one step of an operation has done. It is safe for concurrent use.
type Counter struct {
	Progress // the step, as given to Begin; the field done replaces Progress.Done
	done     atomic.Int64
	tell     func(Progress) // the callback that was given to With
}

// Begin returns a context for the next step of an operation, and reports that the step has begun.
// If ctx does not come from With, it returns ctx.
func Begin(ctx context.Context, p Progress) context.Context {
	tell, _ := ctx.Value(progressKey{}).(func(Progress))
	if tell == nil {
		return ctx
	}
	tell(p)
	return context.WithValue(ctx, stepKey{}, &Counter{Progress: p, tell: tell})
}

// Add adds n to what the current step has done, and reports that.
func Add(ctx context.Context, n int64) { Of(ctx).Add(n) }

// Of returns the counter of the current step, or nil if there is none. Code that counts often
// should keep the counter and call its Add method, which saves the lookup in ctx.
func Of(ctx context.Context) *Counter {
	s, _ := ctx.Value(stepKey{}).(*Counter)
	return s
}

// Add adds n to what the step has done, and reports that. s may be nil.
func (s *Counter) Add(n int64) {
	if s == nil {
		return
	}
	p := s.Progress
	p.Done = s.done.Add(n)
	s.tell(p)
}
