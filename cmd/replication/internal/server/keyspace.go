package server

import (
	"bytes"
	"context"
	"fmt"
	"iter"
	"math/rand/v2"
	"strconv"
	"strings"
	"time"

	"kvsh/cmd/internal/query/glob"
	"kvsh/engine"
	"kvsh/format/redis"
	"kvsh/format/secret"
)

// This file has the Redis commands that list, count, flush and move keys. Each Redis database is a
// column family of the transaction c.tx. A handler appends its reply to c.out. A returned
// redis.Error becomes the reply, and any other error rolls back the transaction. acquireSlotFor
// limits how many clients build large replies at once; see memory.go.

// scanKeys yields the keys of database db that lie in r, without reading their values.
func (c *conn) scanKeys(db int, r engine.Range) iter.Seq2[string, error] {
	return func(yield func(string, error) bool) {
		tx, err := c.family(db)
		if err != nil {
			yield("", err)
			return
		}
		r.KeysOnly = true
		for e, err := range tx.Scan(r) {
			if !yield(e.Key, err) || err != nil {
				return
			}
		}
	}
}

// maxSearch is the timeout for the pattern matching of one KEYS or SCAN. The client cannot cancel a
// search, and other clients may be waiting for its transaction.
const maxSearch = time.Minute

const errSearch redis.Error = "ERR the search takes too long: use a simpler pattern"

func (c *conn) keys(r *request) error {
	ctx, cancel := context.WithTimeout(c.work, maxSearch)
	defer cancel()

	var found []string
	size := 0 // roughly the size of the reply, including the framing of each key
	prefix, _ := glob.Cut(r.words[1])
	matches := func(key []byte) bool { return glob.MatchRedis(ctx, r.words[1], key) }
	for key, err := range c.scanKeys(c.db, engine.Range{Prefix: prefix, Match: matches}) {
		size += len(key) + len("$1\r\n\r\n")
		switch {
		case err != nil:
		case size > maxAnswer:
			err = errLong
		case ctx.Err() != nil:
			err = errSearch
		}
		if err != nil {
			return err
		}
		c.acquireSlotFor(size)
		found = append(found, key)
	}
	c.texts(found)
	return nil
}

// texts replies with an array of strings.
func (c *conn) texts(list []string) {
	c.out.Array(len(list))
	for _, s := range list {
		c.out.Text(s)
	}
}

// scan implements SCAN cursor [MATCH pattern] [COUNT n] [TYPE type]. COUNT limits the keys that are
// examined, so a page may have fewer matches, or none. Every key has the type string. For the
// meaning of a cursor, see cursor.go.
func (c *conn) scan(r *request) error {
	id, err := strconv.ParseUint(string(r.words[1]), 10, 64)
	if err != nil {
		return redis.Error("ERR invalid cursor")
	}

	count, pattern, kind := int64(10), []byte("*"), "string"
	const most = 1 << 16 // A larger COUNT is reduced to this.
	for i := 2; i < len(r.words); i += 2 {
		if i+1 == len(r.words) {
			return redis.ErrSyntax
		}
		ok := true
		switch value := r.words[i+1]; strings.ToUpper(string(r.words[i])) {
		case "COUNT":
			if count, ok = redis.Integer(value); !ok {
				return redis.ErrInteger
			}
			ok = count > 0
		case "MATCH":
			pattern = value
		case "TYPE":
			kind = strings.ToLower(string(value))
		default:
			ok = false
		}
		if !ok {
			return redis.ErrSyntax
		}
	}

	from, err := c.after(id)
	if err != nil {
		return err
	}
	count = min(count, most)
	ctx, cancel := context.WithTimeout(c.work, maxSearch)
	defer cancel()

	var found []string
	last, n, size := "", int64(0), 0
	prefix, _ := glob.Cut(pattern)
	for key, err := range c.scanKeys(c.db, engine.Range{From: from, Prefix: prefix, Limit: int(count)}) {
		if err != nil {
			return err
		}
		if n, last = n+1, key; kind == "string" && glob.MatchRedis(ctx, pattern, []byte(key)) {
			size += len(key) + wordSize
			c.acquireSlotFor(size)
			found = append(found, key)
		}
		if ctx.Err() != nil {
			return errSearch
		}
	}

	// If the range had fewer than count keys left, the scan is complete, and the cursor is 0.
	if n < count {
		id = 0
	} else {
		id = c.keepCursor(last)
	}
	c.out.Array(2)
	c.out.Text(strconv.FormatUint(id, 10))
	c.texts(found)
	return nil
}

// size implements DBSIZE.
func (c *conn) size(*request) error {
	tx, err := c.family(c.db)
	if err != nil {
		return err
	}
	n, err := tx.Count(engine.Range{})
	c.out.Int(n)
	return err
}

// randomKey implements RANDOMKEY. It chooses among the first 1,000 keys only, because reaching a
// key means reading all the keys before it.
func (c *conn) randomKey(*request) error {
	var found []string
	for key, err := range c.scanKeys(c.db, engine.Range{Limit: 1000}) {
		if err != nil {
			return err
		}
		found = append(found, key)
	}
	if len(found) == 0 {
		c.out.Null()
	} else {
		c.out.Text(found[rand.IntN(len(found))])
	}
	return nil
}

