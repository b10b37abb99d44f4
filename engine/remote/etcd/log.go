package etcd

import (
	"context"
	"fmt"
	"strconv"
	"strings"

	"kvsh/engine"
	"kvsh/engine/remote/store"
)

// The log is the history of a database. Each commit has one etcd key, logKey(rev), whose value
// holds the commit's metadata and the old and new version of each key that it changed.

// Log implements store.Backend. It returns one page of the commits in the inclusive range from..to,
// so it may stop early. It always includes the changes.
func (b *backend) Log(ctx context.Context, from, to engine.Rev, _ bool) ([]store.Record, error) {
	end := b.endOf(logPrefix)
	if to != engine.Newest {
		end = b.logKey(to + 1)
	}
	p, err := b.readPage(ctx, pageRequest{from: b.logKey(from), to: end, limit: bulkPageKeys})
	if err != nil {
		return nil, err
	}

	records := make([]store.Record, len(p.pairs))
	for i, stored := range p.pairs {
		records[i], err = b.parseRecord(stored)
		if err != nil {
			return records, err
		}
	}
	return records, nil
}

// Wait implements store.Backend. It waits up to waitTime for a commit with a revision greater than
// after. It also returns nil if none has arrived.
func (b *backend) Wait(ctx context.Context, after engine.Rev) error {
	from, to := b.logKey(after+1), b.endOf(logPrefix)
	var later result
	r, err := b.txn(ctx, nil, read(from, to).limit(1).into(&later))
	if err != nil || !later.isEmpty() {
		return err
	}

	// Watch from the etcd revision that follows the read, so that no commit in between is missed.
	limited, cancel := context.WithTimeout(ctx, waitTime)
	defer cancel()
	if err := b.watch(limited, from, to, r.revision+1); err != nil && limited.Err() == nil {
		// The watch has failed early. If the cause persists, the next call reports it.
		store.Pause(ctx, pause)
	}
	return ctx.Err()
}

// Rewrite implements store.Backend. It replaces log entries, each in its own transaction. It skips
// an entry that has been trimmed, or that another client has rewritten since the caller read it.
func (b *backend) Rewrite(ctx context.Context, records []store.Record) error {
	for _, record := range records {
		key := b.logKey(record.Rev)
		stored, err := b.get(ctx, key)
		if err != nil {
			return err
		}
		if stored.isEmpty() {
			continue
		}
		current, err := b.parseRecord(stored.first())
		if err != nil {
			return err
		}
		if current.StoredChanges != record.StoredChanges {
			continue
		}

		header := recordHeader(record.ID, record.Stamp, record.Author, record.Message)
		text := string(header) + store.EncodeChanges(record.Changes)
		if _, err := b.txn(ctx, unchanged(key, stored.first().modRevision), put(key, text)); err != nil {
			return err
		}
	}
	return nil
}

// An entry of the log has recordFields fields, separated by spaces. The last field is the author,
// the message and the changes, with nothing between them:
//
//	ID STAMP AUTHOR_SIZE MESSAGE_SIZE TEXT
//
// ID identifies the transaction, STAMP is its timestamp, and store/encode.go defines the changes.
const recordFields = 5

// recordHeader returns the text of a transaction in the log up to its changes.
func recordHeader(id string, stamp engine.Stamp, author, message string) []byte {
	return fmt.Appendf(nil, "%s %d %d %d %s%s", id, stamp, len(author), len(message), author, message)
}

// parseRecord decodes an entry of the log.
func (b *backend) parseRecord(p pair) (r store.Record, err error) {
	rev, _ := strconv.ParseUint(p.key[len(b.prefix)+len(logPrefix):], 16, 64)
	r.Rev = engine.Rev(rev)
	damaged := &engine.CorruptError{File: "log", Rev: r.Rev, Reason: "this is no transaction"}

	f := strings.SplitN(p.value, " ", recordFields)
	if len(f) != recordFields {
		return r, damaged
	}
	id, stamp, authorSize, messageSize, text := f[0], f[1], f[2], f[3], f[4]

	authorEnd := int(store.Number(authorSize))
	messageEnd := authorEnd + int(store.Number(messageSize))
	if messageEnd > len(text) {
		return r, damaged
	}
	// A huge size overflows an int.
	if authorEnd < 0 || messageEnd < authorEnd {
		return r, store.MalformedAnswer("a size is out of range")
	}

	r.ID = id
	r.Stamp = engine.Stamp(store.Number(stamp))
	r.Author = text[:authorEnd]
	r.Message = text[authorEnd:messageEnd]
	r.StoredChanges = text[messageEnd:]
	r.Changes, err = store.DecodeChanges(r.Rev, r.StoredChanges)
	return r, err
}
