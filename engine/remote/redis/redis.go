// Package redis keeps databases in a Redis or Valkey server. A database with the name app has these
// keys:
//
//	kvsh:{app}:data       hash: the newest version of each key, including tombstones
//	kvsh:{app}:keys       sorted set: the keys that are not deleted, in byte order
//	kvsh:{app}:gone       sorted set: the time at which a key was deleted or expires
//	kvsh:{app}:log        stream: the transactions, with the old and new versions of their keys
//	kvsh:{app}:head       hash: the header of the database
//	kvsh:{app}:lock:NAME  string: the holder of a lock
//
// A version consists of the revision, the stamp in two parts, the expiry, the size and the value.
// The head has the newest revision and its stamp, the start of the log, the settings, the holder
// and expiry of each lock, the writer that may commit next (see turn.go), and the fields that
// detect an eviction (see prelude.lua).
//
// Because of the braces, a Redis cluster keeps all keys of a database on one machine.
//
// Why not go-redis? By default it sends a command again after a lost answer, even if the command is
// not idempotent. After a redirect, it cannot send a commit and its WAIT on one connection, which
// acks=N needs. Canceling a context does not interrupt its reads. With all of that switched off, it
// would only replace the wire encoding, at the cost of 3 MB and one more round trip in each
// process.
//
// Other programs should not use this package.
package redis

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"strings"
	"sync/atomic"
	"time"

	"kvsh/engine"
	"kvsh/engine/remote/store"
	"kvsh/engine/setting"
)

// waitTime is how long the server may block while it waits for a transaction or for replicas. It
// must be less than answerTime, or the connection would time out first.
const waitTime = 5 * time.Second

// These are the default ports.
const (
	serverPort   = "6379"
	sentinelPort = "26379"
)

// These are the indexes of backend.keys. The scripts expect the keys in this order.
const (
	dataKey = iota
	keysKey
	goneKey
	logKey
	headKey
)

// A backend is a database. It implements store.Backend.
type backend struct {
	client
	url   string   // as it was passed to Open
	keys  []string // the names of the database's keys in Redis
	turns turnBudget

	allowsLoss   bool        // the address has the option loss=allow
	lacksScripts atomic.Bool // the user may not run read.lua

	// These fields track the transactions that the server should have, so that their loss in a
	// failover or a restart is noticed (rollback.go). client.mu guards them.
	seen       position // the newest that this client has committed, or read in the head or log
	safe       position // the newest commit of this client that enough replicas have
	awaited    position // the latest transaction that Confirm has waited for
	isReplaced bool     // the server has lost transactions, so the backend is of no further use
}

var (
	_ store.Backend        = (*backend)(nil)
	_ store.Confirmer      = (*backend)(nil)
	_ store.FirstLocker    = (*backend)(nil)
	_ store.Indexer        = (*backend)(nil)
	_ store.SettingSwapper = (*backend)(nil)
)

// Open returns the database at redis://[USER@]HOST[:PORT][,HOST[:PORT]...]/NAME, or rediss:// for
// TLS. It does not connect yet.
//
// The option acks=N in an address means that a commit or a lock counts only when N replicas have
// it (acks.go). With sentinel=MASTER the hosts are sentinels. With loss=allow, or its synonym
// eviction=allow, the database may be created on a server that can lose writes (loss.go).
func Open(address string, c store.Connection) (store.Backend, error) {
	a, err := ParseAddress(address)
	if err != nil {
		return nil, err
	}

	b := &backend{url: address, Connection: c, username: a.User, hosts: a.Hosts, told: map[string]bool{}}
	b.checkConn = b.detectRollback
	if a.Scheme == "rediss" {
		b.secure, err = store.Certificates()
		if err != nil {
			return nil, err
		}
	}

	if strings.ContainsAny(a.Name, "{}") {
		return nil, invalidAddress(address, "a database name cannot contain braces")
	}
	for _, part := range []string{"data", "keys", "gone", "log", "head"} {
		b.keys = append(b.keys, "kvsh:{"+a.Name+"}:"+part)
	}

	if a.Options.Has("acks") {
		b.urlAcks, err = setting.ParseAcks(a.Options.Get("acks"))
		if err != nil || b.urlAcks == 0 {
			return nil, invalidAddress(address, "acks must be a number of replicas")
		}
	}
	for _, option := range []string{"loss", "eviction"} {
		if !a.Options.Has(option) {
			continue
		}
		if a.Options.Get(option) != "allow" {
			return nil, invalidAddress(address, "the only value of "+option+" is allow")
		}
		b.allowsLoss = true
	}
	if a.Options.Has("sentinel") {
		b.masterName = a.Options.Get("sentinel")
		if b.masterName == "" {
			return nil, invalidAddress(address, "sentinel must be the name of a master")
		}
	}
	return b, nil
}

// ParseAddress parses an address that Open accepts. The default port depends on whether its hosts
// are sentinels.
func ParseAddress(address string) (*store.Address, error) {
	options := []string{"acks", "eviction", "loss", "sentinel"}
	a, err := store.ParseAddress(address, serverPort, options...)
	if err != nil || !a.Options.Has("sentinel") {
		return a, err
	}
	return store.ParseAddress(address, sentinelPort, options...)
}