// object implements OBJECT ENCODING, REFCOUNT and IDLETIME. kvsh has no such properties, so it
// reports the encoding that Redis would choose for the string, and constants for the other two.
func (c *conn) object(r *request) error {
	if len(r.words) != 3 {
		return unknownSub(r)
	}
	v, err := c.Get(r.words[2])
	if err != nil {
		return err
	}

	sub := strings.ToUpper(string(r.words[1]))
	_, isNumber := redis.Integer(v.Bytes)
	switch {
	case sub != "ENCODING" && sub != "REFCOUNT" && sub != "IDLETIME":
		return unknownSub(r)
	case !v.Exists:
		c.out.Null()
	case sub == "REFCOUNT":
		c.out.Int(1)
	case sub == "IDLETIME":
		c.out.Int(0)
	case isNumber:
		c.out.Text("int")
	case len(v.Bytes) <= 44: // Redis's limit for an embedded string
		c.out.Text("embstr")
	default:
		c.out.Text("raw")
	}
	return nil
}

// maxFlush is the most keys that FLUSHDB or FLUSHALL deletes. The transaction holds them in memory,
// and other writers wait for it.
const maxFlush = 100_000

// flush implements FLUSHDB and FLUSHALL, and ignores their option SYNC or ASYNC. If there are more
// than maxFlush keys, it deletes nothing.
func (c *conn) flush(r *request) error {
	if len(r.words) > 2 || (len(r.words) == 2 && !strings.EqualFold(string(r.words[1]), "SYNC") && !strings.EqualFold(string(r.words[1]), "ASYNC")) {
		return redis.ErrSyntax
	}
	first, last := c.db, c.db
	if r.name == "FLUSHALL" {
		first, last = 0, databases-1
	}

	// Count before deleting, because a redis.Error does not roll back the transaction.
	left := int64(maxFlush)
	var families []engine.Tx
	for db := first; db <= last; db++ {
		tx, err := c.family(db)
		if err != nil {
			return err
		}
		n, err := tx.Count(engine.Range{Limit: int(left) + 1})
		if err != nil {
			return err
		}
		if left -= n; left < 0 {
			return c.tooManyToFlush(r, db)
		}
		families = append(families, tx)
	}

	for _, tx := range families {
		for e, err := range tx.Scan(engine.Range{KeysOnly: true}) {
			if err == nil {
				err = tx.Delete(e.Key)
			}
			if err != nil {
				return err
			}
		}
	}
	c.out.Status("OK")
	return nil
}

// tooManyToFlush returns the error of a flush that has exceeded maxFlush in database db. If
// possible, it names a kvsh command that empties that database.
func (c *conn) tooManyToFlush(r *request, db int) error {
	text := fmt.Sprintf("ERR %s deletes at most %d keys", r.name, maxFlush)
	if c.DelAllCommand == nil {
		return redis.Error(text)
	}
	if del := c.DelAllCommand(c.familyName(db)); del != "" {
		text += ": on the server, run " + del
	}
	return redis.Error(text)
}

// rename implements RENAME key newkey and RENAMENX key newkey.
func (c *conn) rename(r *request) error {
	from, to, ifNew := r.words[1], r.words[2], r.name == "RENAMENX"
	v, err := c.Get(from)
	if err == nil && !v.Exists {
		err = redis.Error("ERR no such key")
	}

	done := false
	if err == nil && !bytes.Equal(from, to) {
		done, err = c.transfer(from, to, c.db, !ifNew, true)
	}

	switch {
	case err != nil:
		return err
	case ifNew:
		c.out.Bool(done)
	default:
		c.out.Status("OK")
	}
	return nil
}

// copy implements COPY source destination [DB n] [REPLACE].
func (c *conn) copy(r *request) (err error) {
	db, replace := c.db, false
	for i := 3; i < len(r.words); i++ {
		switch option := strings.ToUpper(string(r.words[i])); {
		case option == "REPLACE":
			replace = true
		case option == "DB" && i+1 < len(r.words):
			i++
			if db, err = database(r.words[i]); err != nil {
				return err
			}
		default:
			return redis.ErrSyntax
		}
	}
	return c.transferAndReply(r.words[1], r.words[2], db, replace, false)
}

// move implements MOVE key db.
func (c *conn) move(r *request) error {
	db, err := database(r.words[2])
	if err != nil {
		return err
	}
	return c.transferAndReply(r.words[1], r.words[1], db, false, true)
}

// transferAndReply is transfer for COPY and MOVE. It refuses to transfer a key onto itself, and replies
// with 1 if the key was transferred, or else 0.
func (c *conn) transferAndReply(from, to []byte, db int, replace, remove bool) error {
	if db == c.db && bytes.Equal(from, to) {
		return redis.Error("ERR source and destination objects are the same")
	}
	done, err := c.transfer(from, to, db, replace, remove)
	c.out.Bool(done)
	return err
}

// transfer copies a key's value and expiry. The source is from, in the selected database, and the
// destination is to, in database db. If remove is set, it then deletes the source. It does nothing
// and returns false if the source does not exist, or if the destination exists and replace is not
// set. It refuses to replace a secret (an encrypted value) with plain text.
func (c *conn) transfer(from, to []byte, db int, replace, remove bool) (done bool, err error) {
	v, err := c.Get(from)
	if err != nil || !v.Exists {
		return false, err
	}
	old, err := c.entry(db, to)
	if err != nil || (old.Key != "" && !replace) {
		return false, err
	}
	if secret.CheckReplace(old.Value, v.Bytes) != nil {
		return false, errSecret
	}

	if err := c.set(db, to, v); err != nil {
		return false, err
	}
	if remove {
		_, err = c.Delete(from)
	}
	return true, err
}
