package etcd

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"kvsh/engine"
	"kvsh/engine/remote/store"
)

// Commits are optimistic. Each one is a compare-and-swap of the head, the key that holds the newest
// revision, so etcd refuses it after any other commit. The refusal comes with the log entries that
// the writer has missed since t.Since, the revision that its transaction t has read. If they do not
// conflict, the writer rebases: it advances t.Since over them, and tries again at once.
//
// A distant writer could lose that race for ever. So a writer that keeps losing takes the turn
// (store.Turn): an advisory lock that makes the other writers wait. The next commit releases it.
//
// Commit calls prepare once, and then run alternates between rebase and step.
const (
	// turnTime is how long an unused turn lasts.
	turnTime = 5 * time.Second

	// freshTurnTime is the age up to which a turn is not worth renewing.
	freshTurnTime = turnTime / 10

	// maxMissed is the most missed commits that one answer returns.
	maxMissed = 64

	// etcd writes even a refused request to its own log. So without a turn, a commit of more than
	// largeCommit bytes is sent only if no other writer has committed during the last round trip.
	largeCommit = 16 << 10
)

// A commit is the state of a call of Commit.
type commit struct {
	b *backend
	t *store.Transaction

	// oldVersions has the encoded version that each of t.Writes replaces, or "" if there is none.
	oldVersions []string

	// staleKeys lists, for each written key whose stored version is damaged, the etcd keys that may
	// belong to that version. The commit removes them.
	staleKeys map[string][]string

	// head is the state of the database in the latest answer. missed holds the first log entries
	// after t.Since, as of the same answer.
	head   head
	missed result

	// tryTime is how long the latest send took, or 0 before the first.
	tryTime time.Duration
}

// Commit implements store.Backend. It advances t.Since as it rebases. Concurrent calls on one
// backend run one at a time.
func (b *backend) Commit(ctx context.Context, t *store.Transaction) (store.Answer, error) {
	queuedAt := time.Now()
	if err := b.committing.Enter(store.Interruptible(ctx)); err != nil {
		return store.Answer{}, err
	}
	defer b.committing.Leave()

	// A transaction earns a turn by the time since t.Begin. Waiting behind the commits of this
	// process is no reason to stop other clients, so leave that time out.
	t.Begin = t.Begin.Add(time.Since(queuedAt))

	c := &commit{b: b, t: t}
	if err := c.prepare(ctx); err != nil {
		return store.Answer{}, err
	}
	return c.run(ctx)
}

// run tries until the transaction is committed, or cannot be rebased.
func (c *commit) run(ctx context.Context) (store.Answer, error) {
	for try := 1; ; try++ {
		err := c.rebase()
		isConflict := errors.Is(err, engine.ErrConflict)
		hasLostRace := try > 1 && !c.missed.isEmpty()
		if isConflict || hasLostRace {
			c.t.NoteLoss()
		}
		if err != nil {
			return c.refuse(ctx, isConflict), nil
		}

		isCommitted, err := c.step(ctx)
		if err != nil {
			return store.Answer{}, err
		}
		if isCommitted {
			return store.Answer{Committed: true, Rev: c.t.Since + 1, Size: c.size()}, nil
		}
		c.t.TellIfSlow(engine.ErrConflict)
	}
}

// refuse hands a transaction that cannot be rebased back to the store. That is not an error. The
// store reads the log itself, and finds a conflict, a gap, or an earlier try that has committed.
func (c *commit) refuse(ctx context.Context, isConflict bool) store.Answer {
	if isConflict && c.deservesTurn() {
		// The store is about to run the transaction again. If takeTurn fails, it runs without a
		// turn.
		_ = c.takeTurn(ctx)
	}
	return store.Answer{Committed: false, Rev: c.head.Newest}
}

// prepare reads the versions that the transaction replaces, and the commits that it has missed so
// far. That can take many round trips, and needs no turn. prepare only renews a turn that an
// earlier conflict has earned.
func (c *commit) prepare(ctx context.Context) error {
	if c.t.Turn != nil && time.Since(c.t.Turn.Granted) > freshTurnTime {
		if err := c.takeTurn(ctx); err != nil {
			return err
		}
	}

	keys := make([]string, len(c.t.Writes))
	for i, w := range c.t.Writes {
		keys[i] = w.Key
	}
	r, err := c.b.readVersions(ctx, keys, store.NeedAll, c.readMissed())
	if err != nil {
		return err
	}
	c.oldVersions = r.texts
	c.head = r.after
	return c.findStaleKeys(ctx)
}

