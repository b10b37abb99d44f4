package store

import (
	"context"

	"kvsh/engine"
)

// The log of a restored database may begin with a base state: a record that stands for the state of
// the database at one revision. It has the revision and the stamp, but not the changes that led
// there. Its ID says why the earlier history is missing.
const (
	// baseAfterRestoreID means that a restore has left it out, or that the backup is of a damaged
	// local database in which the command "kvsh repair" could not save it.
	baseAfterRestoreID = "restored"

	// baseAfterTrimID means that the source of the backup had trimmed it.
	baseAfterTrimID = "trimmed"
)

func (r *Record) isBaseState() bool { return r.ID == baseAfterRestoreID || r.ID == baseAfterTrimID }

// Log is Backend.Log, but returns engine.ErrHistoryGone if it is asked for the changes of a base
// state. Otherwise a reader would take that record for a transaction that has changed nothing.
func (g *guard) Log(ctx context.Context, from, to engine.Rev, changes bool) ([]Record, error) {
	records, err := g.Backend.Log(ctx, from, to, changes)
	if changes && len(records) > 0 && records[0].isBaseState() {
		return nil, historyGoneError(from-1, records[0].Rev)
	}
	return records, err
}

// A logStart caches the result of firstLogged. It is valid while First and Trimmed of the head stay
// the same.
type logStart struct {
	head   Head
	logged engine.Rev
}

// firstLogged returns the first revision whose changes are in the log: head.First, or the next
// revision if the log begins with a base state. A restore that writes a base state also sets
// Head.Trimmed. So firstLogged takes a round trip only for a trimmed log, and only once for each
// trim.
func (s *Store) firstLogged(ctx context.Context, head Head) (engine.Rev, error) {
	g, isGuarded := s.backend.(*guard)
	if !isGuarded || head.Trimmed.UnixMilli() <= 0 {
		return head.First, nil
	}

	known := g.start.Load()
	if known != nil && known.head.First == head.First && known.head.Trimmed.Equal(head.Trimmed) {
		return known.logged, nil
	}

	records, err := g.Log(ctx, head.First, head.First, withoutChanges)
	if err != nil {
		return head.First, err
	}
	start := &logStart{head: head, logged: head.First}
	if len(records) > 0 && records[0].isBaseState() {
		start.logged++
	}
	g.start.Store(start)
	return start.logged, nil
}

// earliest returns the first revision to which an undo can go back. That is head.First, or 0, the
// empty database, if the log still has the changes of revision 1.
func (s *Store) earliest(ctx context.Context, head Head) (engine.Rev, error) {
	if head.First != 1 {
		return head.First, nil
	}
	first, err := s.firstLogged(ctx, head)
	return first - 1, err
}
