// Package etcd keeps databases in etcd, which replicates each commit to a majority of its machines.
// It implements store.Backend, on which package store builds transactions. keys.go lists the keys
// of a database, and commit.go explains the commit protocol.
//
// Two kinds of revision occur here. An engine.Rev numbers the commits of one kvsh database. A
// revision of etcd, a plain uint64, numbers the writes to the whole cluster, and serves for
// compare-and-swap and for watches.
//
// Why not etcd's own client, clientv3? It never repeats a transaction that was sent, so our own
// retry loop would stay. gRPC waits for the settings of the server before the first request, which
// is one more round trip in each process. Its errors are texts, and it waits before it connects
// again. It makes the program 8 MB larger, and each command needs twice the CPU time.
//
// Other programs should not use this package.
package etcd

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"math/rand/v2"
	"net/url"
	"strings"
	"sync/atomic"
	"time"

	"kvsh/engine"
	"kvsh/engine/remote/store"
)

const (
	waitTime = 5 * time.Second       // how long a Wait takes if nothing happens
	pause    = 20 * time.Millisecond // the delay after a failed watch, or between polls of a turn
)

const defaultPort = "2379"

// A backend is a database. It implements store.Backend.
type backend struct {
	*client
	prefix string // begins all of the database's keys in etcd
	name   string // identifies this client to the other writers

	// etcd cannot limit an answer in bytes, so reads go by the sizes of earlier answers.
	pageSizer    pageSizer
	versionBytes atomic.Int64 // the average size of the versions that were prefetched last

	// committing admits one commit of this process at a time. Of several concurrent commits only one
	// would succeed, and the others would just delay all writers.
	committing store.Gate
}

var (
	_ store.Backend        = (*backend)(nil)
	_ store.FirstLocker    = (*backend)(nil)
	_ store.Gauge          = (*backend)(nil)
	_ store.Indexer        = (*backend)(nil)
	_ store.SettingSwapper = (*backend)(nil)
)

// ParseAddress parses an address that Open accepts.
func ParseAddress(address string) (*store.Address, error) {
	return store.ParseAddress(address, defaultPort)
}

// Open returns the database at etcd://[USER@]HOST[:PORT],HOST.../NAME, or etcds:// for TLS. It does
// not connect yet.
func Open(address string, c store.Connection) (store.Backend, error) {
	a, err := ParseAddress(address)
	if err != nil {
		return nil, err
	}

	var secure *tls.Config
	if a.Scheme == "etcds" {
		secure, err = store.Certificates("ETCDCTL_")
		if err != nil {
			return nil, err
		}
	}

	b := &backend{
		client:     newClient(a, c, secure),
		prefix:     "kvsh/" + url.PathEscape(a.Name) + "/",
		name:       fmt.Sprint(rand.Uint64()),
		committing: store.NewGate(),
	}
	b.pageSizer.init()
	return b, nil
}

// A head is the header of a database: its newest revision, the start of its log, and which writer
// may commit next. It is stored in the keys that begin with headKey.
type head struct {
	store.Head

	// modRevision is the revision of etcd that last wrote headKey.
	modRevision uint64

	// A writer that keeps losing to others can take the turn, the right to commit next. turnHolder
	// names that client, if any. lastTurn is the stamp of the latest commit that had a turn.
	turnHolder string
	lastTurn   engine.Stamp
}

func (h *head) isTurnTaken() bool { return h.turnHolder != "" }

// allowsEarlyTurn reports whether the database has had no turn for store.TurnGap. It compares
// stamps, the timestamps of commits, because etcd's API does not tell the time.
func (h *head) allowsEarlyTurn() bool {
	sinceLastTurn := h.Stamp.Time().Sub(h.lastTurn.Time()).Abs()
	return !h.isTurnTaken() && sinceLastTurn >= store.TurnGap
}

// readHead returns a read that stores the head in target.
func (b *backend) readHead(target *head) operation {
	return read(b.all(headKey)).then(func(r result) { *target = b.parseHead(r) })
}

// parseHead decodes the keys of the head that r contains. It ignores any other keys.
func (b *backend) parseHead(r result) (h head) {
	for _, p := range r.pairs {
		switch p.key[len(b.prefix):] {
		case headKey:
			rev, stamp := parseNumbers(p.value)
			h.Newest, h.Stamp = engine.Rev(rev), engine.Stamp(stamp)
			h.modRevision = p.modRevision
		case trimKey:
			rev, millis := parseNumbers(p.value)
			h.First, h.Trimmed = engine.Rev(rev), time.UnixMilli(int64(millis))
		case idKey:
			h.ID, _ = parseNumbers(p.value)
		case lastTurnKey:
			stamp, _ := parseNumbers(p.value)
			h.lastTurn = engine.Stamp(stamp)
		case turnKey:
			h.turnHolder = p.value
		}
	}

	// Without a recorded trim, the log begins with the first commit, if there is one.
	if h.First == 0 && h.Newest > 0 {
		h.First = 1
	}
	return h
}

// parseNumbers returns the first two numbers in a value. A missing number is 0.
func parseNumbers(value string) (first, second uint64) {
	fields := append(strings.Fields(value), "", "")
	return store.Number(fields[0]), store.Number(fields[1])
}

