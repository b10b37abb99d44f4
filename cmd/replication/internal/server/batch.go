package server

import (
	"errors"

	"kvsh/engine"
)

// Pipelined commands share a transaction, so that they need only one commit. Their answers (the
// Redis replies) are buffered in conn.state, and are sent after the commit. If the transaction
// fails, run restores that state, which discards the answers, and tries again if it can:
//
//	failure                             next attempt
//	the store was replaced or closed    the same commands, on the reopened store
//	the store failed a later command    only the commands before that one
//	the transaction was too large       half as many commands
//	the client has abandoned the write  none; the connection is closed
//	anything else                       none; the error becomes the answer
//
// Writes that may have been committed are not retried. A Redis error, such as INCR on a value that
// is not a number, is an ordinary answer and does not fail the transaction.

// A batch is a sequence of one client's commands that share a transaction.
type batch struct {
	client   *conn
	commands []request
	needs    access
	before   state // the state of the client before the first command

	// These are the results of the latest call of answer. If hasFailedCommand is set, the store has
	// returned an error to commands[answered].
	answered         int
	hasFailedCommand bool
}

// run runs a prefix of commands in one transaction, and returns its length. The caller sends the
// answers, and calls run again with the rest. The prefix can end early, for example if the answers
// become long, if the transaction is too large for the store, or if the store fails a command. A
// MULTI stays atomic, because its EXEC is one command.
func (c *conn) run(commands []request) int {
	defer c.countAndReleaseSlot()
	for {
		b := c.newBatch(commands)
		store := c.store()
		err := b.runOn(store)
		if err == nil {
			c.raiseBatchLimit()
			return b.answered
		}

		// The transaction has failed, so discard its answers.
		c.state = b.before
		if errors.Is(err, errAbandoned) {
			c.quit = true // The rest of the pipeline must not run either.
			return 0
		}

		// Release the client's slot for large answers (see memory.go) first. Reopening waits for
		// the other readers, which may be waiting for that slot.
		c.countAndReleaseSlot()

		// Retry the commands that may still succeed.
		hasNewStore := c.reopen(store, err)
		switch {
		case hasNewStore:
			commands = b.commands
		case b.hasFailedCommand && b.answered > 0:
			// The failed command is left for the next call of run.
			commands = b.commands[:b.answered]
		case isRefusedAsTooLarge(err) && b.answered > 1:
			c.batchLimit = b.answered / 2
			commands = b.commands
		default:
			return b.answerWithError(err)
		}
	}
}

// newBatch returns a batch of as many of the first commands as can share a transaction.
func (c *conn) newBatch(commands []request) *batch {
	limit := min(len(commands), c.batchLimit)
	first, needs := c.together(commands[:limit])
	return &batch{client: c, commands: first, needs: needs, before: c.state}
}

// raiseBatchLimit lets the next batch be about a quarter larger.
func (c *conn) raiseBatchLimit() {
	c.batchLimit = min(c.batchLimit+c.batchLimit/4+1, maxTogether)
}

// isRefusedAsTooLarge reports whether a transaction was too large, and certainly did not commit.
// etcd refuses it only at the commit, and after an unknown outcome no command may run again.
func isRefusedAsTooLarge(err error) bool {
	return errors.Is(err, engine.ErrTooLarge) && !errors.Is(err, engine.ErrUnknownOutcome)
}

// runOn answers the commands in the kind of transaction that they need.
func (b *batch) runOn(store engine.Store) error {
	b.client.isWriting = b.needs == toWrite
	switch b.needs {
	case toWrite:
		return b.updateOrView(store)
	case toRead:
		return b.view(store)
	}
	return b.answer(nil)
}

// updateOrView answers the commands in a write transaction. If writes are refused, it falls back to
// a read transaction, so that the reads in the batch still work.
func (b *batch) updateOrView(store engine.Store) error {
	updateErr := b.update(store)
	if !errors.Is(updateErr, engine.ErrReadOnly) {
		return updateErr
	}

	viewErr := b.view(store)
	if errors.Is(viewErr, engine.ErrReadOnly) {
		return updateErr // The original error says why writes are refused.
	}
	return viewErr
}

func (b *batch) update(store engine.Store) error {
	c := b.client
	if c.ReadOnly {
		return engine.ErrReadOnly
	}
	return c.updateUnlessAbandoned(c.work, store, b.answer)
}

// view answers the commands in a read transaction, and counts the client as a reader meanwhile.
func (b *batch) view(store engine.Store) error {
	c := b.client
	c.isWriting = false
	c.readers.Add(1)
	defer c.readers.Add(-1)
	return store.View(c.work, b.answer)
}

// answer runs the commands in tx, which may be nil, and buffers their answers. A transaction may be
// retried, so each call starts from the same state.
func (b *batch) answer(tx engine.Tx) error {
	c := b.client
	c.state = b.before
	c.tx = tx
	b.answered = 0
	b.hasFailedCommand = false

	for i := range b.commands {
		if c.quit || len(c.out.Buf) >= maxAnswers {
			break
		}
		if err := c.do(&b.commands[i]); err != nil {
			b.hasFailedCommand = true
			return err
		}
		b.answered++
	}
	return nil
}

// answerWithError answers without a transaction, so that each command that needs the store gets err
// as its answer. It returns how many commands it has answered.
func (b *batch) answerWithError(err error) int {
	// If the first command alone has caused the error, the other commands may still succeed. Leave
	// them for the next call of run.
	concernsOnlyFirst := b.hasFailedCommand || isRefusedAsTooLarge(err)
	if concernsOnlyFirst {
		b.commands = b.commands[:1]
	}

	b.client.storeErr = err
	_ = b.answer(nil) // Without a transaction, every error becomes an answer.
	b.client.storeErr = nil
	return b.answered
}
