package server

import (
	"errors"
	"slices"

	"kvsh/engine"
	"kvsh/format/redis"
)

// This file implements Redis transactions. After MULTI, commands are only queued on the connection.
// EXEC then runs the whole queue within one transaction of the store, so no lock is held while the
// server waits for the client's next command.
//
// WATCH adds an optimistic check. It records the version of each key, and EXEC runs nothing if one
// of the versions has changed. Unlike in Redis, a missing key that is created and deleted again
// before EXEC counts as unchanged.

// A watchedKey is a key with the version that it must still have at EXEC.
type watchedKey struct {
	db    int
	key   string
	rev   engine.Rev   // the revision of the key's last write, or engine.Newest if it is missing
	stamp engine.Stamp // the time of that write, because a restore can reuse a revision
}

// look returns the current version of a key.
func (c *conn) look(db int, key string) (watchedKey, error) {
	e, err := c.entry(db, []byte(key))
	if e.Key == "" {
		e.Rev = engine.Newest
	}
	return watchedKey{db, key, e.Rev, e.Stamp}, err
}

func (c *conn) watch(r *request) error {
	if c.inMulti {
		return redis.Error("ERR WATCH inside MULTI is not allowed")
	}

	c.announceKeys(r)
	for _, word := range r.words[1:] {
		w, err := c.look(c.db, string(word))
		if err == nil {
			err = c.remember(word)
		}
		if err != nil {
			return err
		}
		c.watched = append(c.watched, w)
	}
	c.out.Status("OK")
	return nil
}

func (c *conn) unwatch(*request) error {
	c.watched, c.remembered = nil, 0
	c.out.Status("OK")
	return nil
}

func (c *conn) multi(*request) error {
	if c.inMulti {
		return redis.Error("ERR MULTI calls can not be nested")
	}
	c.inMulti = true
	c.out.Status("OK")
	return nil
}

// wordSize estimates the overhead in bytes of keeping a word, such as its slice header.
const wordSize = 96

// remember accounts for the memory of a watched key or a queued word. It returns an error once the
// total exceeds the largest transaction.
func (c *conn) remember(word []byte) error {
	if c.remembered += len(word) + wordSize; c.remembered > engine.MaxTxSize {
		return redis.Error("ERR the transaction is too large")
	}
	return nil
}

// enqueue queues a command for EXEC. It copies the words, because the input buffer will be reused.
// If the queue grows too large, enqueue drops it, and EXEC will fail.
func (c *conn) enqueue(r *request) error {
	words := make([][]byte, len(r.words))
	for i, word := range r.words {
		if err := c.remember(word); err != nil {
			c.aborted, c.queue = true, nil
			return err
		}
		words[i] = slices.Clone(word)
	}
	c.queue, c.needs = append(c.queue, words), max(c.needs, r.needs)
	c.out.Status("QUEUED")
	return nil
}

// endMulti leaves MULTI and forgets the watched keys.
func (c *conn) endMulti() {
	c.inMulti, c.aborted, c.queue, c.needs, c.watched, c.remembered = false, false, nil, toNothing, nil, 0
}

func (c *conn) discard(*request) error {
	if !c.inMulti {
		return redis.Error("ERR DISCARD without MULTI")
	}
	c.endMulti()
	c.out.Status("OK")
	return nil
}

// exec implements EXEC. It replies with an array of the queued commands' replies, or with a null
// array if a watched key has changed. As in Redis, a command that fails with a redis.Error does not
// stop the others; runOrRollBack makes an exception for errLong. Any other error rolls back all of
// the commands.
func (c *conn) exec(*request) error {
	if !c.inMulti {
		return redis.Error("ERR EXEC without MULTI")
	}

	aborted, queue, watched := c.aborted, c.queue, c.watched
	writes := c.needs == toWrite
	c.endMulti()
	if aborted {
		return redis.Error("EXECABORT Transaction discarded because of previous errors.")
	}

	for _, w := range watched {
		now, err := c.look(w.db, w.key)
		if err != nil {
			return err
		}
		if now != w {
			c.out.NullArray()
			return nil
		}
	}

	c.out.Array(len(queue))
	for _, words := range queue {
		r := newRequest(words)
		run := r.run
		if writes {
			run = (*conn).runOrRollBack
		}
		if err := c.answer(&r, run); err != nil {
			return err
		}
	}
	return nil
}

// errLongExec is like errLong, but rolls back the transaction, because it is not a redis.Error.
var errLongExec = errors.New("the answer is too long")

// runOrRollBack runs one command of an EXEC that writes. It fails the whole EXEC if the replies are
// too long to be sent. Otherwise a queue such as GET k, DEL k could destroy a value that the client
// never receives.
func (c *conn) runOrRollBack(r *request) error {
	err := r.run(c, r)
	wouldBeDisconnected := cap(c.out.Buf) > maxMemory
	if errors.Is(err, errLong) || wouldBeDisconnected {
		return errLongExec
	}
	return err
}
