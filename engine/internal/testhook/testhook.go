// Package testhook gives the tests of other engine packages access to unexported parts of package
// local. It declares function variables, which local sets when it is initialized. So they are nil
// unless the test binary imports local. This package cannot import local in turn, which is why the
// signatures do not name its types.
package testhook

import (
	"context"
	"time"

	"kvsh/engine"
	"kvsh/engine/disk/log"
	"kvsh/engine/disk/table"
	"kvsh/engine/disk/view"
)

// Sizes are the thresholds of a database, in bytes. With low ones, a few kilobytes of data produce
// every kind of file. They correspond to the type sizes in package local:
//
//	Segment    a segment of the log ends at this size
//	Flush      the unflushed part of the log is written to a table at this size
//	MergeStep  one step of a merge writes a table of this size
//	Table      a bulk load starts a new table at this size; 0 means the default
//	Load       a bulk load may use this much memory for sorting
//	Small      a bulk load up to this size goes to the log instead of a table
//	Keep       history up to this size is trimmed only by its age
//	Send       replication divides a transaction at this size
type Sizes struct {
	Segment, Flush, MergeStep, Table, Load, Small, Keep int64
	Send                                                int
}

// Internals are unexported methods of a *local.DB.
type Internals struct {
	// Flush writes the unflushed part of the log to a table, without merging.
	Flush func(ctx context.Context) error

	// Maintain flushes, and then trims and merges with the budget of so many merge steps.
	Maintain func(ctx context.Context, steps int) error

	// LockTables takes the maintenance lock, which keeps others from flushing and merging.
	LockTables func(ctx context.Context, wait time.Duration) (unlock func(), err error)

	// Reload reads MANIFEST again, and returns the newest data and the end of the log. The caller
	// must release the Base.
	Reload func() (*view.Base, log.Position, error)

	// EachWrite calls f with every write of the revisions in [from, to].
	EachWrite func(ctx context.Context, from, to engine.Rev, f func(*log.Record, *table.Version) error) error
}

var (
	// SetSizes sets the thresholds in a *local.Options.
	SetSizes func(options any, s Sizes)

	// Open calls local.Open, for packages that cannot import local because its own tests import them.
	Open func(dir, author string, now func() time.Time, s Sizes) (engine.Store, error)

	// InternalsOf returns the internals of a *local.DB.
	InternalsOf func(db engine.Store) Internals
)
