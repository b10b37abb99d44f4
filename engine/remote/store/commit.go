package store

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"maps"
	"slices"

	"kvsh/engine"
	"kvsh/engine/remote"
)

// This file commits the writes of a tx, the client's side of a transaction. It packs them into a
// Transaction, the request that a Backend sends to its server.
//
// The server may refuse the request because others have committed since the revision that the
// transaction has read. The client then reads these missed commits from the log:
//
//	a missed commit                   the result
//	has changed a key that was read   engine.ErrConflict
//	is this transaction itself        success; the answer to an earlier try was lost
//	is unrelated, as are all others   the request is rebased onto them, and sent again
//
// An error must tell the caller whether the writes were applied. If that cannot be found out, the
// error is an engine.ErrUnknownOutcome.

// noCommit is the revision that commit returns if it fails, or has nothing to commit.
const noCommit engine.Rev = 0

// errAlreadyCommitted is the error of Transaction.Pass for a transaction that meets itself in the
// log.
var errAlreadyCommitted = errors.New("found")

// commit commits the writes, and returns the new revision, or noCommit if there are no writes. It
// returns engine.ErrConflict if something that was read has changed. contest is the retry state
// that all tries of this write share.
func (t *tx) commit(ctx context.Context, contest *Contest) (engine.Rev, error) {
	message, messageErr := engine.MessageOf(ctx)
	if err := errors.Join(messageErr, ctx.Err()); err != nil {
		return noCommit, err
	}
	if len(t.writes) == 0 && !t.commitsIfEmpty {
		t.confirmUnchanged(ctx)
		t.runCommitHooks(t.rev)
		return noCommit, nil
	}

	request, err := t.commitRequest(contest, message)
	if err != nil {
		return noCommit, err
	}
	rev, err := t.store.deliver(ctx, request)
	if err != nil {
		return noCommit, err
	}

	hasCreatedDatabase := rev == 1
	if hasCreatedDatabase && t.store.options.Created != nil {
		t.store.options.Created()
	}
	t.runCommitHooks(rev)
	return rev, nil
}

// confirmUnchanged waits for the replicas after a write that found nothing to change. It may be the
// retry of a write that reached only the master, and the user takes its success to mean that the
// data is safe.
func (t *tx) confirmUnchanged(ctx context.Context) {
	if !t.meansToWrite || t.rev == emptyRev {
		return
	}
	if confirmer, ok := unguarded(t.store.backend).(Confirmer); ok {
		confirmer.Confirm(ctx, t.rev, t.stamp)
	}
}

// runCommitHooks calls the functions that were registered with OnCommit.
func (t *txCore) runCommitHooks(rev engine.Rev) {
	for _, hook := range t.onCommit {
		hook(rev)
	}
}

// MeanToOverwrite implements remote.OverwriteTx.
func (t *tx) MeanToOverwrite(o *remote.Overwrite, isProtected func(value []byte) bool) {
	t.overwrite, t.isProtected = o, isProtected
}

// commitRequest returns the request that commits the writes. It returns engine.ErrConflict if a key
// that was read has expired meanwhile, and the transaction's expiryRule forbids that.
func (t *tx) commitRequest(contest *Contest, message string) (*Transaction, error) {
	request := &Transaction{
		Contest:    contest,
		ID:         rand.Text(),
		Since:      t.rev,
		SinceStamp: t.stamp,
		Now:        t.store.options.Now(),
		After:      t.stampAfter,
		Author:     t.store.options.Author,
		Message:    message,
		reads:      t.reads,
	}

	// With an Overwrite, import and restore declare that they read keys only to skip needless
	// writes. A change to a key that they write anyway, or would skip anyway, is then normally no
	// conflict, and expiries do not matter.
	if t.overwrite != nil {
		request.reads.ignores = func(e engine.Entry) bool {
			_, isOverwritten := t.writes[e.Key]
			return t.overwrite.Ignores(publicEntry(e, false), isOverwritten, t.isProtected)
		}
	} else if err := t.applyExpiryRule(request.Now, contest); err != nil {
		return nil, err
	}

	// A value that has expired already is written as a delete.
	for _, ikey := range slices.Sorted(maps.Keys(t.writes)) {
		write := t.writes[ikey]
		if !write.Live(request.Now) {
			write = engine.Entry{Key: ikey, Deleted: true}
		}
		request.Writes = append(request.Writes, write)
	}
	return request, nil
}

