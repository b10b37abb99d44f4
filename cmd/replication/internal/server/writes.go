package server

import (
	"context"
	"errors"
	"fmt"
	"runtime"
	"runtime/debug"
	"sync"

	"kvsh/engine"
	"kvsh/engine/local"
)

// A groupStore can commit several transactions of one goroutine with a single fsync.
type groupStore interface {
	UpdateGroup(ctx context.Context, fn func(*local.Group)) error
}

// A writeQueue lets one client, the leader, run the transactions of all clients that are waiting to
// write (flat combining; Hendler et al., 2010). The store would give them a common fsync anyway,
// but it would wake each client twice: for its turn, and after the commit.
//
// A client appends its write to the queue and sleeps. If there is no leader, it becomes the leader:
//
//  1. lead starts a group, which takes the store's write lock. If that fails, see dissolve.
//  2. runWaiting runs queued writes, its own first, until none is left or the group is full.
//  3. The store commits the group.
//  4. endGroup wakes the members, and makes the first client still waiting the next leader.
type writeQueue struct {
	mu        sync.Mutex
	waiting   []*queuedWrite // in order of arrival; a new leader's own write is first
	hasLeader bool

	secrets secretIndex // only the leader uses it
}

// A queuedWrite is the transaction of a client. The leader owns it until it sends on woken.
type queuedWrite struct {
	ctx   context.Context
	store engine.Store
	fn    func(engine.Tx) error
	woken chan wakeReason

	err      error
	panicked string // the panic value and the stack trace, if fn has panicked
}

// A wakeReason tells a waiting client what to do next.
type wakeReason uint8

const (
	isDone   wakeReason = iota // return queuedWrite.err
	mustLead                   // become the leader, because the write is first in the queue
	runAlone                   // call store.Update, because the leader could not start a group
)

// update runs fn in a write transaction like store.Update, and returns after the commit. If the
// store supports groups, fn may run on another client's goroutine.
func (q *writeQueue) update(ctx context.Context, store engine.Store, fn func(engine.Tx) error) error {
	groups, ok := store.(groupStore)
	if !ok {
		return store.Update(ctx, fn)
	}

	w := &queuedWrite{ctx: ctx, store: store, fn: fn, woken: make(chan wakeReason, 1)}
	q.mu.Lock()
	q.waiting = append(q.waiting, w)
	if !q.hasLeader {
		q.hasLeader = true
		w.woken <- mustLead
	}
	q.mu.Unlock()

	reason := <-w.woken
	if reason == mustLead {
		q.lead(groups, w)
		// lead has sent the result of this write too, like any other member's.
		reason = <-w.woken
	}
	switch {
	case w.panicked != "":
		panic(w.panicked) // Panic here, so that this client is disconnected and not the leader.
	case reason == runAlone:
		return store.Update(ctx, fn)
	}
	return w.err
}

// A writeGroup is the writes that a leader runs in one commit.
type writeGroup struct {
	members  []*queuedWrite
	hasEnded bool
}

// lead commits the leader's write and as many of the following ones as fit into a group.
//
// The first call of endGroup decides the result. After a successful commit, that call comes from
// OnCommit, so that the clients need not wait for the maintenance that follows in UpdateGroup.
func (q *writeQueue) lead(store groupStore, leader *queuedWrite) {
	var group writeGroup

	// The clients must be woken even if the store panics.
	defer q.endGroup(&group, engine.ErrUnknownOutcome)

	q.secrets.extend(leader.ctx, leader.store)
	err := store.UpdateGroup(leader.ctx, func(g *local.Group) {
		q.runWaiting(g, leader.store, &group)

		// This transaction is empty, and serves only to learn of the commit.
		_, _ = g.Update(leader.ctx, func(tx engine.Tx) error {
			tx.OnCommit(func(engine.Rev) { q.endGroup(&group, nil) })
			return nil
		})
	})
	q.endGroup(&group, err)
}

// runWaiting moves writes for store from the queue to group, and runs them in g until it is full.
func (q *writeQueue) runWaiting(g *local.Group, store engine.Store, group *writeGroup) {
	for w := q.next(store); w != nil; w = q.next(store) {
		group.members = append(group.members, w)
		w.runIn(g, &q.secrets)
		if g.IsFull() {
			return
		}
	}
}

// next removes the first write from the queue. It returns nil if there is none, or if it is for another store.
func (q *writeQueue) next(store engine.Store) *queuedWrite {
	q.mu.Lock()
	defer q.mu.Unlock()
	if len(q.waiting) == 0 {
		// Yield once, so that clients whose commands have already arrived can join the group.
		q.mu.Unlock()
		runtime.Gosched()
		q.mu.Lock()
	}

	if len(q.waiting) == 0 || q.waiting[0].store != store {
		return nil
	}
	w := q.waiting[0]
	q.waiting[0], q.waiting = nil, q.waiting[1:]
	return w
}

// runIn runs the write as a transaction of g, and stores its error or panic in w. The transaction
// gets the index of secrets, which advances to the new revision if the write succeeds.
func (w *queuedWrite) runIn(g *local.Group, secrets *secretIndex) {
	defer func() {
		if p := recover(); p != nil {
			w.panicked = fmt.Sprintf("%v\n%s", p, debug.Stack())
		}
	}()

	rev, err := g.Update(w.ctx, func(tx engine.Tx) error {
		secrets.discardUnlessAt(w.store, tx.Rev())
		return w.fn(indexedTx{tx, secrets})
	})
	if err == nil {
		secrets.rev = rev
	}
	w.err = err
}

// endGroup wakes the members of a group with the result of their commit, and passes the leadership
// on. It does nothing if the group has already ended.
func (q *writeQueue) endGroup(group *writeGroup, commitErr error) {
	if group.hasEnded {
		return
	}
	group.hasEnded = true
	if commitErr != nil {
		// The index describes a revision that may not have been committed. Another process may
		// reuse that revision for other writes, so discard the index.
		q.secrets = secretIndex{}
	}

	q.mu.Lock()
	defer q.mu.Unlock()
	hasStarted := len(group.members) > 0
	if !hasStarted {
		q.dissolve(commitErr)
		return
	}

	for _, w := range group.members {
		w.finish(commitErr)
	}
	q.hasLeader = len(q.waiting) > 0
	if q.hasLeader {
		q.waiting[0].woken <- mustLead
	}
}

// dissolve empties the queue after the store has failed to start a group, so that not even the
// leader's write has run. The caller has locked mu.
func (q *writeQueue) dissolve(startErr error) {
	leader, followers := q.waiting[0], q.waiting[1:]
	q.waiting = nil
	q.hasLeader = false

	// Let the followers wait for the store concurrently. If they became the leader one by one,
	// their waits for a busy database would add up.
	for _, w := range followers {
		w.woken <- runAlone
	}

	// Unlike a group, a transaction of its own can create the database.
	if errors.Is(startErr, engine.ErrNoDatabase) {
		leader.woken <- runAlone
		return
	}
	leader.finish(startErr)
}

// finish hands the write back to its client. A commitErr replaces the write's own error, which may
// be due to another write of the failed group.
func (w *queuedWrite) finish(commitErr error) {
	if commitErr != nil {
		w.err = commitErr
	}
	w.woken <- isDone
}
