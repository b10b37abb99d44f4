package main

import (
	"errors"
	"fmt"
	"hash/maphash"
	"math/rand/v2"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"kvsh/engine"
	"kvsh/engine/local"
	"kvsh/scripts/search"
)

// No command shows or leaves half a transaction. Each command runs beside a writer that moves money between random accounts and
// renames random tickets. Every revision of the database must have all the money and all the tickets. Every output, and every
// revision of a copy, must be a state that the database really had.
func TestWholeTransactions(t *testing.T) {
	test := func(t *testing.T, place string) {
		search.Rounds(t, 1, func(t *testing.T, r *rand.Rand) {
			for _, check := range ledgerChecks {
				l := newLedger(t, r, check.name, fmt.Sprintf("%s/ledger%d", place, r.Uint64()))
				check.run(l)
				l.audit()
				must(t, l.store.Close())
			}
		})
	}
	t.Run("directory", func(t *testing.T) { test(t, t.TempDir()) })
	onEachServer(t, test)
}

var ledgerChecks = []struct {
	name string
	run  func(*ledger)
}{
	{"list, export and backups", func(l *ledger) {
		l.recordListing(l.busy("", l.db, "list", "-v"))
		l.quiet(l.busy("", l.db, "export"), l.file("imported.kv"), "import")
		l.busy("", l.db, "snapshot", "save", l.file("saved.kvs"))
		l.busy("", l.file("restored.kv"), "restore", l.db)
		for _, name := range []string{"imported.kv", "saved.kvs", "restored.kv"} {
			l.recordListing(l.quiet("", l.file(name), "list", "-v"))
		}
	}},
	{"sync", func(l *ledger) {
		path := l.file("copy.kv")
		for range 3 {
			l.busy("", path, "sync", "--once", l.db)
			l.busy("", l.db, "sync", "--once", path)
		}
		l.checkConverges(path)
		db := openAny(l.t, path)
		replay(l.t, db, func(_ engine.Rev, state totals) { l.shown = append(l.shown, state) })
		must(l.t, db.Close())
	}},
	{"sync of a restored copy", func(l *ledger) {
		path := l.file("copy.kv")
		l.quiet("", path, "restore", l.db)
		l.busy("", path, "sync", "--once", l.db)
		l.recordListing(l.quiet("", path, "list", "-v"))
		l.checkConverges(path)
	}},
	{"import", func(l *ledger) { l.importTwice(l.accountFeed, "account:") }},
	{"import --diff", func(l *ledger) { l.importTwice(l.accountFeed, "account:", "--diff") }},
	{"import --delete", func(l *ledger) { l.importTwice(l.ticketFeed, "ticket:", "--delete") }},
	{"restore --prefix", func(l *ledger) {
		l.quiet("", l.db, "snapshot", "save", l.file("saved.kvs"))
		l.quiet(l.accountFeed(), l.db, "import", "--add-prefix", "account:")
		l.quiet(l.ticketFeed(), l.db, "import", "--add-prefix", "ticket:", "--delete")
		l.busy("", l.db, "restore", l.file("saved.kvs"), "--prefix", "account:")
		l.busy("", l.db, "restore", l.file("saved.kvs"), "--prefix", "ticket:", "--delete")
	}},
}

const (
	ledgerAccounts = 1200 // more than a server returns in one page
	ledgerTickets  = 200  // under twice as many possible names
	meanValue      = 100  // of accounts and tickets
)

// A ledger is the database of one check.
type ledger struct {
	t             *testing.T
	r             *rand.Rand
	name, db, dir string
	store         engine.Store // the writer's own connection
	writesLate    bool         // on a server, the writer rests until the command commits
	filledAt      engine.Rev
	shown         []totals // the states that commands have printed or copied
}

func isURL(db string) bool { return strings.Contains(db, "://") }

func openAny(t *testing.T, db string) engine.Store {
	if isURL(db) {
		return openStore(t, db)
	}
	store, err := local.Open(db, local.Options{Wait: time.Minute})
	must(t, err)
	return store
}

func newLedger(t *testing.T, r *rand.Rand, name, db string) *ledger {
	l := &ledger{t: t, r: rand.New(rand.NewPCG(r.Uint64(), 0)), name: name, db: db, dir: t.TempDir()}
	l.quiet(l.accountFeed(), db, "import", "--add-prefix", "account:", "--batch", "600")
	l.quiet(l.ticketFeed(), db, "import", "--add-prefix", "ticket:")
	l.store = openAny(t, db)
	var err error
	l.filledAt, err = engine.NewestRev(t.Context(), l.store)
	must(t, err)
	return l
}

func (l *ledger) file(name string) string { return filepath.Join(l.dir, name) }

// accountFeed returns all accounts. Most have the same balance in every feed, so an import can leave them out.
func (l *ledger) accountFeed() string {
	return feedOf(l.r.Perm(ledgerAccounts), -1, 1, 0, 0, 0, 0, 0, 0, 0, 0)
}

func (l *ledger) ticketFeed() string { return feedOf(l.r.Perm(2 * ledgerTickets)[:ledgerTickets], 0) }

// feedOf returns an input for import, whose values differ from meanValue by each of the offsets in turn.
func feedOf(keys []int, offsets ...int) string {
	var lines strings.Builder
	for i, key := range keys {
		fmt.Fprintf(&lines, `{"key":"%d","value":"%d"}`+"\n", key, meanValue+offsets[i%len(offsets)])
	}
	return lines.String()
}

// write commits some transfers and renames as one transaction.
func (l *ledger) write(r *rand.Rand, count int) {
	err := l.store.Update(l.t.Context(), func(tx engine.Tx) (err error) {
		for range count {
			amount := 1 + r.IntN(999)
			err = errors.Join(err, deposit(tx, r, -amount), deposit(tx, r, amount), renameTicket(tx, r))
		}
		return err
	})
	if err != nil {
		l.t.Error(err)
	}
}

