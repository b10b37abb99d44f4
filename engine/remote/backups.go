package remote

import (
	"context"
	"iter"
	"time"

	"kvsh/engine"
	"kvsh/engine/history"
	"kvsh/engine/remote/transfer"
	"kvsh/engine/setting"
)

// Backups is the part of a Store that snapshots and restores need.
//
// Identity returns the text that SetIdentity has stored, and the sync ID, by which the command sync
// knows this database as the author of its writes. Unlike the copy ID, which is part of the text
// and tells backups apart, the sync ID is 0 until sync assigns one.
type Backups interface {
	history.Store
	setting.Store
	ViewTimeWithAmbiguity(ctx context.Context, t time.Time, fn func(engine.Tx, *engine.AmbiguousTimeError) error) error
	Newest(ctx context.Context) (engine.Rev, engine.Stamp, error)
	Entries(ctx context.Context, at engine.Rev) iter.Seq2[engine.Entry, error]
	Identity(ctx context.Context) (text string, syncID uint64, err error)
	SetIdentity(ctx context.Context, text string) error
	Outline(ctx context.Context) (transfer.Outline, error)
	Erasures(ctx context.Context) ([]engine.Erasure, error)
	EachCommit(ctx context.Context, after, upTo engine.Rev, f func(engine.Commit, []transfer.Change) error) error
	CanRestore(ctx context.Context) (isNew bool, err error)
	Restore(ctx context.Context, image *transfer.Image) error
	Refill(ctx context.Context, after engine.Stamp, fill func(put func(engine.Entry) error) error) error
}
