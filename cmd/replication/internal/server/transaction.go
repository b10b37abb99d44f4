package server

import (
	"errors"
	"slices"

	"kvsh/engine"
	"kvsh/format/redis"
)

// A watchedKey is a key that must not change before EXEC.
type watchedKey struct {
	db    int
	key   string
	rev   engine.Rev   // engine.Newest: it did not exist
	stamp engine.Stamp // after a restore, another value can have the same revision
}

// look returns a key as it is now.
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

// wordSize is the memory that a word takes beside its bytes, with its part of the lists that it is in.
const wordSize = 96

// remember counts a word that is kept for EXEC. It returns an error if there are too many.
func (c *conn) remember(word []byte) error {
	if c.remembered += len(word) + wordSize; c.remembered > engine.MaxTxSize {
		return redis.Error("ERR the transaction is too large")
	}
	return nil
}

// enqueue keeps a command for EXEC.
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

// errLongExec rolls back the transaction, because it is not a redis.Error.
var errLongExec = errors.New("the answer is too long")

// runOrRollBack runs a command of an EXEC that writes. It fails the whole EXEC if the answers
// cannot be sent, because the writes may destroy the values that the client has asked for.
func (c *conn) runOrRollBack(r *request) error {
	err := r.run(c, r)
	wouldBeDisconnected := cap(c.out.Buf) > maxMemory
	if errors.Is(err, errLong) || wouldBeDisconnected {
		return errLongExec
	}
	return err
}
