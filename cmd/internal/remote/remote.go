// Package remote declares what a database on Redis or etcd can do beyond a local database. Package cmd/kvsh-remote/store implements
// and documents the methods. kvsh does not link that package, so commands find it with a type assertion to [Store].
//
// Add a new ability here instead of declaring an interface beside its caller, where the compiler could not check it.
package remote

import (
	"context"
	"iter"
	"time"

	"kvsh/cmd/internal/backups"
	"kvsh/cmd/internal/locks"
	"kvsh/engine"
)

// A Store is a database on a server.
type Store interface {
	// These packages cannot import this one, so they declare their own parts.
	backups.ServerStore
	locks.Server

	ViewLazily(ctx context.Context, fn func(engine.Tx) error) error
	UpdateConcurrently(ctx context.Context, fn func(engine.Tx) error) error
	LoadComputed(ctx context.Context, compute func(engine.Tx) iter.Seq2[engine.Write, error]) (engine.LoadResult, error)
	HasForeignKey(ctx context.Context, key string) (bool, error)

	Log(ctx context.Context, from, to engine.Rev) iter.Seq2[Commit, error]
	Follow(ctx context.Context, after engine.Rev) iter.Seq2[Commit, error]
	VersionsAndCommits(ctx context.Context, family, key string, passed func(engine.Commit)) iter.Seq2[engine.Entry, error]
	HadValue(ctx context.Context, keys [][2]string, matches func(value []byte) bool) ([]bool, error)

	Compact(ctx context.Context, keep *time.Duration) error
	EachValue(ctx context.Context, family string, keys []string, f func(value []byte)) (int64, error)
	Forget(ctx context.Context, family string, keys []string) error
	ForgetEarlier(ctx context.Context, family string, keys []string) error
}

// An OpenTx is what Begin of a Store returns.
type OpenTx interface {
	engine.OpenTx
	MeanToWrite()
}

// A Commit is a transaction in the log of a server, which also holds the versions that it has replaced.
type Commit struct {
	engine.Commit

	// Replaced returns the previous version of a key that the transaction has written. It may be a tombstone, or have expired.
	Replaced func(family, key string) engine.Entry

	// Previous is the stamp of the previous revision, or 0 if that revision has not been read.
	Previous engine.Stamp
}

// A BeginError means that a transaction could not begin, so its function has seen no data.
type BeginError struct{ Err error }

func (e BeginError) Error() string { return e.Err.Error() }

func (e BeginError) Unwrap() error { return e.Err }