func invalidAddress(address, reason string) error {
	return &store.Error{Text: address + ": " + reason, Class: engine.ErrInvalid}
}

// run runs the script NAME.lua on the keys of the database.
func (b *backend) run(ctx context.Context, name string, args ...any) (any, error) {
	return b.do(ctx, script(name, b.keys, args...)...)
}

// Head implements store.Backend. It returns the header of the database.
func (b *backend) Head(ctx context.Context) (store.Head, error) {
	answer, err := b.do(ctx, b.headCommand()...)
	if errors.Is(err, store.ErrAgain) {
		// The server has lost unacknowledged commits. A transaction that begins with this call has
		// read none of them, and can simply ask again.
		answer, err = b.do(ctx, b.headCommand()...)
	}
	if err != nil {
		return store.Head{}, err
	}
	return b.parseHead(answer)
}

// headCommand returns the command whose answer parseHead decodes.
func (b *backend) headCommand() []any {
	return []any{"HMGET", b.keys[headKey], "rev", "first", "trimmed", "id", setting.Acks, "hi", "lo"}
}

// headFields is the number of fields that headCommand reads.
const headFields = 7

// parseHead decodes the head, remembers its summary, and records its newest transaction as seen.
func (b *backend) parseHead(answer any) (store.Head, error) {
	if list, ok := answer.([]any); !ok || len(list) != headFields {
		return store.Head{}, &store.Error{Text: b.hosts[0] + " is no Redis server", Class: engine.ErrUnavailable}
	}

	var h store.Head
	var trimmedMillis, acks uint64
	numbers := items{&h.Newest, &h.First, &trimmedMillis, &h.ID, &acks}
	if err := decode(answer, numbers); err != nil {
		return store.Head{}, err
	}
	h.Trimmed = time.UnixMilli(int64(trimmedMillis))

	// Only a database with a commit has a stamp and a log. Until a trim, the log begins at 1.
	if h.Newest > 0 {
		var stampHigh, stampLow string
		if err := decode(answer, append(numbers, &stampHigh, &stampLow)); err != nil {
			return store.Head{}, err
		}
		h.Stamp = store.DecodeStamp(stampHigh, stampLow)
		h.First = cmp.Or(h.First, 1)
		b.tellOfEviction()
	}

	b.rememberHead(headSummary{wasRead: true, exists: h.Newest > 0, acks: int(acks)})
	b.advance(&b.seen, position{h.Newest, h.Stamp})
	return h, nil
}

// ID implements store.Backend.
func (b *backend) ID(ctx context.Context) (uint64, error) {
	// Store a random, nonzero ID, unless the database has one.
	if _, err := b.do(ctx, "HSETNX", b.keys[headKey], "id", rand.Uint64()|1); err != nil {
		return 0, err
	}
	h, err := b.Head(ctx)
	return h.ID, err
}

// awaitReplicas waits until enough replicas have the writes of a connection. If too few have them,
// the error has the given class, and includes done, a phrase such as "committed it".
func (b *backend) awaitReplicas(cn *conn, done string, class error) error {
	acks := b.acks()
	answer, err := cn.wait(acks, waitTime)
	if err != nil {
		// Use %v and not %w. The write has been made, and a wrapped error reply would make the
		// client conclude that the server has not executed the command.
		return fmt.Errorf("waiting for replicas: %v", err)
	}

	var replicas uint64
	if err := decode(answer, &replicas); err != nil {
		return err
	}
	if replicas < uint64(acks) {
		text := fmt.Sprintf("%s has %s, but only %d of %d replicas have it", cn.addr, done, replicas, acks)
		return &store.Error{Text: text, Class: class}
	}
	return nil
}

// HasForeignKey implements store.Backend. It asks only the server that has the database. It avoids
// do, which would take a cluster's redirect for this key to mean that the database has moved.
func (b *backend) HasForeignKey(ctx context.Context, key string) (found bool, err error) {
	cn, err := b.acquire(ctx, store.Patience)
	if err != nil {
		return false, err
	}
	stopWatching := context.AfterFunc(ctx, func() { cn.Close() })
	answer, err := cn.call([]any{"EXISTS", key})
	isOpen := stopWatching()
	b.release(cn, isOpen && !cn.isBroken)
	if err != nil {
		return false, explain(cn.addr, err)
	}

	var n uint64
	err = decode(answer, &n)
	return n > 0, err
}

// Setting implements store.Backend. A setting is a field of the head.
func (b *backend) Setting(ctx context.Context, name string) (string, error) {
	answer, err := b.do(ctx, "HGET", b.keys[headKey], name)
	value, _ := answer.(string)
	return value, err
}

// SetSetting implements store.Backend.
func (b *backend) SetSetting(ctx context.Context, name, value string) error {
	_, err := b.do(ctx, script("setting", []string{b.keys[headKey]}, name, value)...)
	return err
}

// SwapSetting implements store.SettingSwapper.
func (b *backend) SwapSetting(ctx context.Context, name, old, value string) error {
	_, err := b.do(ctx, script("setting", []string{b.keys[headKey]}, name, value, old)...)
	return err
}
