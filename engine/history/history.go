// Package history works with the past states of a store. [Undo] reverts transactions, [Diff]
// compares two states, and [Hash] identifies one. They work with the interfaces [Store] and [Tx],
// wherever the data is. A store or its transactions can have more methods, which this package and
// others use: see [Loader], [Comparer], [Lister], [Reader], [WriteLister] and [ForkLister].
//
// Commits are numbered from 1, and only a restore skips numbers. That number is the revision, and
// the commit's timestamp is its stamp. Each write or delete of a key adds a version of the key. The
// state at a revision consists of the newest version of each key up to that revision. A store may
// discard old history, and a read of a state that it no longer keeps fails with
// engine.ErrHistoryGone.
//
// Only the names that docs/go.md and the examples show are stable.
package history

import (
	"context"
	"fmt"
	"iter"
	"time"

	"kvsh/engine"
)

// A Store is an engine.Store that can also answer questions about its history. Its transactions implement Tx.
type Store interface {
	engine.Store

	// Beginning returns the first revision that ViewAt can read, and its stamp. Both are 0 if there
	// is no commit yet. Watch can begin after this revision.
	Beginning(ctx context.Context) (engine.Rev, engine.Stamp, error)

	// RevAt returns the last revision that is dated at or before t, see engine.RevFinder. It
	// returns engine.ErrHistoryGone if t is before the beginning of history, and engine.ErrNotYet
	// if t is in the future.
	//
	// If the clock was set back near t, several revisions may be meant. RevAt still returns one.
	RevAt(ctx context.Context, t time.Time) (engine.Rev, error)

	// ViewTime runs fn on the state at time t. The revision is that of RevAt, and
	// t decides which keys have expired. ViewTime returns the errors of RevAt.
	ViewTime(ctx context.Context, t time.Time, fn func(engine.Tx) error) error

	// Versions yields the versions of a key, newest first, down to the version that was current at
	// Beginning. It reads only as many as the caller takes. It yields at most one error, as the
	// last pair.
	Versions(ctx context.Context, family, key string) iter.Seq2[engine.Entry, error]

	// Commit returns when, by whom and why a revision was committed. Its Writes are nil. It returns
	// engine.ErrHistoryGone if the record is no longer kept.
	Commit(ctx context.Context, rev engine.Rev) (engine.Commit, error)
}

// A Tx is a transaction that can read earlier revisions. Its writes do not change what these methods return.
type Tx interface {
	engine.Tx

	// Earliest returns the first revision that can be read. Revision 0 is the empty state before the first commit.
	Earliest() (engine.Rev, error)

	// ChangedKeys calls f for each key of any family that the revisions in (after, upTo] have
	// changed, sorted by family and key. It stops if f returns false.
	ChangedKeys(after, upTo engine.Rev, f func(family, key string) (bool, error)) error

	// VersionAt returns the version of a key at a revision, even if it is a delete or has expired. Its Origin is set.
	// If the store has no version, Rev is 0 and Deleted is set: the key never existed, or was deleted or had expired
	// before Beginning.
	VersionAt(family, key string, at engine.Rev) (engine.Entry, error)
}

// A Loader is a Store that can commit any number of writes, on the condition that nobody has
// committed since the state from which they were computed.
type Loader interface {
	// LoadWith must honor IfNewest. If such a load commits, its revision is the one after IfNewest,
	// unless a fork precedes it.
	engine.Loader

	// LoadsAnySize is a marker method. A store on a server also has LoadWith, but it limits the size
	// of a load, and so must not count as a Loader.
	LoadsAnySize()
}

// A Comparer is a Tx that finds the differences to another state of its store without reading all keys.
type Comparer interface {
	// Compare calls f for each key of the range that was written between the two states or has
	// expired, in the order of the range. before is the key's entry in the state of from, and now
	// its entry in the Comparer's state. An entry is nil if the key does not exist. Compare stops
	// if f returns false. It returns engine.ErrUnsupported if it cannot compare with from.
	Compare(ctx context.Context, from engine.Tx, r engine.Range, f func(key string, before, now *engine.Entry) bool) error
}

