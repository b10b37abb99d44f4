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

// A writeQueue lets one client, the leader, run the transactions of all clients that are waiting to write (flat combining;
// Hendler et al., 2010). The store would give them a common fsync anyway, but it would wake each client twice: for its turn,
// and after the commit.
type writeQueue struct {
	mu        sync.Mutex
	waiting   []*queuedWrite // the first one is the leader's, until it has run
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
	panicked string // the value and the stack, if fn has met a bug
}

type wakeReason uint8

const (
	isDone   wakeReason = iota // err is the result
	mustLead                   // the write is the first in the queue
	runAlone                   // the leader could not start a group
)

// update is store.Update.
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
		reason = <-w.woken
	}
	switch {
	case w.panicked != "":
		panic(w.panicked) // disconnects this client, and not the leader
	case reason == runAlone:
		return store.Update(ctx, fn)
	}
	return w.err
}

// lead commits the leader's write and as many of the following ones as fit into a group.
func (q *writeQueue) lead(store groupStore, leader *queuedWrite) {
	var members []*queuedWrite
	isOver := false
	end := func(commitErr error) {
		if !isOver {
			isOver = true
			if commitErr != nil {
				q.secrets = secretIndex{} // another process may reuse the revisions of this group
			}
			q.endGroup(members, commitErr)
		}
	}
	defer end(engine.ErrUnknownOutcome) // if the store panics

	q.secrets.extend(leader.ctx, leader.store)
	end(store.UpdateGroup(leader.ctx, func(g *local.Group) {
		for w := q.next(leader.store); w != nil; w = q.next(leader.store) {
			members = append(members, w)
			w.runIn(g, &q.secrets)
			if g.IsFull() {
				break
			}
		}

		// The others need not wait for the maintenance that follows the commit.
		_, _ = g.Update(leader.ctx, func(tx engine.Tx) error {
			tx.OnCommit(func(engine.Rev) { end(nil) })
			return nil
		})
	}))
}

// next removes the first write from the queue. It returns nil if there is none, or if it is for another store.
func (q *writeQueue) next(store engine.Store) *queuedWrite {
	q.mu.Lock()
	defer q.mu.Unlock()
	if len(q.waiting) == 0 {
		q.mu.Unlock()
		runtime.Gosched() // the clients whose commands have arrived get the time to join
		q.mu.Lock()
	}
	if len(q.waiting) == 0 || q.waiting[0].store != store {
		return nil
	}
	w := q.waiting[0]
	q.waiting[0], q.waiting = nil, q.waiting[1:]
	return w
}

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

// endGroup wakes the members of a group, and the next leader.
func (q *writeQueue) endGroup(members []*queuedWrite, commitErr error) {
	q.mu.Lock()
	defer q.mu.Unlock()
	if len(members) == 0 {
		// If the clients took turns as the leader, each would wait for a busy database after all the others.
		for _, w := range q.waiting[1:] {
			w.woken <- runAlone
		}
		members, q.waiting = q.waiting[:1], nil
		if errors.Is(commitErr, engine.ErrNoDatabase) {
			members[0].woken <- runAlone
			members = nil
		}
	}
	for _, w := range members {
		if commitErr != nil { // even its own error may be due to a write that is now gone
			w.err = commitErr
		}
		w.woken <- isDone
	}
	q.hasLeader = len(q.waiting) > 0
	if q.hasLeader {
		q.waiting[0].woken <- mustLead
	}
}