// findStaleKeys sets c.staleKeys. A damaged version may be stored as a value or as a tombstone, and
// may have an entry in the index of expiries. Its expiry cannot be read, so finding that entry
// takes a scan of the index. If the entry stayed, a trim would remove the key's new value.
func (c *commit) findStaleKeys(ctx context.Context) error {
	b := c.b
	c.staleKeys = make(map[string][]string)
	for i, w := range c.t.Writes {
		if _, err := store.ParseVersion(w.Key, c.oldVersions[i]); err != nil {
			c.staleKeys[w.Key] = []string{b.versionKey(w.Key, !w.Deleted)}
		}
	}
	if len(c.staleKeys) == 0 {
		return nil
	}

	var index result
	if _, err := b.txn(ctx, nil, read(b.all(expiryPrefix)).keysOnly().into(&index)); err != nil {
		return err
	}
	for _, p := range index.pairs {
		key := b.keyOfExpiryEntry(p)
		if stale, isDamaged := c.staleKeys[key]; isDamaged {
			c.staleKeys[key] = append(stale, p.key)
		}
	}
	return nil
}

// refresh updates c.head and c.missed.
func (c *commit) refresh(ctx context.Context) error {
	_, err := c.b.txn(ctx, nil, c.refreshReads()...)
	return err
}

// refreshReads returns the reads that update c.head and c.missed.
func (c *commit) refreshReads() []operation {
	return []operation{c.b.readHead(&c.head), c.readMissed()}
}

// readMissed returns the read that updates c.missed.
func (c *commit) readMissed() operation {
	from := c.t.Since + 1
	count := engine.Rev(min(maxMissed, c.b.pageSizer.limit()))
	return read(c.b.logKey(from), c.b.logKey(from+count)).into(&c.missed)
}

// rebase advances t.Since over the missed transactions. It fails if one of them is unreadable, has
// changed a key that t has read, or is an earlier try of t itself.
func (c *commit) rebase() error {
	if c.missed.isEmpty() && c.head.Newest != c.t.Since {
		return engine.ErrHistoryGone
	}

	for _, p := range c.missed.pairs {
		r, err := c.b.parseRecord(p)
		if err != nil {
			return err
		}
		if r.Rev != c.t.Since+1 {
			return engine.ErrHistoryGone
		}
		if err := c.t.Pass(&r); err != nil {
			return err
		}
		c.updateOldVersions(r.Changes)
	}
	return nil
}

// updateOldVersions records the versions that another transaction has given to the keys of this
// commit.
func (c *commit) updateOldVersions(changes []store.Change) {
	byKey := func(w engine.Entry, key string) int { return strings.Compare(w.Key, key) }
	for _, change := range changes {
		if i, isWritten := slices.BinarySearchFunc(c.t.Writes, change.New.Key, byKey); isWritten {
			c.oldVersions[i] = store.EncodeVersion(&change.New)
		}
	}
}

// step sends the commit if it is likely to succeed. Otherwise it waits briefly for another writer's
// turn, takes the turn, or just catches up with the log. Unless it commits or fails, it refreshes
// c.head and c.missed for the next step.
func (c *commit) step(ctx context.Context) (isCommitted bool, err error) {
	// If the deadline interrupted a send, the outcome of the commit would be unknown. So if little
	// time is left, let the deadline pass without sending. Unlike ctx, caller also ends on Ctrl-C.
	caller := store.Interruptible(ctx)
	if deadline, ok := caller.Deadline(); ok && time.Until(deadline) < 2*c.tryTime {
		<-caller.Done()
	}
	if err := caller.Err(); err != nil {
		return false, err
	}

	isOthersTurn := c.head.isTurnTaken() && c.head.turnHolder != c.b.name
	if isOthersTurn {
		store.Pause(caller, pause)
		return false, c.refresh(ctx)
	}

	// The commit is racing if other writers have committed since the previous answer, and no turn
	// holds them back.
	isRacing := !c.missed.isEmpty() && !c.head.isTurnTaken()
	if isRacing && c.deservesTurn() {
		if err := c.takeTurn(ctx); err != nil {
			return false, err
		}
		return false, c.refresh(ctx)
	}

	hasMissedMore := c.head.Newest != c.t.Since
	if hasMissedMore || (isRacing && c.size() > largeCommit) {
		return false, c.refresh(ctx)
	}

	// The head is at revision t.Since. If its stamp (the commit's timestamp) differs, etcd has lost
	// the commit that the transaction has read, and another commit has reused the revision.
	if c.head.Stamp != c.t.SinceStamp {
		return false, store.ErrReadsLost
	}
	return c.send(ctx)
}

// size estimates the bytes that the commit writes: its keys, and their old and new values.
func (c *commit) size() (size int) {
	for i, w := range c.t.Writes {
		size += len(c.b.prefix) + len(w.Key) + w.Size + len(c.oldVersions[i])
	}
	return size
}

// deservesTurn reports whether the transaction has been losing for long enough to take the turn.
func (c *commit) deservesTurn() bool {
	return c.t.IsLate() || (c.t.WantsEarlyTurn() && c.head.allowsEarlyTurn())
}

// takeTurn takes or renews the turn, and records it in c.t.Turn. If another writer holds the turn,
// takeTurn does nothing and returns nil.
func (c *commit) takeTurn(ctx context.Context) error {
	b := c.b
	key := b.prefix + turnKey
	otherHolder, err := b.lock(ctx, key, b.name, turnTime)
	if err != nil || otherHolder != "" {
		return err
	}

	release := func(ctx context.Context) { _, _ = b.lock(ctx, key, b.name, 0) }
	c.t.Turn = &store.Turn{Granted: time.Now(), Release: release}
	return nil
}

