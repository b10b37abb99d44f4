package changes

import (
	"cmp"
	"context"
	"fmt"
	"iter"
	"slices"
	"time"

	"kvsh/cmd/internal/dbconn"
	"kvsh/engine"
	"kvsh/engine/history"
	"kvsh/engine/local"
	"kvsh/engine/remote"
)

// An erasureGuard keeps a follower, such as log -f, from printing values that the forget command
// has erased. A follower can lag, for example behind a full pipe, and then still holds values that
// it read before the forget. So before each write, the guard asks the store about a forget if
// enough time has passed:
//
//   - In a directory, forget replaces the database. The guard then returns engine.ErrReplaced, so
//     that follow reads the transaction again from the new files. The guard skips the writes that
//     it has already passed on.
//   - A server rewrites its log in place and lists the erased values, which the guard leaves out.
//     An erased value can still get through until the next check, or if the server does not
//     respond.
type erasureGuard struct {
	path string // the path of the database, for errors

	// lag is the time since the guard last asked the store about a forget, apart from the time
	// spent waiting for a server.
	lag lagTimer

	erasures map[keyName][]engine.Erasure // the server's list, as it was last read
	retryAt  time.Time                    // when to ask a server again that has not answered

	// lastRev and lastKey identify the last write that was passed on. The writes of a transaction
	// in a directory are sorted, so the guard can resume after this write.
	lastRev engine.Rev
	lastKey keyName
}

// A keyName is a key and its column family.
type keyName struct{ family, key string }

func (a keyName) compare(b keyName) int {
	return cmp.Or(cmp.Compare(a.family, b.family), cmp.Compare(a.key, b.key))
}

// Asking the store costs more than printing a change, so the guard asks only after this much lag.
const (
	directoryLag = 50 * time.Microsecond  // less than forget needs to remove the old files and return
	serverLag    = 100 * time.Millisecond // long enough that a follower that keeps up seldom pays for round trips
)

// ServerPatience is how long a server that hangs can delay the changes that have already arrived.
// Tests raise it for machines that stall.
var ServerPatience = 2 * time.Second

// handle wraps c.Writes and c.Replaced so that they withhold erased values, and then calls use,
// which reads c.
func (g *erasureGuard) handle(ctx context.Context, store dbconn.Reader, c *remote.Commit, use func() error) error {
	isOnServer := c.Replaced != nil
	if isOnServer {
		// The time spent waiting for the server to send c is no lag.
		g.lag.skipToNow()
		c.Replaced = g.guardReplaced(c.Replaced)
	}
	if err := g.check(ctx, store); err != nil {
		return err
	}
	c.Writes = g.guardWrites(ctx, store, c.Rev, c.Writes)
	defer g.lag.countToNow()
	return use()
}

// check asks the store about a forget, if the follower has lagged.
func (g *erasureGuard) check(ctx context.Context, store dbconn.Reader) error {
	g.lag.countToNow()
	if db, isLocal := store.(*local.DB); isLocal {
		return g.checkDirectory(db)
	}
	g.checkServer(ctx, store)
	return nil
}

// checkDirectory returns engine.ErrReplaced if forget may have rewritten the database.
func (g *erasureGuard) checkDirectory(db *local.DB) error {
	if g.lag.total < directoryLag {
		return nil
	}
	if db.Replaced() {
		return fmt.Errorf("%s: %w", g.path, engine.ErrReplaced)
	}
	g.lag.reset()
	return nil
}

// checkServer updates the list of erased values. If the server is down, the follower prints what it
// has, and its next read reports the outage.
func (g *erasureGuard) checkServer(ctx context.Context, server dbconn.Reader) {
	if g.lag.total < serverLag || !time.Now().After(g.retryAt) {
		return
	}

	ctx, cancel := context.WithTimeout(ctx, ServerPatience)
	defer cancel()
	if err := server.View(ctx, g.readErasures); err != nil {
		// Stop asking for a while, so that a server that hangs does not delay every change by
		// ServerPatience.
		g.retryAt = time.Now().Add(5 * ServerPatience)
	}
	g.lag.reset()
	g.lag.skipToNow()
}

func (g *erasureGuard) readErasures(tx engine.Tx) error {
	erasures, err := history.Erasures(tx)
	if err != nil {
		return err
	}
	g.erasures = make(map[keyName][]engine.Erasure)
	for _, e := range erasures {
		name := keyName{e.Family, e.Key}
		g.erasures[name] = append(g.erasures[name], e)
	}
	return nil
}

func (g *erasureGuard) isErased(name keyName, rev engine.Rev) bool {
	return slices.ContainsFunc(g.erasures[name], func(e engine.Erasure) bool { return e.Hides(rev) })
}

// guardReplaced wraps remote.Commit.Replaced, so that an erased version looks like a deleted key.
func (g *erasureGuard) guardReplaced(replaced func(family, key string) engine.Entry) func(family, key string) engine.Entry {
	return func(family, key string) engine.Entry {
		old := replaced(family, key)
		if g.isErased(keyName{family, key}, old.Rev) {
			return engine.Entry{Key: key, Deleted: true}
		}
		return old
	}
}

// guardWrites wraps the writes of revision rev. It checks for a forget before each write, and skips
// the erased values and the writes that it passed on before the database was replaced.
func (g *erasureGuard) guardWrites(
	ctx context.Context, store dbconn.Reader, rev engine.Rev, writes iter.Seq2[engine.Write, error],
) iter.Seq2[engine.Write, error] {
	_, isLocal := store.(*local.DB)
	isResumed := isLocal && rev == g.lastRev
	return func(yield func(engine.Write, error) bool) {
		for w, err := range writes {
			if err := cmp.Or(g.check(ctx, store), err); err != nil {
				yield(engine.Write{}, err)
				return
			}
			name := keyName{w.Family, w.Key}
			isRepeated := isResumed && name.compare(g.lastKey) <= 0
			isErased := !w.Delete && g.isErased(name, rev)
			if isRepeated || isErased {
				continue
			}
			if !yield(w, nil) {
				return
			}
			g.lastRev, g.lastKey = rev, name
		}
	}
}

// A lagTimer is a stopwatch that can leave out the time spent waiting for a server.
type lagTimer struct {
	total    time.Duration
	lapStart time.Time // the time before this has been either counted or skipped
}

// countToNow adds the current lap to the total. A lap counts for at most serverLag, which is enough
// to cause a check, and keeps the first lap, which starts at the zero time, from overflowing.
func (t *lagTimer) countToNow() {
	now := time.Now()
	t.total += min(now.Sub(t.lapStart), serverLag)
	t.lapStart = now
}

// skipToNow starts a new lap without counting the current one.
func (t *lagTimer) skipToNow() { t.lapStart = time.Now() }

func (t *lagTimer) reset() { t.total = 0 }