// A Lister is a Tx that lists the newest version of each key.
type Lister interface {
	// Latest yields the newest version of each key in [from, to), across all column families. The
	// bounds and the keys of the entries are internal keys: the family, NUL and the key.
	//
	// Latest ignores the writes of the transaction itself. It also yields expired values and
	// tombstones, but may leave out some tombstones. An entry is valid only until the next one.
	Latest(from, to string, keysOnly bool) iter.Seq2[engine.Entry, error]
}

// A Reader is a Tx that reads many keys faster at once, because its store is on a server.
type Reader interface {
	// ReadAhead fetches the newest versions of some keys for later calls of VersionAt. Each element
	// of keys is a {family, key} pair.
	ReadAhead(keys [][2]string) error
}

// A WriteLister is a Tx that can tell which transactions wrote to which keys without looking up each key.
type WriteLister interface {
	// ListWrites calls f for each write of the revisions in (after, upTo].
	ListWrites(after, upTo engine.Rev, f func(rev engine.Rev, family, key string)) error
}

// txOf returns a transaction as a Tx. If it cannot read the past, the error is engine.ErrUnsupported.
func txOf(tx engine.Tx) (Tx, error) {
	if p, ok := tx.(Tx); ok {
		return p, nil
	}
	return nil, engine.ErrUnsupported
}

// LastVersion returns the newest version of a key that a transaction can read, as Tx.VersionAt does.
func LastVersion(tx engine.Tx, family, key string) (engine.Entry, error) {
	p, err := txOf(tx)
	if err != nil {
		return engine.Entry{}, err
	}
	return p.VersionAt(family, key, tx.Rev())
}

// Latest calls Lister.Latest. If tx is not a Lister, it yields engine.ErrUnsupported.
func Latest(tx engine.Tx, from, to string, keysOnly bool) iter.Seq2[engine.Entry, error] {
	if l, ok := tx.(Lister); ok {
		return l.Latest(from, to, keysOnly)
	}
	return func(yield func(engine.Entry, error) bool) { yield(engine.Entry{}, engine.ErrUnsupported) }
}

// ReadAhead calls Reader.ReadAhead if tx is a Reader.
func ReadAhead(tx engine.Tx, keys [][2]string) error {
	if r, ok := tx.(Reader); ok {
		return r.ReadAhead(keys)
	}
	return nil
}

// clockTime formats a time for messages.
func clockTime(t time.Time) string { return t.Local().Format(time.DateTime) }

// Gone returns the error for a read at rev, which precedes the kept history. first is the first
// revision that can be read, and begin is its stamp.
func Gone(rev, first engine.Rev, begin engine.Stamp) error {
	return goneBefore(fmt.Sprintf("revision %d", rev), first, begin)
}

// goneBefore is like Gone, but takes the requested revision or time as text. If the history begins
// at revision 1, no state has been discarded, and the error is engine.ErrBeforeFirst.
func goneBefore(what string, first engine.Rev, begin engine.Stamp) error {
	if first == 1 {
		return fmt.Errorf("%w at %s: revision 1 was committed at %s", engine.ErrBeforeFirst, what, clockTime(begin.Time()))
	}
	return fmt.Errorf("%s: %w: history begins at revision %d (%s)", what, engine.ErrHistoryGone, first, clockTime(begin.Time()))
}

// NoStateAt returns the error for a time t at which there was no state, or whose state is no longer kept. first is the
// first revision that can be read, and begin its stamp.
func NoStateAt(t, now time.Time, first engine.Rev, begin engine.Stamp) error {
	switch {
	case t.After(now):
		return engine.Errorf(engine.ErrNotYet, "%s is in the future", clockTime(t))
	case first == 0:
		return engine.Errorf(engine.ErrNotYet, "%s: there is no commit yet", clockTime(t))
	}
	return goneBefore(clockTime(t), first, begin)
}

// A LostTimeError means that the state at a time is not known. A repair has lost the commit times
// of the revisions in Gap, so they may have been committed before or after At.
type LostTimeError struct {
	At  time.Time
	Gap engine.Gap
}

func (e *LostTimeError) Error() string {
	return fmt.Sprintf("%s: a repair lost the time of %s, which may be before or after that time; use a revision instead", clockTime(e.At), e.Gap)
}

// Unwrap makes every LostTimeError an engine.ErrAmbiguousTime.
func (e *LostTimeError) Unwrap() error { return engine.ErrAmbiguousTime }
