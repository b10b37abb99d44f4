package syncer

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"testing"

	"kvsh/engine"
	"kvsh/scripts/search"
)

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// valuesOf returns the values in the default column family.
func valuesOf(t *testing.T, s engine.Store) map[string]string {
	t.Helper()
	values := map[string]string{}
	must(t, s.View(t.Context(), func(tx engine.Tx) error {
		for e, err := range tx.Scan(engine.Range{}) {
			if err != nil {
				return err
			}
			values[e.Key] = string(e.Value)
		}
		return nil
	}))
	return values
}

// runRound runs one round between two ends. The second one is behind the wire.
func runRound(t *testing.T, first, second end) {
	t.Helper()
	x := exchange{ends: [2]end{first, overWire(second)}}
	must(t, x.run(t.Context()))
}

// meddledEnd returns an end that calls meddle before each of its transactions.
func meddledEnd(db DB, meddle func()) end {
	return &storeEnd{Store: busyStore{db, func() error { meddle(); return nil }}}
}

// If all writes go to one copy, the others show only states that this copy really had. That holds even if writes and other syncs
// happen between the transactions of a round.
func TestCopyGetsOnlyRealStates(t *testing.T) {
	search.Rounds(t, 24, func(t *testing.T, r *rand.Rand) {
		all := authoredStores(t, "source", "first", "second")
		source, real := all[0], []map[string]string{{}}
		write := func() {
			must(t, source.Update(t.Context(), func(tx engine.Tx) (err error) {
				for _, n := range r.Perm(12)[:2] {
					w := engine.Write{Key: strconv.Itoa(n), Value: fmt.Append(nil, "v", r.Uint32()), Delete: r.IntN(4) == 0}
					if n == 0 {
						w.Key = strings.Repeat("k", engine.MaxKeySize)
					}
					err = errors.Join(err, w.Apply(tx))
				}
				return err
			}))
			real = append(real, valuesOf(t, source))
		}
		check := func() {
			for _, db := range all[1:] {
				got := valuesOf(t, db)
				if !slices.ContainsFunc(real, func(state map[string]string) bool { return maps.Equal(state, got) }) {
					t.Fatalf("a copy has %.12q, which the source never had", got)
				}
			}
		}
		meddle := func() {
			check()
			switch r.IntN(8) {
			case 0:
				pair := r.Perm(3)
				syncOnce(t, all[pair[0]], all[pair[1]])
			case 1, 2, 3:
				write()
			}
		}
		for range 6 {
			pair := r.Perm(3)
			runRound(t, meddledEnd(all[pair[0]], meddle), meddledEnd(all[pair[1]], meddle))
			check()
		}
		for _, db := range all[1:] {
			syncOnce(t, source, db)
			if got, want := valuesOf(t, db), valuesOf(t, source); !maps.Equal(got, want) {
				t.Errorf("in the end a copy has %.12q, want %.12q", got, want)
			}
			wantConflicts(t, db)
		}
	})
}

// Three copies and a hub write and sync between the transactions of another sync. Every round delivers the writes that were made
// before it, the last write wins everywhere, and no write loses unseen without a record.
func TestWritesAndSyncsDuringARound(t *testing.T) {
	search.Rounds(t, 60, func(t *testing.T, r *rand.Rand) {
		race := &race{
			t: t, r: r, copies: authoredStores(t, "hub", "ada", "bob", "eve"), usesHub: r.IntN(3) > 0, sharesKeys: r.IntN(4) > 0,
			latest: map[string]string{}, replaced: map[string]bool{},
		}
		for range 6 {
			race.round()
		}
		for i := range 6 {
			syncOnce(t, race.copies[1+i%3], race.copies[0])
		}
		race.audit()
	})
}

// A race is one run of TestWritesAndSyncsDuringARound. Its values are unique, and sort in the order in which they were written.
type race struct {
	t          *testing.T
	r          *rand.Rand
	copies     []DB // the first is the hub
	usesHub    bool // otherwise any two copies sync
	sharesKeys bool // otherwise each key has one writer, so every conflict is false

	written  []string
	latest   map[string]string // by key
	replaced map[string]bool   // the values that a writer has seen and overwritten
}

func (c *race) write(i int) {
	key, value := strconv.Itoa(c.r.IntN(3)), fmt.Sprintf("v%04d", len(c.written))
	if !c.sharesKeys {
		key += fmt.Sprint(" of ", i)
	}
	c.replaced[valuesOf(c.t, c.copies[i])[key]] = true
	setValue(c.t, c.copies[i], key, value)
	c.written, c.latest[key] = append(c.written, value), value
}

func (c *race) pair() (a, b int) {
	if c.usesHub {
		return 1 + c.r.IntN(3), 0
	}
	order := c.r.Perm(4)
	return order[0], order[1]
}

func (c *race) round() {
	a, b := c.pair()
	meddle := func() {
		switch n := c.r.IntN(16); {
		case n < 3:
			c.write([]int{a, b, c.r.IntN(4)}[n])
		case n == 3:
			i, j := c.pair()
			syncOnce(c.t, c.copies[i], c.copies[j])
		}
	}
	c.write(a)
	c.write(b)
	due := map[int]map[string]string{a: valuesOf(c.t, c.copies[b]), b: valuesOf(c.t, c.copies[a])}
	runRound(c.t, meddledEnd(c.copies[a], meddle), meddledEnd(c.copies[b], meddle))
	for receiver, values := range due {
		got := valuesOf(c.t, c.copies[receiver])
		for key, value := range values {
			if got[key] < value {
				c.t.Errorf("after the round, copy %d has %q = %q, want at least %q", receiver, key, got[key], value)
			}
		}
	}
}

