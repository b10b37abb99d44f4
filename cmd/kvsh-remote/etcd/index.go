package etcd

import (
	"context"
	"fmt"
	"time"

	"kvsh/cmd/kvsh-remote/store"
	"kvsh/engine"
)

// CountLive implements store.Indexer. The index of expiries also has the deleted keys. So if a key may have expired, a second call
// fetches the names that tell them apart.
func (b *backend) CountLive(ctx context.Context, s store.Span, now time.Time, limit int) (int64, engine.Rev, error) {
	const heads, stored, ended, deleted, allEnding, allDeleted = 0, 1, 2, 3, 4, 5
	ask := func(names int) (outcome, error) {
		return b.txn(ctx, nil, []operation{
			heads:      b.readHead(),
			stored:     read(b.prefix+"d"+s.From, b.prefix+"d"+s.To).keysOnly().limit(1),
			ended:      read(b.prefix+"g", b.goneAfter(now)).keysOnly().limit(names),
			deleted:    read(b.prefix+"x"+s.From, b.prefix+"x"+s.To).keysOnly().limit(names),
			allEnding:  read(b.prefix+"g", b.prefix+"h").keysOnly().limit(1),
			allDeleted: read(b.prefix+"x", b.prefix+"y").keysOnly().limit(1),
		}...)
	}
	isAffordable := func(r outcome) bool { return r.count[ended]+r.count[deleted] <= uint64(limit) }
	r, err := ask(1)
	if err != nil {
		return 0, 0, err
	}
	hasTTLs := r.count[allEnding] != r.count[allDeleted]
	if !hasTTLs || r.count[ended] == 0 {
		return int64(r.count[stored]), b.parseHead(r.found[heads]).Newest, nil
	}
	if isAffordable(r) {
		if r, err = ask(limit); err != nil {
			return 0, 0, err
		}
	}
	if !isAffordable(r) {
		return 0, 0, engine.ErrUnsupported
	}
	expired := make(map[string]bool)
	for _, p := range r.found[ended] {
		key := b.goneKey(p)
		if s.From <= key && key < s.To {
			expired[key] = true
		}
	}
	for _, p := range r.found[deleted] {
		delete(expired, p.key[len(b.prefix)+1:])
	}
	return int64(r.count[stored]) - int64(len(expired)), b.parseHead(r.found[heads]).Newest, nil
}

// Ended implements store.Indexer.
func (b *backend) Ended(ctx context.Context, after, upTo time.Time, limit int) (keys []string, _ engine.Rev, _ error) {
	r, err := b.txn(ctx, nil, b.readHead(), read(b.goneAfter(after), b.goneAfter(upTo)).keysOnly().limit(limit))
	if err != nil {
		return nil, 0, err
	}
	if r.count[1] > uint64(limit) {
		return nil, 0, engine.ErrUnsupported
	}
	for _, p := range r.found[1] {
		keys = append(keys, b.goneKey(p))
	}
	return keys, b.parseHead(r.found[0]).Newest, nil
}

// goneAfter returns where the entries after a time begin in the index of expiries.
func (b *backend) goneAfter(t time.Time) string {
	return fmt.Sprintf("%sg%016x", b.prefix, t.UnixMilli()+1)
}

// goneKey returns the key that an entry of the index of expiries is about, or "" if the entry is malformed.
func (b *backend) goneKey(p pair) string {
	const timeDigits = 16
	return p.key[min(len(b.prefix)+len("g")+timeDigits, len(p.key)):]
}