func deposit(tx engine.Tx, r *rand.Rand, amount int) error {
	key := fmt.Sprint("account:", r.IntN(ledgerAccounts))
	e, getErr := tx.Get(key)
	balance, err := strconv.Atoi(string(e.Value))
	return errors.Join(getErr, err, tx.Set(key, fmt.Append(nil, balance+amount)))
}

// renameTicket does nothing unless exactly one of two random names is taken.
func renameTicket(tx engine.Tx, r *rand.Rand) error {
	var taken, free string
	for range 2 {
		key := fmt.Sprint("ticket:", r.IntN(2*ledgerTickets))
		switch _, err := tx.Get(key); {
		case err == nil:
			taken = key
		case errors.Is(err, engine.ErrNotFound):
			free = key
		default:
			return err
		}
	}
	if taken == "" || free == "" {
		return nil
	}
	return errors.Join(tx.Delete(taken), tx.Set(free, fmt.Append(nil, meanValue)))
}

func (l *ledger) quiet(stdin string, args ...string) string {
	l.t.Helper()
	return new(serverHooks).run(l.t, stdin, args...)
}

// busy runs a command beside the writer. On a server, the seed also decides between which calls of the command the writer commits.
// In a directory, the writer runs concurrently. Either way it stops at some point, so that a rewrite of all keys can win.
func (l *ledger) busy(stdin string, args ...string) string {
	l.t.Helper()
	r := rand.New(rand.NewPCG(l.r.Uint64(), 0))
	if !isURL(l.db) {
		var writer sync.WaitGroup
		var isDone atomic.Bool
		defer writer.Wait()
		defer isDone.Store(true)
		writer.Go(func() {
			for i := 0; i < 500 && !isDone.Load(); i++ {
				l.write(r, 1)
			}
		})
		return l.quiet(stdin, args...)
	}
	hooks := new(serverHooks)
	hooks.beforeRead = func() {
		isRetriedRewrite := hooks.commits > 0 && args[1] != "sync"
		isResting := l.writesLate || isRetriedRewrite || hooks.calls >= 200
		if !isResting && r.IntN(3) == 0 {
			l.write(r, 3)
		}
	}
	hooks.beforeCommit = func() {
		if hooks.commits == 1 {
			l.write(r, 20)
		}
	}
	return hooks.run(l.t, stdin, args...)
}

// importTwice imports a feed beside a late writer too, because a command may take shortcuts as long as nobody else has written.
func (l *ledger) importTwice(feed func() string, prefix string, flags ...string) {
	for _, isLate := range []bool{true, false} {
		l.writesLate = isLate
		l.busy(feed(), append([]string{l.db, "import", "--add-prefix", prefix}, flags...)...)
	}
}

// checkConverges checks that one more sync brings all later writes to a copy, and that no sync has seen a conflict.
func (l *ledger) checkConverges(path string) {
	l.quiet("", path, "sync", "--once", l.db)
	if l.quiet("", path, "list", "-v") != l.quiet("", l.db, "list", "-v") {
		l.t.Errorf("%s: the copy differs after a quiet sync", l.name)
	}
	if conflicts := l.quiet("", path, "conflicts") + l.quiet("", l.db, "conflicts"); conflicts != "" {
		l.t.Errorf("%s: %d false conflicts", l.name, strings.Count(conflicts, "\n"))
	}
}

// totals identify a state of a database.
type totals struct{ keys, sum, digest int }

var digestSeed = maphash.MakeSeed()

// add counts a key if sign is 1, and takes it back if sign is -1.
func (s *totals) add(key, value string, sign int) {
	number, _ := strconv.Atoi(value)
	s.keys += sign
	s.sum += sign * number
	s.digest += sign * int(maphash.String(digestSeed, key+"="+value))
}

func (l *ledger) recordListing(listing string) {
	var state totals
	for line := range strings.Lines(listing) {
		key, value, _ := strings.Cut(strings.TrimSpace(line), "\t")
		state.add(key, value, 1)
	}
	l.shown = append(l.shown, state)
}

// replay calls visit with each revision of a database at which the default column family has keys.
func replay(t *testing.T, db engine.Store, visit func(engine.Rev, totals)) {
	newest, err := engine.NewestRev(t.Context(), db)
	must(t, err)
	var state totals
	values := map[string]string{}
	for commit, err := range db.Watch(t.Context(), 0) {
		must(t, err)
		for w, err := range commit.Writes {
			must(t, err)
			if w.Family != "" {
				continue
			}
			if old, ok := values[w.Key]; ok {
				state.add(w.Key, old, -1)
				delete(values, w.Key)
			}
			if !w.Delete {
				state.add(w.Key, string(w.Value), 1)
				values[strings.Clone(w.Key)] = string(w.Value)
			}
		}
		if state.keys > 0 {
			visit(commit.Rev, state)
		}
		if commit.Rev == newest {
			return
		}
	}
}

func (l *ledger) audit() {
	const keys = ledgerAccounts + ledgerTickets
	isReal := map[totals]bool{}
	var torn []engine.Rev
	replay(l.t, l.store, func(rev engine.Rev, state totals) {
		if rev < l.filledAt {
			return
		}
		isReal[state] = true
		if state.keys != keys || state.sum != keys*meanValue {
			torn = append(torn, rev)
		}
	})
	if len(torn) > 0 {
		l.t.Errorf("%s: revision %d has half a transaction", l.name, torn[0])
	}
	for _, state := range l.shown {
		if !isReal[state] {
			l.t.Errorf("%s: got %d keys with the sum %d, a state that the database never had", l.name, state.keys, state.sum)
			return
		}
	}
}
