package secrets

import (
	"bytes"
	"context"
	"errors"
	"iter"
	"strings"

	"kvsh/cmd/internal/dbconn"
	"kvsh/engine"
	"kvsh/engine/remote"
	"kvsh/engine/remote/prefetch"
	"kvsh/format/secret"
)

// readAheadBytes is the approximate limit on the bytes of values that ReadAhead buffers.
const readAheadBytes = 1 << 20

// ReadAhead returns the same sequence of writes, for a caller that passes each value to Encrypt.
// Encrypt looks up the value that a key already has, which on a server would take a round trip for
// each write. So ReadAhead collects the writes in groups, and fetches the stored values of a whole
// group before it yields them.
//
// If batch is not 0, the caller commits after that many writes. A group then ends with each batch,
// so that the commit does not wait for more input.
func (e *Encrypter) ReadAhead(ctx context.Context, writes iter.Seq2[engine.Write, error], batch int) iter.Seq2[engine.Write, error] {
	return func(yield func(engine.Write, error) bool) {
		var group []engine.Write
		count, size := 0, 0
		for w, err := range writes {
			if err != nil {
				// Yield the writes that came before the error first.
				if e.passGroup(ctx, group, yield) {
					yield(w, err)
				}
				return
			}

			// Copy the write, because the source may reuse its buffers.
			w.Family, w.Key, w.Value = strings.Clone(w.Family), strings.Clone(w.Key), bytes.Clone(w.Value)
			group = append(group, w)
			count, size = count+1, size+len(w.Value)
			endsBatch := batch > 0 && count%batch == 0
			isFull := len(group) == prefetch.BatchSize || size > readAheadBytes
			if endsBatch || isFull {
				if !e.passGroup(ctx, group, yield) {
					return
				}
				group, size = nil, 0
			}
		}
		e.passGroup(ctx, group, yield)
	}
}

// passGroup yields a group of writes. On a server, e.stored holds their stored values meanwhile. It
// reports whether the caller wants more.
func (e *Encrypter) passGroup(ctx context.Context, group []engine.Write, yield func(engine.Write, error) bool) bool {
	if server, ok := e.session.DB.Reader().(remote.Store); ok && len(group) > 1 {
		e.stored = storedValues(ctx, server, group)
		defer clear(e.stored)
	}
	for _, w := range group {
		if !yield(w, nil) {
			return false
		}
	}
	return true
}

// storedValues maps the key of each write to its stored value, or to nil if the key is missing. It
// empties a plain value, whose content Encrypt does not need. After an error, the remaining keys
// are left out, and Encrypt reads them one by one.
func storedValues(ctx context.Context, server remote.Store, writes []engine.Write) map[dbconn.QueuedKey][]byte {
	keys := make([]dbconn.QueuedKey, len(writes))
	for i, w := range writes {
		keys[i] = dbconn.QueuedKey{Family: w.Family, Key: w.Key}
	}
	stored := make(map[dbconn.QueuedKey][]byte, len(keys))
	_ = server.ViewLazily(ctx, func(tx engine.Tx) error {
		for _, k := range dbconn.Prefetched(keys, tx) {
			entry, err := tx.In(k.Family).Get(k.Key)
			if err != nil && !errors.Is(err, engine.ErrNotFound) {
				return err
			}
			if err == nil && !secret.Is(entry.Value) {
				entry.Value = []byte{}
			}
			stored[k] = entry.Value
		}
		return nil
	})
	return stored
}