func (c *race) audit() {
	kept := slices.Collect(maps.Values(c.latest))
	for i, db := range c.copies {
		if got := valuesOf(c.t, db); !maps.Equal(got, c.latest) {
			c.t.Errorf("copy %d has %v, want %v", i, got, c.latest)
		}
		must(c.t, db.View(c.t.Context(), func(tx engine.Tx) error {
			conflicts, err := Conflicts(tx)
			for _, conflict := range conflicts {
				if !c.sharesKeys || conflict.Loser.Deleted || conflict.Winner.Deleted {
					c.t.Errorf("copy %d has the false conflict %+v", i, conflict)
				}
				value, err := conflict.LosingValue(tx)
				must(c.t, err)
				kept = append(kept, string(value))
			}
			return err
		}))
	}
	for _, value := range c.written {
		if !c.replaced[value] && !slices.Contains(kept, value) {
			c.t.Errorf("%s has lost without a record", value)
		}
	}
}

// A round ends although each end overwrites the key just before the other end's write arrives.
func TestRoundEndsBetweenTwoWriters(t *testing.T) {
	all := authoredStores(t, "ada", "bob")
	writes := 0
	busy := func(db DB) end {
		return meddledEnd(db, func() {
			writes++
			if writes > 100 {
				t.Fatal("the round has needed 100 transactions")
			}
			setValue(t, db, "hits", strconv.Itoa(writes))
		})
	}
	runRound(t, busy(all[0]), busy(all[1]))
	syncOnce(t, all[0], all[1])
	for _, db := range all {
		wantValues(t, db, map[string]string{"hits": strconv.Itoa(writes)})
	}
}

// A refusingStore fails its next Updates.
type refusingStore struct {
	DB
	err      error
	refusals int
}

func (s *refusingStore) Update(ctx context.Context, fn func(engine.Tx) error) error {
	if s.refusals > 0 {
		s.refusals--
		return s.err
	}
	return s.DB.Update(ctx, fn)
}

// A backlog that was too large for the receiver does not make a continuous sync split later rounds.
func TestRefusalSplitsOnlyItsRound(t *testing.T) {
	all := authoredStores(t, "source", "copy")
	mustSet(t, all[0], "first")
	syncOnce(t, all[0], all[1])
	x := exchange{ends: [2]end{&storeEnd{Store: all[0]}, &storeEnd{Store: &refusingStore{all[1], engine.ErrTooLarge, 1}}}}
	for round, want := range []engine.Rev{2, 1} {
		// With smaller values, the limit would grow back by itself.
		for _, key := range []string{"x", "y"} {
			must(t, engine.Set(t.Context(), all[0], fmt.Sprint(key, round), make([]byte, plausibleBatchLimit)))
		}
		before, _ := engine.NewestRev(t.Context(), all[1])
		must(t, x.run(t.Context()))
		if after, _ := engine.NewestRev(t.Context(), all[1]); after-before != want {
			t.Errorf("round %d arrives in %d transactions, want %d", round, after-before, want)
		}
	}
}

// One trim does not even fail a round. If trims keep interrupting it, a continuous sync tries
// again, also through a pipe.
func TestTrimDoesNotEndASync(t *testing.T) {
	all := authoredStores(t, "laptop", "server")
	mustSet(t, all[0], "first")
	syncOnce(t, all[0], &refusingStore{all[1], engine.ErrHistoryGone, 1})
	wantValues(t, all[1], map[string]string{"first": "first"})

	mustSet(t, all[0], "second")
	trimmed := &storeEnd{Store: &refusingStore{all[1], engine.ErrHistoryGone, 100}}
	for _, second := range []end{trimmed, overWire(trimmed)} {
		x := exchange{ends: [2]end{&storeEnd{Store: all[0]}, second}}
		if err := x.run(t.Context()); !isTemporary(err, false) {
			t.Errorf("run() with a %T = %v, want a temporary error", second, err)
		}
	}
}

// A store that refuses the metadata of a backlog as too large gets it in batches. The round has no
// read point only if every attempt is refused.
func TestBacklogOfMetadata(t *testing.T) {
	for _, c := range []struct {
		keys         int
		refusedCalls []int
		hasReadPoint bool
	}{{metadataPerCommit + 1, nil, true}, {4, []int{1}, true}, {4, []int{1, 3, 5}, false}} {
		all := authoredStores(t, "desk", "laptop")
		mustSet(t, all[0], "synced")
		syncOnce(t, all[0], all[1])
		var keys []string
		for i := range c.keys {
			keys = append(keys, fmt.Sprint("k", i))
		}
		mustSet(t, all[0], keys...)

		s := &storeEnd{Store: &tooLargeStore{Store: all[0], refusedCalls: c.refusedCalls}}
		_, err := s.beginRound(t.Context(), status{})
		must(t, err)
		if (s.readPoint != nil) != c.hasReadPoint {
			t.Errorf("%+v: the read point is %+v", c, s.readPoint)
		}
		must(t, PendingNotes(t.Context(), all[0], func(e engine.Entry) error {
			return fmt.Errorf("%+v: the metadata %q is not stored", c, e.Key)
		}))
	}
}

// A tooLargeStore has no history.Loader, and refuses some calls of Update, counted from 1.
type tooLargeStore struct {
	Store
	refusedCalls []int
	calls        int
}

func (s *tooLargeStore) Update(ctx context.Context, fn func(engine.Tx) error) error {
	s.calls++
	if slices.Contains(s.refusedCalls, s.calls) {
		return engine.ErrTooLarge
	}
	return s.Store.Update(ctx, fn)
}