// deliver sends a request until it is committed or conflicts, and returns its revision.
func (s *Store) deliver(ctx context.Context, request *Transaction) (engine.Rev, error) {
	d := &delivery{caller: ctx}
	uninterruptible, cancel := d.newContext()
	defer cancel()

	for {
		answer, err := s.backend.Commit(uninterruptible, request)
		if err != nil {
			return noCommit, d.commitError(err)
		}
		if answer.Committed {
			// A commit ends the client's turn, its exclusive lease on the next commit. So there is
			// no turn left to release.
			request.Turn = nil
			s.checkSpaceAfter(ctx, len(request.Writes), answer.Size)
			return answer.Rev, nil
		}
		if answer.Rev < request.Since {
			return noCommit, s.errReplaced(request.Since)
		}

		// Read the flag first, because a resent read of the log sets it too.
		mayBeInLog := d.wasResent
		hasFoundItself, err := s.rebase(uninterruptible, request, answer.Rev)
		if err != nil {
			return noCommit, errorAfterRefusal(err, mayBeInLog)
		}
		mustAwaitReplicas := answer.Again
		if hasFoundItself && !mustAwaitReplicas {
			return request.Since + 1, nil
		}
		if hasFoundItself {
			// The commit counts only once the replicas have it. The next try waits for them.
			d.isInLog = true
			continue
		}

		// After a lost answer, the tries go on to settle the outcome even if the caller has given
		// up. That ends at another client's turn: the backend would not wait for it on behalf of
		// such a caller, so the tries would follow each other without a pause.
		mustSettleOutcome := mayBeInLog && !answer.Waited
		if ctx.Err() != nil && !mustSettleOutcome {
			return noCommit, errorAfterRefusal(ctx.Err(), mayBeInLog)
		}

		if !answer.Waited {
			request.WasOvertaken = true
		}
		request.TellIfSlow(engine.ErrConflict)
	}
}

// rebase advances request.Since over the missed commits, up to the revision newest. It fails with
// engine.ErrConflict if one of them has changed a key that was read. If one of them is the request
// itself, rebase stops just before it.
func (s *Store) rebase(ctx context.Context, request *Transaction, newest engine.Rev) (hasFoundItself bool, err error) {
	err = s.scanLog(ctx, request.Since, newest, request.Pass)
	if err == errAlreadyCommitted {
		return true, nil
	}
	return false, err
}

// errorAfterRefusal returns the error to report if a refused request cannot be sent again because
// of cause. mayBeInLog means that the answer to an earlier try was lost.
func errorAfterRefusal(cause error, mayBeInLog bool) error {
	isHistoryGone := errors.Is(cause, engine.ErrHistoryGone)
	switch {
	case isHistoryGone && mayBeInLog:
		return fmt.Errorf("%w: the answer was lost, and the log has been trimmed since", engine.ErrUnknownOutcome)
	case isHistoryGone:
		// The missed commits cannot be checked, so they count as a conflict.
		return fmt.Errorf("%w (%w)", engine.ErrConflict, cause)
	case mayBeInLog && !errors.Is(cause, engine.ErrConflict):
		return fmt.Errorf("%w: %w", engine.ErrUnknownOutcome, cause)
	}
	return cause
}

// A delivery is the state of a request on its way to the server. The backend's calls of
// Connection.Repeat and Interruptible find it in their context, under deliveryKey.
type delivery struct {
	// caller is the context that was passed to the commit. Canceling it does not interrupt a try, but
	// ends the waits between tries, such as the wait for a new master or leader.
	caller context.Context

	// wasResent is set by Repeat when the server may have executed a command without answering.
	wasResent bool

	// isInLog means that the master has the transaction, and that the replicas have yet to confirm
	// it.
	isInLog bool
}

type deliveryKey struct{}

// newContext returns the context for the calls to the backend. It has the caller's deadline, but
// ignores cancellation. If Ctrl-C interrupted a try, nobody would know what has become of the
// commit.
func (d *delivery) newContext() (context.Context, context.CancelFunc) {
	ctx := context.WithValue(context.WithoutCancel(d.caller), deliveryKey{}, d)
	if deadline, ok := d.caller.Deadline(); ok {
		return context.WithDeadline(ctx, deadline)
	}
	return ctx, func() {}
}

// commitError returns the error to report after Backend.Commit has failed. A plain
// engine.ErrUnavailable promises that nothing was written, which is false once the log has the
// transaction.
func (d *delivery) commitError(err error) error {
	claimsNoEffect := errors.Is(err, engine.ErrUnavailable) && !errors.Is(err, engine.ErrUnknownOutcome)
	if d.isInLog && claimsNoEffect {
		return fmt.Errorf("%w: %w", engine.ErrUnknownOutcome, err)
	}
	return err
}

// Interruptible returns the context for a wait within Backend.Commit. Unlike ctx, it ends when the
// caller gives up.
func Interruptible(ctx context.Context) context.Context {
	if d, ok := ctx.Value(deliveryKey{}).(*delivery); ok {
		return d.caller
	}
	return ctx
}
