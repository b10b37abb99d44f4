package redis

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"strings"

	"kvsh/engine"
	"kvsh/engine/remote/store"
)

// This file reads the newest version of keys: the value or a tombstone, with its revision and
// expiry. The versions are in one hash, b.keys[dataKey], and a sorted set of the keys provides the
// order for scans. The head is the header of the database, with the first and the newest revision
// in its log.

// fewKeys is how many keys a Read with store.NeedFirst fetches without a script, and so without a
// limit on their size.
const fewKeys = 4

// Newest implements store.Backend.
func (b *backend) Newest(ctx context.Context, keys []string) (all []engine.Entry, err error) {
	answer, err := b.do(ctx, b.versionsCommand(keys)...)
	if err != nil {
		return nil, err
	}
	return parseVersions(keys, answer)
}

// Read implements store.Backend. It returns the head and the versions of keys.
//
// With store.NeedFirst, it may leave out the last keys. Redis builds a whole answer in its own
// memory, so for many keys a script then limits the size of the answer. A user who may not run
// scripts gets fewKeys keys instead.
func (b *backend) Read(ctx context.Context, keys []string, need store.Need) (store.Head, []engine.Entry, error) {
	if need == store.NeedAll || len(keys) <= fewKeys {
		return b.readAll(ctx, keys)
	}

	if !b.lacksScripts.Load() {
		h, first, err := b.readFirst(ctx, keys)
		if !isScriptForbidden(err) {
			return h, first, err
		}
		b.lacksScripts.Store(true)
	}
	return b.readAll(ctx, keys[:fewKeys])
}

// isScriptForbidden reports whether the user's permissions forbid a script, or the server has
// disabled scripts with rename-command.
func isScriptForbidden(err error) bool {
	if err == nil {
		return false
	}
	return errors.Is(err, engine.ErrReadOnly) || strings.Contains(err.Error(), "ERR unknown command")
}

// readFirst runs read.lua, which returns the head and about 1 MiB of versions.
func (b *backend) readFirst(ctx context.Context, keys []string) (store.Head, []engine.Entry, error) {
	command := script("read", []string{b.keys[dataKey], b.keys[headKey]})
	for _, key := range keys {
		command = append(command, key)
	}
	answer, err := b.do(ctx, command...)
	if err != nil {
		return store.Head{}, nil, err
	}

	var headAnswer any
	var versions []any
	if err := decode(answer, items{&headAnswer, &versions}); err != nil {
		return store.Head{}, nil, err
	}
	h, err := b.parseHead(headAnswer)
	if err != nil {
		return store.Head{}, nil, err
	}

	// The script returns at least minVersions. parseVersions rejects a shorter answer as malformed.
	const minVersions = 2
	count := min(max(len(versions), minVersions), len(keys))
	entries, err := parseVersions(keys[:count], versions)
	return h, entries, err
}

// readAll is Read without a script. Its commands are not atomic, so it reads the start of the log
// again after the versions, in case a trim has come between.
func (b *backend) readAll(ctx context.Context, keys []string) (store.Head, []engine.Entry, error) {
	logStartCommand := []any{"HMGET", b.keys[headKey], "first"}
	answers, err := b.doAll(ctx, &b.shared, nil, b.headCommand(), b.versionsCommand(keys), logStartCommand)
	if err != nil {
		return store.Head{}, nil, err
	}
	headAnswer, versionsAnswer, logStartAnswer := answers[0], answers[1], answers[2]

	h, err := b.parseHead(headAnswer)
	if err != nil {
		return store.Head{}, nil, err
	}
	var logStart engine.Rev
	if err := decode(logStartAnswer, items{&logStart}); err != nil {
		return h, nil, err
	}
	h.First = max(h.First, logStart)

	entries, err := parseVersions(keys, versionsAnswer)
	return h, entries, err
}

// versionsCommand returns the command whose answer parseVersions decodes.
func (b *backend) versionsCommand(keys []string) []any {
	words := []any{"HMGET", b.keys[dataKey]}
	for _, key := range keys {
		words = append(words, key)
	}
	return words
}

// parseVersions decodes the versions of some keys, as commit.lua writes them. The answer has nil
// for a key without a version.
func parseVersions(keys []string, answer any) ([]engine.Entry, error) {
	var texts []any
	if err := cmp.Or(decode(answer, &texts), checkLength(answer, len(keys))); err != nil {
		return nil, err
	}

	all := make([]engine.Entry, len(keys))
	for i := range all {
		text, isText := texts[i].(string)
		if !isText && texts[i] != nil {
			return nil, store.MalformedAnswer("a version is not text")
		}
		e, err := store.ParseVersion(keys[i], text)
		if err != nil {
			return nil, err
		}
		all[i] = e
	}
	return all, nil
}

// Scan implements store.Backend. A page ends after s.Limit keys or about 1 MiB of versions.
func (b *backend) Scan(ctx context.Context, s store.Scan) (store.Page, error) {
	answer, err := b.run(ctx, "scan", scanArguments(s)...)
	if err != nil {
		return store.Page{}, err
	}

	var (
		newest   engine.Rev
		keys     []string
		versions any
		keysLeft uint64
	)
	if err := decode(answer, items{&newest, &keys, &versions, &keysLeft}); err != nil {
		return store.Page{}, err
	}
	entries, err := parseVersions(keys, versions)
	return store.Page{Newest: newest, Entries: entries, Left: int(keysLeft)}, err
}

// scanArguments returns the arguments of scan.lua.
func scanArguments(s store.Scan) []any {
	// In Redis, "[" marks an inclusive bound and "(" an exclusive one. The lower bound skips the
	// empty key, which commit.lua uses as a placeholder.
	lower := "[" + max(s.From, "\x00")
	upper := "(" + s.To
	keysOnly := 0
	if s.KeysOnly {
		keysOnly = 1
	}

	if s.Reverse {
		return []any{"ZREVRANGEBYLEX", upper, lower, s.Limit, keysOnly}
	}
	return []any{"ZRANGEBYLEX", lower, upper, s.Limit, keysOnly}
}

// Tombstones implements store.Backend. It reads all tombstones, and filters them by the span.
func (b *backend) Tombstones(ctx context.Context, s store.Span) ([]engine.Entry, error) {
	// A Redis cursor returns to its initial value when the iteration is complete.
	const initialCursor = "0"

	var tombstones []engine.Entry
	cursor := initialCursor
	for {
		answer, err := b.run(ctx, "tombstones", cursor)
		if err != nil {
			return nil, err
		}
		var pairs []any
		if err := decode(answer, items{&cursor, &pairs}); err != nil {
			return nil, err
		}

		tombstones, err = appendInSpan(tombstones, pairs, s)
		if err != nil {
			return nil, err
		}
		if cursor == initialCursor {
			return tombstones, nil
		}
	}
}

// appendInSpan decodes a list of alternating keys and versions, and appends the entries in a span.
func appendInSpan(entries []engine.Entry, pairs []any, s store.Span) ([]engine.Entry, error) {
	for pair := range slices.Chunk(pairs, 2) {
		var key, version string
		if err := decode(pair, items{&key, &version}); err != nil {
			return nil, err
		}
		if key < s.From || key >= s.To {
			continue
		}

		e, err := store.ParseVersion(key, version)
		if err != nil {
			return nil, err
		}
		entries = append(entries, e)
	}
	return entries, nil
}
