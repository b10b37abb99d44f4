package redis

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"kvsh/engine"
	"kvsh/engine/remote/store"
	"kvsh/scripts/redistest"
	"kvsh/scripts/storetest"
)

const appHead = "kvsh:{app}:head"

// A farBackend lets a rival commit before each try, unless the transaction has a turn.
type farBackend struct {
	store.Backend
	rival        func()
	age          time.Duration // of each transaction
	tries, turns int
}

func (b *farBackend) Commit(ctx context.Context, t *store.Transaction) (store.Answer, error) {
	b.tries++
	if b.tries > 10 {
		return store.Answer{}, errors.New("too many tries")
	}
	t.Begin = time.Now().Add(-b.age)
	earlier := t.Turn
	if earlier == nil {
		b.rival()
	}
	a, err := b.Backend.Commit(ctx, t)
	if t.Turn != earlier {
		b.turns++
	}
	return a, err
}

// Beside a writer that is always faster, a commit takes a few tries. It leaves no turn behind, even if it gives up.
func TestBesideAFasterWriter(t *testing.T) {
	t.Parallel()
	server := redistest.Start(t, "--appendfsync", "no")
	near := open(t, server, "app", store.Options{})
	named := func(tx engine.Tx) error { return storetest.Replace(tx, append(storetest.Keys("a", 200), "z")...) }
	scan := func(tx engine.Tx) error {
		_, err := tx.Count(engine.Range{Match: func(key []byte) bool { return string(key) != "hits" }})
		return errors.Join(err, tx.Delete("z"))
	}
	busy := func(tx engine.Tx) error { return storetest.Replace(tx, "hits") }
	hasTried := false
	once := func(tx engine.Tx) error {
		if hasTried {
			return nil
		}
		hasTried = true
		return busy(tx)
	}
	for name, c := range map[string]struct {
		fn                    func(engine.Tx) error
		age                   time.Duration
		tries, turns, notices int
	}{
		"keys by name": {named, 0, 1, 0, 0},
		"a scan":       {scan, 0, 3, 1, 0},
		"a slow scan":  {scan, time.Minute, 2, 1, 1},
		"the busy key": {busy, time.Minute, 2, 1, 1},
		"giving up":    {once, time.Minute, 1, 1, 1},
	} {
		far := &farBackend{Backend: openBackend(t, server.Addr()), age: c.age, rival: func() { storetest.Set(t, near, "hits", 1) }}
		notices := 0
		err := store.New(far, store.Options{Notice: func(engine.Notice) { notices++ }}).Update(t.Context(), c.fn)
		if got, want := [3]int{far.tries, far.turns, notices}, [3]int{c.tries, c.turns, c.notices}; err != nil || got != want {
			t.Errorf("%s: Update() = %v with %v tries, turns and notices, want %v", name, err, got, want)
		}
		if turn := server.Ask("hget", appHead, turnField); turn != "" {
			t.Errorf("%s: the turn %q is left", name, turn)
		}
		if mayAsk := far.Backend.(*backend).turns.mayAsk(); mayAsk == (name == "giving up") {
			t.Errorf("%s: mayAsk() = %v afterwards", name, mayAsk)
		}
	}
}

// A turn holds others up only at its revision, only for its time on the server's clock, and only if they can read that clock.
func TestWhoWaitsForATurn(t *testing.T) {
	t.Parallel()
	server := redistest.Start(t, "--user", "clockless", "on", ">PASSWORD", "~*", "+@all", "-time")
	storetest.Set(t, open(t, server, "app", store.Options{}), "a", 1)
	for name, c := range map[string]struct {
		user         string
		age          time.Duration
		laterCommits engine.Rev
		want         int
	}{
		"running":            {want: statusWaiting},
		"expired":            {age: 2 * time.Hour, want: statusCommitted},
		"the clock set back": {age: -time.Hour, want: statusCommitted},
		"of an old revision": {laterCommits: 1, want: statusCommitted},
		"without TIME":       {user: "clockless@", want: statusCommitted},
	} {
		b := openBackend(t, c.user+server.Addr())
		head, err := b.Head(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		server.Ask("hset", appHead, turnField, fmt.Sprint(time.Now().Add(-c.age).UnixMilli(), head.Newest-c.laterCommits, " other"))
		wrongTime := time.Now().AddDate(1, 0, 0)
		command := b.commitCommand(&store.Transaction{Contest: new(store.Contest), ID: name, Since: head.Newest, SinceStamp: head.Stamp, Now: wrongTime}, 0)
		command[1+len(b.keys)+10] = time.Hour.Milliseconds() // ARGV[10] makes a turn outlast the test.
		answer, err := b.do(t.Context(), command...)
		if v, _ := parseVerdict(answer); err != nil || v.status != c.want {
			t.Errorf("%s: the script returns %v, %v, want status %d", name, answer, err, c.want)
		}
	}
}

// A writer outlasts the turn of a dead client, and does not send its commit again and again meanwhile.
func TestWaitByReading(t *testing.T) {
	t.Parallel()
	server := redistest.Start(t)
	dies := func() { server.Ask("hsetnx", appHead, turnField, fmt.Sprint(time.Now().UnixMilli(), " 0 dead")) }
	b := &farBackend{Backend: openBackend(t, server.Addr()), rival: dies}
	storetest.Set(t, store.New(b, store.Options{}), "a", 1)
	if b.tries > 3 || strings.Contains(server.Ask("hkeys", appHead), turnField) {
		t.Errorf("%d tries, and the head has %q", b.tries, server.Ask("hkeys", appHead))
	}
}

func TestRestAfterUnusedTurns(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var budget turnBudget
		for range 2 {
			for _, want := range []time.Duration{10, 20, 40, 80, 120, 120} {
				budget.recordGrant()
				turnEnd := time.Now().Add(turnTime)
				for !budget.mayAsk() {
					time.Sleep(time.Second)
				}
				if rest := time.Since(turnEnd); rest != want*time.Second {
					t.Errorf("the client rests for %v, want %v", rest, want*time.Second)
				}
			}
			budget.recordUse()
		}
	})
}
