package redis

import (
	"context"
	"crypto/sha1"
	"fmt"
	"strings"
	"time"

	"kvsh/engine"
	"kvsh/engine/remote/store"
)

// The log, the history of a database, is a Redis stream with one entry for each commit. commit.lua
// gives the entry of revision N the stream ID N-0, and five fields in this order: id (of the
// transaction), stamp (its timestamp), author, message and changes (the old and the new version of
// each written key).

// Redis returns an entry as a list of alternating field names and values. These are the lengths of
// that list up to and including a field.
const (
	upToStamp   = 4
	upToMessage = 8
	upToChanges = 10
)

// These are special answers of the scripts.
const (
	logIsTooLong int64 = 0 // log.lua: the changes exceed the limit on answers
	trimHasMore  int64 = 1 // trim.lua: there may be more keys to remove
)

// endOfStream is the upper bound that Redis uses for the newest entry of a stream.
const endOfStream = "+"

// Log implements store.Backend. It returns the first commits in the inclusive range from..to: at
// most 1,000, with about 1 MiB of changes. If changes is false, the records come without them.
func (b *backend) Log(ctx context.Context, from, to engine.Rev, changes bool) ([]store.Record, error) {
	var last any = to
	if to == engine.Newest {
		last = endOfStream
	}
	length := upToMessage
	if changes {
		length = upToChanges
	}

	answer, err := b.run(ctx, "log", from, last, length, store.AnswerLimit(ctx))
	if err != nil {
		return nil, err
	}
	if answer == logIsTooLong {
		return nil, store.ErrLongAnswer
	}
	var entries []any
	if err := decode(answer, &entries); err != nil {
		return nil, err
	}

	var records []store.Record
	for _, entry := range entries {
		r, err := parseRecord(entry, length)
		if err != nil {
			return nil, err
		}
		b.advance(&b.seen, position{r.Rev, r.Stamp})
		records = append(records, r)
	}
	return records, nil
}

// parseRecord decodes the first length names and values of an entry of the log.
func parseRecord(entry any, length int) (r store.Record, err error) {
	var entryID string

	// Each nil skips the name of a field.
	fields := items{
		nil, &r.ID,
		nil, &r.Stamp,
		nil, &r.Author,
		nil, &r.Message,
		nil, &r.StoredChanges,
	}
	if err := decode(entry, items{&entryID, fields[:length]}); err != nil {
		return r, err
	}

	// The entry of revision N has the ID N-0.
	rev, _, _ := strings.Cut(entryID, "-")
	r.Rev = engine.Rev(store.Number(rev))
	r.Changes, err = store.DecodeChanges(r.Rev, r.StoredChanges)
	return r, err
}

// Wait implements store.Backend. It waits up to waitTime for a commit with a revision greater than
// after. It also returns nil if none has arrived.
func (b *backend) Wait(ctx context.Context, after engine.Rev) error {
	command := []any{"XREAD", "COUNT", 1, "BLOCK", waitTime.Milliseconds(), "STREAMS", b.keys[logKey], after}

	// A blocking read would hold up a shared pipeline, so it gets a pipeline, and thus a
	// connection, of its own.
	_, err := b.doAll(ctx, new(pipeline), nil, command)
	return err
}

// Trim implements store.Backend. It removes the commits before revision first, and the keys that
// were deleted or have expired by the time expired, unless they were written after that revision.
// It works in batches, because a script blocks all other clients.
//
// Trim removes nothing and returns nil if now, the client's time, is over a minute ahead of the
// server's. It does the same if first is beyond the server's newest revision, as after a loss of
// commits, or if the server has evicted the set of keys.
func (b *backend) Trim(ctx context.Context, first engine.Rev, expired, now time.Time) error {
	for {
		answer, err := b.run(ctx, "trim", first, max(expired.UnixMilli(), 0), now.UnixMilli())
		if err != nil || answer != trimHasMore {
			return err
		}
	}
}

// Rewrite implements store.Backend. It replaces the changes of some commits. A stream entry cannot
// be edited, so rewrite.lua copies the whole log to a temporary key, and renames the copy.
func (b *backend) Rewrite(ctx context.Context, records []store.Record) error {
	var args []any
	for _, r := range records {
		storedHash := fmt.Sprintf("%x", sha1.Sum([]byte(r.StoredChanges)))
		args = append(args, fmt.Sprintf("%d-0", r.Rev), storedHash, store.EncodeChanges(r.Changes))
	}
	_, err := b.do(ctx, script("rewrite", []string{b.keys[logKey], b.keys[logKey] + ":new"}, args...)...)
	return err
}
