// Package remote declares what a database on Redis or etcd can do beyond a local database. Package engine/remote/store implements
// and documents the methods. kvsh does not link that package, so commands find it with a type assertion to [Store].
//
// Add a new ability here instead of declaring an interface beside its caller, where the compiler could not check it.
//
// Other programs should not use this package.
package remote

import (
	"context"
	"errors"
	"iter"
	"time"

	"kvsh/engine"
)

// ErrCutOff means that the server is a replica that has lost its master, and so may have old data.
var ErrCutOff = errors.New("the replica has lost its master")

// ErrUnsafe is the class of an UnsafeError.
var ErrUnsafe = errors.New("the server could lose writes")

// A Store is a database on a server.
type Store interface {
	Backups
	Locker

	// ViewLazily is like View, but saves a round trip.
	ViewLazily(ctx context.Context, fn func(engine.Tx) error) error
	// UpdateConcurrently is like Update, but does not wait for other Updates of this process.
	UpdateConcurrently(ctx context.Context, fn func(engine.Tx) error) error
	// LoadComputed is a bulk load of writes that depend on the database.
	LoadComputed(ctx context.Context, compute func(engine.Tx) iter.Seq2[engine.Write, error]) (engine.LoadResult, error)
	// ForgetSpans erases selected versions of keys.
	ForgetSpans(ctx context.Context, spans []engine.Span) error
	// CheckCreate returns an error if the database does not exist, and must not be created.
	CheckCreate(ctx context.Context) error
	// HasForeignKey reports whether another program keeps a key of this name on the server.
	HasForeignKey(ctx context.Context, key string) (bool, error)

	// These methods read the history. Each key of HadValue is a column family and a key in it.
	Log(ctx context.Context, from, to engine.Rev) iter.Seq2[Commit, error]
	Follow(ctx context.Context, after engine.Rev) iter.Seq2[Commit, error]
	VersionsAndCommits(ctx context.Context, family, key string, passed func(engine.Commit)) iter.Seq2[engine.Entry, error]
	HadValue(ctx context.Context, keys [][2]string, matches func(value []byte) bool) ([]bool, error)

	// These methods serve the commands compact and forget, which erase old values.
	Compact(ctx context.Context, keep *time.Duration) error
	EachValue(ctx context.Context, family string, keys []string, f func(value []byte)) (int64, error)
	Forget(ctx context.Context, family string, keys []string) error
	ForgetEarlier(ctx context.Context, family string, keys []string) error
}

// CheckCreate calls the CheckCreate of a Store, and accepts any other store. It is for a dry run
// that never writes to the database that it would create.
func CheckCreate(ctx context.Context, store engine.Store) error {
	if server, ok := store.(Store); ok {
		return server.CheckCreate(ctx)
	}
	return nil
}

// An OpenTx is what Begin of a Store returns.
type OpenTx interface {
	engine.OpenTx

	// MeanToWrite marks the transaction as a write, even if it turns out to change nothing.
	MeanToWrite()
}

// A Commit is a transaction in the log of a server, which also holds the versions that it has replaced.
type Commit struct {
	engine.Commit

	// Replaced returns the previous version of a key that the transaction has written. It may be a tombstone, or have expired.
	Replaced func(family, key string) engine.Entry

	// Previous is the commit time of the previous revision, or 0 if that has not been read.
	Previous engine.Stamp
}

// A BeginError means that a transaction could not begin, so its function has seen no data.
type BeginError struct{ Err error }

func (e BeginError) Error() string { return e.Err.Error() }

func (e BeginError) Unwrap() error { return e.Err }

// MaxTxKeys is how many keys one transaction on a server can write.
const MaxTxKeys = 100_000
