package store

import (
	"context"
	"errors"
	"sync/atomic"

	"kvsh/engine"
)

// A restore takes many steps, and a part of a backup must never be mistaken for all of it. So the
// key UnfinishedKey exists for as long as a restore is unfinished, and a guard refuses to use the
// database meanwhile. The guard adds that key to every read of the Head, the header with which each
// transaction begins, so the check costs no round trip.

// Guarded returns a backend that refuses to begin a transaction while a restore is unfinished.
func Guarded(b Backend) Backend { return &guard{Backend: b} }

// unguarded reverses Guarded, which hides the optional interfaces of a backend.
func unguarded(b Backend) Backend {
	if g, ok := b.(*guard); ok {
		return g.Backend
	}
	return b
}

// A guard is the result of Guarded. It also checks reads of the log; see restore_state.go.
type guard struct {
	Backend

	// start caches the latest result of Store.firstLogged.
	start atomic.Pointer[logStart]
}

// Head implements Backend. It returns engine.ErrRestoring while a restore is unfinished.
func (g *guard) Head(ctx context.Context) (Head, error) {
	head, _, err := g.Read(ctx, nil, NeedAll)
	if errors.Is(err, ErrAgain) {
		// The server has lost unacknowledged commits. A transaction begins with this call, so it
		// has read none of them.
		head, _, err = g.Read(ctx, nil, NeedAll)
	}
	if err != nil {
		return Head{}, err
	}

	// Read fetches First after Newest, so a trim in between can move First past Newest.
	wasTrimmedDuringRead := head.First > head.Newest
	if wasTrimmedDuringRead {
		return g.Backend.Head(ctx)
	}
	return head, nil
}

// Read implements Backend. It returns engine.ErrRestoring while a restore is unfinished.
func (g *guard) Read(ctx context.Context, keys []string, need Need) (Head, []engine.Entry, error) {
	head, found, err := g.Backend.Read(ctx, append([]string{UnfinishedKey}, keys...), need)
	if err != nil {
		return Head{}, nil, err
	}
	marker, versions := found[0], found[1:]

	// A database without commits has no restore to wait for, and the restore itself must get
	// through.
	if head.Newest == emptyRev || isRestore(ctx) {
		return head, versions, nil
	}
	if !marker.Deleted {
		return Head{}, nil, engine.ErrRestoring
	}
	if marker.Rev > head.Newest {
		// The restore has ended during the read, and the head still describes an unfinished state.
		return g.Read(ctx, keys, need)
	}
	return head, versions, nil
}

// restoringKey marks the context of a restore.
type restoringKey struct{}

// asRestore returns a context whose calls a guard does not refuse.
func asRestore(ctx context.Context) context.Context {
	return context.WithValue(ctx, restoringKey{}, true)
}

func isRestore(ctx context.Context) bool { return ctx.Value(restoringKey{}) != nil }