// Head implements store.Backend.
func (b *backend) Head(ctx context.Context) (store.Head, error) {
	h, _, err := b.Read(ctx, nil, store.NeedAll)
	return h, err
}

// logStart returns the first revision in the log. hasFirstCommit says whether revision 1 is still
// there.
//
// The result is normally h.First. But a trim of a full server cannot write trimKey, and removes it
// instead. h.First is then wrongly 1, and logStart has to read the log.
func (b *backend) logStart(ctx context.Context, h store.Head, hasFirstCommit bool) (engine.Rev, error) {
	if h.First != 1 || hasFirstCommit {
		return h.First, nil
	}
	records, err := b.Log(ctx, 1, h.Newest, false)
	if len(records) == 0 {
		return h.First, err
	}
	return records[0].Rev, err
}

// ID implements store.Backend. The first call on a database chooses the ID.
func (b *backend) ID(ctx context.Context) (uint64, error) {
	// Store a random, nonzero ID, unless the key exists.
	key := b.prefix + idKey
	candidate := rand.Uint64() | 1
	if _, err := b.txn(ctx, unchanged(key, 0), put(key, fmt.Sprint(candidate))); err != nil {
		return 0, err
	}

	stored, err := b.get(ctx, key)
	if err != nil {
		return 0, err
	}
	if stored.isEmpty() {
		return 0, errNoEtcd
	}
	return store.Number(stored.first().value), nil
}

// Newest implements store.Backend.
func (b *backend) Newest(ctx context.Context, keys []string) ([]engine.Entry, error) {
	_, all, err := b.Read(ctx, keys, store.NeedAll)
	return all, err
}

// Read implements store.Backend. It returns the head and the newest version of each key, but with
// store.NeedFirst it may leave out the last keys. Many keys take several calls, between which other
// clients may commit or trim.
func (b *backend) Read(ctx context.Context, keys []string, need store.Need) (store.Head, []engine.Entry, error) {
	var firstCommit result
	readFirstCommit := read(b.logKey(1), "").keysOnly().into(&firstCommit)
	r, err := b.readVersions(ctx, keys, need, readFirstCommit)
	if err != nil {
		return store.Head{}, nil, err
	}
	entries := make([]engine.Entry, len(r.texts))

	// Combine the two heads. Newest comes from before the versions were read, so that they are at
	// least as new. First comes from afterwards, so that it shows whether a trim may have removed a
	// key.
	h := r.after.Head
	h.Newest, h.Stamp = r.before.Newest, r.before.Stamp
	h.First, err = b.logStart(ctx, r.after.Head, !firstCommit.isEmpty())
	if err != nil {
		return h, entries, err
	}

	for i, text := range r.texts {
		entries[i], err = store.ParseVersion(keys[i], text)
		if err != nil {
			return h, entries, err
		}
	}
	return h, entries, nil
}

// HasForeignKey implements store.Backend. It looks up key as it is, without the database's prefix.
func (b *backend) HasForeignKey(ctx context.Context, key string) (found bool, err error) {
	stored, err := b.get(ctx, key)
	return !stored.isEmpty(), err
}

// Setting implements store.Backend.
func (b *backend) Setting(ctx context.Context, name string) (string, error) {
	stored, err := b.get(ctx, b.prefix+settingPrefix+name)
	return stored.first().value, err
}

// SetSetting implements store.Backend.
func (b *backend) SetSetting(ctx context.Context, name, value string) error {
	key := b.prefix + settingPrefix + name
	_, err := b.txn(ctx, nil, put(key, value))
	if errors.Is(err, store.ErrFull) {
		return b.resolveFull(ctx, err, key, func(stored string) bool { return stored == value })
	}
	return err
}

// SwapSetting implements store.SettingSwapper. If the setting does not have the value old, or
// changes during the call, SwapSetting does nothing and returns nil.
func (b *backend) SwapSetting(ctx context.Context, name, old, value string) error {
	key := b.prefix + settingPrefix + name
	stored, err := b.get(ctx, key)
	if err != nil {
		return err
	}
	current := stored.first()
	if current.value != old {
		return nil
	}
	_, err = b.txn(ctx, unchanged(key, current.modRevision), put(key, value))
	return err
}

// Lock implements store.Backend.
func (b *backend) Lock(ctx context.Context, name, holder string, d time.Duration) (other string, err error) {
	return b.lock(ctx, b.prefix+lockPrefix+name, holder, d)
}

// lock takes or renews the lock in a key for the time d, or frees it if d is 0. If the lock has
// another holder, lock returns that holder instead.
func (b *backend) lock(ctx context.Context, key, holder string, d time.Duration) (other string, err error) {
	for {
		stored, err := b.get(ctx, key)
		if err != nil {
			return "", err
		}
		seen := stored.first()
		if seen.value != "" && seen.value != holder {
			return seen.value, nil
		}

		write := remove(key, "")
		if d > 0 {
			lease, err := b.grantLease(ctx, uint64(d.Seconds()))
			if err != nil {
				return "", err
			}
			// etcd removes the key when the lease ends.
			write = put(key, holder).lease(lease)
		}

		// If the key has changed since it was read, start again.
		r, err := b.txn(ctx, unchanged(key, seen.modRevision), write)
		if err != nil || r.succeeded {
			return "", err
		}
	}
}