// send commits the transaction if c.head is still the head, and otherwise refreshes c.head and
// c.missed. In that case another transaction was first, or this one was, and the answer was lost.
func (c *commit) send(ctx context.Context) (isCommitted bool, err error) {
	b, t := c.b, c.t
	begin := time.Now()
	r, err := b.txnElse(ctx, unchanged(b.prefix+headKey, c.head.modRevision), c.operations(), c.refreshReads())
	c.tryTime = time.Since(begin)

	// etcd applies the transaction that crosses its quota, and still reports that it is full. The
	// ID at the start of the next log entry shows whether this commit was applied.
	if errors.Is(err, store.ErrFull) {
		isOurs := func(record string) bool { return strings.HasPrefix(record, t.ID+" ") }
		err = b.resolveFull(ctx, err, b.logKey(t.Since+1), isOurs)
		r.succeeded = err == nil
	}

	switch {
	case mayHaveCommitted(err):
		return false, fmt.Errorf("%w: %w", engine.ErrUnknownOutcome, err)
	case errors.Is(err, engine.ErrTooLarge) && len(t.Writes) == 1:
		const text = "etcd accepts no value of this size; 500,000 bytes are possible"
		return false, &store.Error{Text: text, Class: engine.ErrTooLarge}
	}
	return r.succeeded, err
}

// mayHaveCommitted reports whether etcd may have applied a commit despite an error. That includes
// engine.ErrReplaced, because only the answer to the commit shows the replacement.
func mayHaveCommitted(err error) bool {
	isAnswerLost := errors.As(err, new(store.LostError))
	return isAnswerLost || errors.Is(err, errNoEtcd) || errors.Is(err, engine.ErrReplaced)
}

// operations returns the writes that make the transaction the next one after c.head: the new head,
// the versions with their index entries, and the log record.
func (c *commit) operations() []operation {
	b, t := c.b, c.t
	rev := c.head.Newest + 1
	stamp := max(c.head.Stamp, t.After).Next(t.Now)
	ops := []operation{put(b.prefix+headKey, fmt.Sprint(rev, " ", stamp))}
	record := recordHeader(t.ID, stamp, t.Author, t.Message)

	for i, w := range t.Writes {
		old, err := store.ParseVersion(w.Key, c.oldVersions[i])
		if err != nil {
			// The write repairs a damaged version, which must not spread to the log.
			c.oldVersions[i] = ""
		}
		w.Rev, w.Stamp = rev, stamp
		encoded := store.EncodeVersion(&w)
		ops = b.appendWrite(ops, &old, &w, encoded)
		for _, key := range c.staleKeys[w.Key] {
			// etcd cannot remove and put the same key in one transaction.
			if key != b.expiryKey(&w) {
				ops = append(ops, remove(key, ""))
			}
		}
		record = append(record, store.EncodeChange(w.Key, c.oldVersions[i], encoded)...)
	}

	// The commit ends this writer's turn.
	if c.head.isTurnTaken() {
		ops = append(ops, remove(b.prefix+turnKey, ""), put(b.prefix+lastTurnKey, fmt.Sprint(stamp)))
	}

	// txnElse would move all operations of a large commit into nested transactions, and an older
	// etcd does not count nested puts against its quota. So nest the other operations here, and
	// keep the record at the top level if it fits there.
	//
	// A commit that only deletes is left to bypass the quota, because it is a step toward making
	// room. Nothing may rely on that: etcd 3.7.4 counts every put, so it refuses all commits when
	// it is full.
	addsData := slices.ContainsFunc(t.Writes, func(w engine.Entry) bool { return !w.Deleted })
	fitsBesideNested := maxOperations <= len(ops) && len(ops) <= maxOperations*(maxOperations-1)
	if addsData && fitsBesideNested {
		ops = nested(ops)
	}
	return append(ops, put(b.logKey(rev), string(record)))
}

// appendWrite appends the operations that replace the version old with w. encoded is w's encoding.
func (b *backend) appendWrite(ops []operation, old, w *engine.Entry, encoded string) []operation {
	// Values and tombstones have separate prefixes, and a key must be under only one of them.
	ops = append(ops, put(b.versionKey(w.Key, w.Deleted), encoded))
	if old.Rev > 0 && old.Deleted != w.Deleted {
		ops = append(ops, remove(b.versionKey(w.Key, old.Deleted), ""))
	}

	// Update the index of expiries.
	oldIndexKey, newIndexKey := b.expiryKey(old), b.expiryKey(w)
	if oldIndexKey != "" && oldIndexKey != newIndexKey {
		ops = append(ops, remove(oldIndexKey, ""))
	}
	if newIndexKey != "" {
		ops = append(ops, put(newIndexKey, fmt.Sprint(w.Rev)))
	}
	return ops
}
